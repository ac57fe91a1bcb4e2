// Measures the processor time of the loop's turns, and logs what a long one was spent on. A sample
// covers all turns since the last, because reading that clock in each turn would be too expensive.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class TurnWatch {
 public:
  static constexpr base::Duration kLongTurn = std::chrono::milliseconds(100);

  enum class Activity : std::uint8_t {
    other,  // This includes waiting, so its time says nothing.
    requests,
    deliveries,
    ring_change,
    results,
    timeouts,
    output,
  };

  TurnWatch(Log& log, base::Duration processor_time) : log_(log), sampled_(processor_time) {}

  // The clock needs a resolution of only a few milliseconds.
  void begin(Activity activity, base::Duration now) {
    spent_.at(static_cast<std::size_t>(activity_)) += now - since_;
    activity_ = activity;
    since_ = now;
  }

  void sample(base::Duration processor_time);
  base::Duration longest() const { return longest_; }

 private:
  Log& log_;
  base::Duration sampled_;
  base::Duration longest_{};
  Activity activity_ = Activity::other;
  base::Duration since_{};
  std::array<base::Duration, static_cast<std::size_t>(Activity::output) + 1> spent_{};
};

}  // namespace lockd
