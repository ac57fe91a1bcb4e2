// What a request costs on a name with 100 ranges, and with 100,000. Each operation
// picks a random range. Times are the processor time of the fastest of several rounds.
//
//   range_requests
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <limits>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "dlm/table.h"
#include "tests/bench/shaped_state.h"

namespace {

using base::RequestId;
using Kind = dlm::Effect::Kind;

constexpr int kRounds = 15;
constexpr int kOperations = 10'000;
constexpr std::size_t kChangesOfStep = 512;

// It applies whole commands to the replicated state, as every daemon does.
class Commands {
 public:
  RequestId acquire(const dlm::Range& range, dlm::LockFlags flags, Kind outcome) {
    const lockd::Reply reply = state_.ask(
        {}, client_,
        lockd::Acquire{client_.next(), "bench", "file", dlm::Mode::ex, flags, {}, 0, 0, range});
    using lockd::Status;
    CHECK(reply.status == (outcome == Kind::granted  ? Status::granted
                           : outcome == Kind::queued ? Status::queued
                                                     : Status::busy));
    return reply.request;
  }

  // Returns the lock whose wait has ended, if any.
  RequestId release(RequestId lock) {
    const lockd::Effects& effects = state_.apply(
        {}, client_.at, lockd::Release{client_.next(), lock, {}, base::lock_flag::force, {}});
    const auto* settled = std::get_if<lockd::Settled>(&effects.back());
    return settled != nullptr ? settled->lock : RequestId{};
  }

 private:
  bench::ShapedState state_{bench::Observer()};
  bench::ShapedState::Client client_ = state_.open(1);
};

// It leaves out sessions and replies, so cache misses make up more of the time.
class TableAlone {
 public:
  RequestId acquire(const dlm::Range& range, dlm::LockFlags flags, Kind outcome) {
    const dlm::Acquire request{.lock = {kSession, RequestId{++requests_}},
                               .on = {base::bytes_of("bench"), base::bytes_of("file")},
                               .flags = flags,
                               .range = range};
    begin_step();
    table_.acquire(request, effects_);
    CHECK(effects_.front().kind == outcome);
    return request.lock.acquired_by;
  }

  RequestId release(RequestId lock) {
    begin_step();
    table_.release({{kSession, lock}, {}, base::lock_flag::force, {}}, effects_);
    return effects_.back().request;
  }

 private:
  static constexpr base::SessionId kSession{1};

  void begin_step() {
    CHECK(!table_.has_postponed());
    table_.bound_step(kChangesOfStep);
    effects_.clear();
  }

  dlm::Table table_;
  dlm::Effects effects_;
  std::uint64_t requests_ = 0;
};

enum class Waiters : std::uint8_t { none, for_each_range, for_one_range };

// The even blocks are held, and the odd ones are free.
template <typename Locks>
class File {
 public:
  File(std::uint64_t ranges, Waiters waiters) : ranges_(ranges) {
    for (std::uint64_t i = 0; i < ranges; ++i) holders_.push_back(acquire(2 * i, Kind::granted));
    for (std::uint64_t i = 0; i < ranges && waiters != Waiters::none; ++i) {
      acquire(waiters == Waiters::for_each_range ? 2 * i : 0, Kind::queued);
    }
  }

  void lock_and_release() { locks_.release(acquire(2 * any() + 1, Kind::granted)); }
  void wait_and_cancel() { locks_.release(acquire(2 * any(), Kind::queued)); }
  void fail_a_try() { acquire(2 * any(), Kind::refused, base::lock_flag::no_queue); }
  void hand_over_any() { hand_over(any()); }
  void hand_over_first() { hand_over(0); }

 private:
  std::uint64_t any() { return random_.below(ranges_); }

  void hand_over(std::uint64_t i) {
    acquire(2 * i, Kind::queued);
    holders_[i] = locks_.release(holders_[i]);
    CHECK(holders_[i] != RequestId{});
  }

  RequestId acquire(std::uint64_t block, Kind outcome, dlm::LockFlags flags = 0) {
    return locks_.acquire({block * 4096, (block + 1) * 4096}, flags, outcome);
  }

  std::uint64_t ranges_;
  Locks locks_;
  std::vector<RequestId> holders_;
  base::Random random_{1};
};

template <typename Locks>
void measure(const char* name, Waiters waiters, void (File<Locks>::*operation)()) {
  const auto microseconds_of = [&](File<Locks>& file) {
    const std::clock_t begin = std::clock();
    for (int i = 0; i < kOperations; ++i) (file.*operation)();
    return static_cast<double>(std::clock() - begin) * 1e6 / CLOCKS_PER_SEC / kOperations;
  };
  File<Locks> small(100, waiters);
  File<Locks> large(100'000, waiters);
  double few = std::numeric_limits<double>::max();
  double many = few;
  for (int round = 0; round < kRounds; ++round) {
    few = std::min(few, microseconds_of(small));
    many = std::min(many, microseconds_of(large));
  }
  std::printf("%-30s %9.2f %12.2f %6.1f\n", name, few, many, many / few);
}

template <typename Locks>
void measure_all(const char* title) {
  std::printf("%-30s %9s %12s %6s\n", title, "us at 100", "us at 100000", "ratio");
  measure("held: lock and release", Waiters::none, &File<Locks>::lock_and_release);
  measure("held: refused try", Waiters::none, &File<Locks>::fail_a_try);
  measure("held: wait and hand over", Waiters::none, &File<Locks>::hand_over_any);
  measure("waiting: lock and release", Waiters::for_each_range, &File<Locks>::lock_and_release);
  measure("waiting: wait and cancel", Waiters::for_each_range, &File<Locks>::wait_and_cancel);
  measure("waiting: wait and hand over", Waiters::for_each_range, &File<Locks>::hand_over_any);
  measure("one queue: wait and hand over", Waiters::for_one_range, &File<Locks>::hand_over_first);
}

}  // namespace

int main() {
  measure_all<Commands>("COMMANDS");
  measure_all<TableAlone>("TABLE ALONE");
}
