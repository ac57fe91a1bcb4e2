// Starts, wakes and stops the thread that renews a client's session in Client::renew(). All
// functions require the client's mutex.
#pragma once

#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "base/time.h"

namespace liblock {

class Renewal {
 public:
  using Lock = std::unique_lock<std::mutex>;

  // Ensures that a thread is running `body`. Returns false if none can be created.
  bool start(const std::function<void()>& body);

  // Stops the thread, and joins it unless it is the caller.
  void stop(Lock& lock);

  // Sets the time of the next timer on the boot clock, or nullopt if there is none.
  void due_at(std::optional<base::Duration> next);

  // The thread calls this to sleep until `until` or an earlier timer.
  void sleep(Lock& lock, base::Duration now, base::Duration until);
  bool stopping() const { return stopping_; }

  // The thread calls this last, and does not need the mutex afterwards.
  void ended() { running_ = false; }

 private:
  std::thread thread_;
  std::condition_variable earlier_;
  std::optional<base::Duration> asleep_until_;
  bool running_ = false;
  bool stopping_ = false;
};

// Whether main() has called pthread_exit() and only the library's threads remain. They must not
// keep the process alive.
bool only_library_threads_left();

}  // namespace liblock
