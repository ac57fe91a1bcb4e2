// Ringlock's barriers by liblock: one with two steps, always the same.
#include <liblock/barrier.h>

#include <string_view>
#include <utility>

#include "tests/bench/barrier_load/uses.h"
#include "tests/bench/load/ringlock.h"

namespace tests::barrier_load {
namespace {

class RinglockParty : public Party {
 public:
  RinglockParty(load::Loop& loop, const std::string& socket, unsigned parties)
      : parties_(parties), client_(load::connect_ringlock(socket)) {
    load::dispatch_in(loop, client_.get(), error_);
  }

  void enter(std::uint64_t, Done done) override {
    constexpr std::string_view kName = "bench-barrier";
    done_ = std::move(done);
    lock_barrier barrier{};
    barrier.size = sizeof barrier;
    barrier.name = kName.data();
    barrier.name_len = kName.size();
    barrier.parties = parties_;
    barrier.flags = LOCK_BARRIER_TWO_STEPS;
    load::require(lock_barrier_wait_async(client_.get(), &barrier, nullptr, 0,
                                          &RinglockParty::passed, this, nullptr),
                  "enter");
  }

  void leave(Done done) override {
    done_ = std::move(done);
    load::require(lock_barrier_leave_async(client_.get(), generation_, nullptr, 0,
                                           &RinglockParty::passed, this),
                  "leave");
  }

 private:
  static void passed(lock_client*, std::uint64_t, int error, const lock_barrier_outcome* outcome,
                     void* arg) {
    auto& self = *static_cast<RinglockParty*>(arg);
    self.error_ = error;
    if (error != 0) return;
    self.generation_ = outcome->generation;
    std::exchange(self.done_, nullptr)({outcome->generation, outcome->members_len});
  }

  unsigned parties_;
  liblock::reports::Client client_;
  int error_ = 0;
  std::uint64_t generation_ = 0;
  Done done_;
};

}  // namespace

std::unique_ptr<Party> open_party(load::Loop& loop, const std::vector<std::string>& addresses,
                                  std::size_t number, std::size_t parties) {
  return std::make_unique<RinglockParty>(loop, addresses[(number - 1) % addresses.size()],
                                         static_cast<unsigned>(parties));
}

}  // namespace tests::barrier_load
