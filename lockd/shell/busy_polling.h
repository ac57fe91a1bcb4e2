// Decides when the daemon briefly polls for input instead of sleeping. A lock request wakes four
// processes in turn, and waking a process takes longer than the work it then does. The caller
// provides the clock and the sockets.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/time.h"

namespace lockd {

class BusyPolling {
 public:
  // The maximum duration of one poll.
  static constexpr base::Duration kWindow = std::chrono::microseconds(200);

  // Polling starts after this many consecutive quick turns. A quick turn may take twice the window,
  // to allow for waking up.
  static constexpr int kQuickTurns = 8;

  // With this many active clients in one turn, sleeping batches their requests better.
  static constexpr int kCrowd = 3;
  static constexpr base::Duration kPauseForCrowd = std::chrono::milliseconds(100);

  // A sleeping daemon preempts a busy program immediately, but a polling one has to wait for its
  // time slice. Such waits may add up to kWaitsAtOnce, and then to one part in kShare of the time.
  static constexpr base::Duration kLongWait = std::chrono::milliseconds(1);
  static constexpr base::Duration kWaitsAtOnce = std::chrono::milliseconds(8);
  static constexpr int kShare = 50;
  static constexpr base::Duration kPauseMax = std::chrono::seconds(10);

  // Counts a client that sent data in this turn of the loop.
  void count_client() { ++clients_; }

  // Ends a turn. Returns when `has_input()` is true, or when the daemon should sleep. `yield()`
  // lets other programs run, and `clock()` returns the time.
  template <typename Clock, typename HasInput, typename Yield>
  void poll(const Clock& clock, const HasInput& has_input, const Yield& yield) {
    base::Duration now = clock();
    polls_ = is_worth_it(now);
    if (!polls_) return;
    const base::Duration end = now + kWindow;
    while (!has_input()) {
      if (now >= end) {
        quick_turns_ /= 4;
        return;
      }
      now = yield_at(now, clock, yield);
    }
  }

  // Lets other programs run in the middle of a turn if the daemon is polling. A daemon that sleeps
  // between turns does not need to yield.
  template <typename Clock, typename Yield>
  void give_way(const Clock& clock, const Yield& yield) {
    if (polls_) yield_at(clock(), clock, yield);
  }

 private:
  // Returns the time after yielding.
  template <typename Clock, typename Yield>
  base::Duration yield_at(base::Duration before, const Clock& clock, const Yield& yield) {
    yield();
    const base::Duration now = clock();
    if (now - before >= kLongWait) count_wait(now, now - before);
    return now;
  }

  bool is_worth_it(base::Duration now) {
    const bool quick = now - std::exchange(turn_ended_, now) < 2 * kWindow;
    quick_turns_ = quick ? std::min(quick_turns_ + 1, 4 * kQuickTurns) : quick_turns_ / 2;
    if (std::exchange(clients_, 0) >= kCrowd) crowded_until_ = now + kPauseForCrowd;
    return quick_turns_ >= kQuickTurns && now >= crowded_until_ &&
           waits_paid_at_ - now < kShare * kWaitsAtOnce;
  }

  void count_wait(base::Duration now, base::Duration wait) {
    waits_paid_at_ = std::max(waits_paid_at_, now) + std::min(kShare * wait, kPauseMax);
  }

  base::Duration turn_ended_{};
  base::Duration crowded_until_{};
  base::Duration waits_paid_at_{};  // From then on the long waits so far are within their share.
  int quick_turns_ = 0;
  int clients_ = 0;
  bool polls_ = false;  // After the last turn.
};

}  // namespace lockd
