// Coordinates the waiting threads of one client. The first one polls on behalf of all. The others
// sleep until it returns, and then check their own conditions.
#pragma once

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <optional>

#include "base/time.h"
#include "liblock/api/clocks.h"
#include "liblock/api/link.h"

namespace liblock {

// The client's mutex guards it.
class Polling {
 public:
  // Runs until `done` is true, or returns false at `until` on the boot clock. `work` runs while no
  // thread is polling. `due` returns the time of the next timer.
  template <typename Work, typename Due, typename Done>
  bool wait(std::unique_lock<std::mutex>& lock, const Link& link,
            std::optional<base::Duration> until, const Work& work, const Due& due,
            const Done& done) {
    for (;;) {
      if (!active_) work();
      if (done()) return true;
      const base::Duration now = read_clocks().boot;
      if (until && now >= *until) return false;
      if (active_) {
        if (until) {
          ended_.wait_for(lock, *until - now);
        } else {
          ended_.wait(lock);
        }
        continue;
      }
      std::optional<base::Duration> next = due();
      if (until) next = next ? std::min(*next, *until) : *until;
      const Link::Awaited awaited = link.awaited();
      active_ = true;
      lock.unlock();
      Link::wait(awaited,
                 next ? std::max(*next - now, base::Duration::zero()) : base::Duration(-1));
      lock.lock();
      active_ = false;
      ended_.notify_all();
    }
  }

  // A thread is in Link::wait().
  bool active() const { return active_; }

  // Wakes the polling thread, so that it sees a change of state.
  void wake(Link& link) const {
    if (active_) link.wake();
  }

  // Wakes all waiting threads.
  void wake_all(Link& link) {
    ended_.notify_all();
    wake(link);
  }

 private:
  std::condition_variable ended_;
  bool active_ = false;
};

}  // namespace liblock
