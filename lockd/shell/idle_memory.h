// Gives memory back to the operating system when the daemon has come to rest after work. It decides
// when, and deals with the process; its caller frees what tables and buffers do not need.
#pragma once

#include <chrono>

#include "base/time.h"

namespace lockd {

class IdleMemory {
 public:
  // The daemon rests if it has used less than kRestingUse of the processor in a period.
  static constexpr base::Duration kPeriod = std::chrono::seconds(2);
  static constexpr base::Duration kRestingUse = kPeriod / 20;

  // Less work than this since the last time has left nothing that is worth it.
  static constexpr base::Duration kWorkMin = std::chrono::milliseconds(30);

  // Whether it is time to give memory back. `used` tells the processor time of the daemon so far.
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
  base::Duration used_{};  // At the last look.
  base::Duration worth_at_{};
};

}  // namespace lockd
