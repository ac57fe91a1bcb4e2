// The pause and the time-out of a loop that asks the daemon until something is true.
#pragma once

#include <chrono>
#include <thread>

#include "base/time.h"

namespace tools::lockctl {

class Polling {
 public:
  explicit Polling(base::Duration timeout) : deadline_(Clock::now() + timeout) {}

  // Sleeps until the next try. Returns false at once if the time is up.
  bool pause() const {
    if (Clock::now() >= deadline_) return false;
    std::this_thread::sleep_for(kInterval);
    return true;
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kInterval{100};

  Clock::time_point deadline_;
};

}  // namespace tools::lockctl
