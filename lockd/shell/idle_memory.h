// Returns memory to the operating system when the daemon becomes idle. This class chooses the
// moment and trims the heap. The caller frees the spare capacity of tables and buffers.
#pragma once

#include <chrono>

#include "base/time.h"

namespace lockd {

class IdleMemory {
 public:
  // The daemon is idle if it has used less than kRestingUse of processor time in a period.
  static constexpr base::Duration kPeriod = std::chrono::seconds(2);
  static constexpr base::Duration kRestingUse = kPeriod / 20;

  // Less work than this since the last release leaves too little memory to be worth releasing.
  static constexpr base::Duration kWorkMin = std::chrono::milliseconds(30);

  // Whether it is time to release memory. `used` returns the daemon's total processor time.
  template <typename Used>
  bool is_due(base::Duration now, const Used& used) {
    if (now < look_at_) return false;
    const bool first = look_at_ == base::Duration::zero();
    const base::Duration before = used_;
    look_at_ = now + kPeriod;
    used_ = used();
    if (first || used_ - before >= kRestingUse || used_ < worth_at_) return false;
    worth_at_ = used_ + kWorkMin;
    return true;
  }

  // Returns the free pages of the heap.
  static void give_back();

 private:
  base::Duration look_at_{};
  base::Duration used_{};  // Processor time at the last check.
  base::Duration worth_at_{};
};

}  // namespace lockd
