// Ringlock's locks by liblock: each client is a session at the daemon with this socket.
#include <liblock/request.h>

#include <map>
#include <memory>
#include <utility>

#include "tests/bench/load/ringlock.h"
#include "tests/bench/lock_load/cycles.h"

namespace tests::lock_load {
namespace {

class RinglockLocks : public Locks {
 public:
  RinglockLocks(std::shared_ptr<lock_client> client, bool hasty, bool runs_jobs)
      : client_(std::move(client)), hasty_(hasty), runs_jobs_(runs_jobs) {}

  void dispatch_in(load::Loop& loop) { load::dispatch_in(loop, client_.get(), error_); }

  void cycle(const std::string& name) override {
    lock_grant grant{};
    load::require(
        lock_acquire(client_.get(), nullptr, name.data(), name.size(), LOCK_MODE_EX, -1, &grant),
        "acquire");
    load::require(lock_release(client_.get(), &grant), "release");
  }

  void acquire(const std::string& name, Done granted) override {
    done_ = std::move(granted);
    const auto callback = [](lock_client*, int error, const lock_grant* grant, void* arg) {
      auto& self = *static_cast<RinglockLocks*>(arg);
      self.error_ = error;
      if (error != 0) return;
      self.grant_ = *grant;
      if (self.runs_jobs_) return self.keep();
      std::exchange(self.done_, nullptr)();
    };
    load::require(lock_acquire_async(client_.get(), nullptr, name.data(), name.size(), LOCK_MODE_EX,
                                     0, callback, this, nullptr),
                  "acquire");
  }

  void release(Done released) override {
    if (hasty_) {
      load::require(lock_release_async(client_.get(), &grant_, nullptr, nullptr), "release");
      return released();
    }
    done_ = std::move(released);
    load::require(lock_release_async(client_.get(), &grant_, on_done, this), "release");
  }

 private:
  // With a longer hold, a fast cluster would reach the limit on their number.
  static constexpr unsigned kHoldMilliseconds = 1000;

  static void on_done(lock_client*, int error, const lock_grant*, void* arg) {
    auto& self = *static_cast<RinglockLocks*>(arg);
    self.error_ = error;
    if (error == 0) std::exchange(self.done_, nullptr)();
  }

  void keep() {
    error_ = lock_keep_async(client_.get(), &grant_, kHoldMilliseconds, on_done, this);
  }

  std::shared_ptr<lock_client> client_;
  bool hasty_ = false;
  bool runs_jobs_ = false;
  lock_grant grant_{};
  int error_ = 0;
  Done done_;
};

}  // namespace

std::unique_ptr<Locks> open_locks(load::Loop& loop, const Client& client) {
  static std::map<std::size_t, std::shared_ptr<lock_client>> shared;
  std::shared_ptr<lock_client> connected;
  if (client.connections > 0) connected = shared[client.number % client.connections];
  if (!connected) connected = load::connect_ringlock(client.address());
  if (client.connections > 0) shared[client.number % client.connections] = connected;
  auto locks = std::make_unique<RinglockLocks>(connected, client.hasty, client.runs_jobs);
  if (client.connections == 0) locks->dispatch_in(loop);
  return locks;
}

}  // namespace tests::lock_load
