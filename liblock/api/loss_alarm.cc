#include "liblock/api/loss_alarm.h"

#include <sys/timerfd.h>

#include <algorithm>

#include "base/slew.h"

namespace liblock {
namespace {

constexpr base::Duration kAtOnce{1};  // Long ago, on a clock that began with the machine.
constexpr base::Duration kStep = std::chrono::milliseconds(1);

// On a slewed clock, the timer may fire this much after the deadline. It is far below any margin.
constexpr base::Duration kLatenessMax = std::chrono::milliseconds(5);

}  // namespace

int LossAlarm::fd() {
  if (!timer_) {
    timer_ = Descriptor(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
    armed_.reset();
    if (!losses_.empty()) arm(kAtOnce);
  }
  return timer_.get();
}

void LossAlarm::lost(const lock_grant& grant) {
  losses_.push_back(grant);
  if (losses_.size() > kLossesMax) losses_.pop_front();
}

std::optional<lock_grant> LossAlarm::next() {
  if (losses_.empty()) return std::nullopt;
  const lock_grant grant = losses_.front();
  losses_.pop_front();
  return grant;
}

void LossAlarm::set(base::Duration now, std::optional<base::Duration> left) {
  if (!timer_) return;
  // Setting a timer that has expired would make its descriptor unreadable for a moment.
  const bool is_lost = !losses_.empty() || (left && *left <= base::Duration::zero());
  if (is_lost && armed_ && *armed_ <= now) return;
  if (is_lost) return arm(kAtOnce);
  if (!left) return arm(std::nullopt);
  // The client's own timer comes first and moves this one, so it fires early only if the client
  // does not run [safety rule 108].
  const base::Duration end =
      now + std::min(*left + kStep, base::on_slewed_clock(*left) + kLatenessMax);
  const bool near = armed_ && *armed_ <= end && end - *armed_ < kStep;
  if (!near) arm(end);
}

void LossAlarm::arm(std::optional<base::Duration> at) {
  if (!timer_ || at == armed_) return;
  armed_ = at;
  itimerspec spec{};  // Zero: off.
  if (at) {
    spec.it_value.tv_sec = *at / std::chrono::seconds(1);
    spec.it_value.tv_nsec = (*at % std::chrono::seconds(1)).count();
  }
  ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &spec, nullptr);
}

}  // namespace liblock
