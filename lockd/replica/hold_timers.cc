#include "lockd/replica/hold_timers.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"

namespace lockd {

// A timer that has not been started yet cannot end.
base::Steps HoldTimers::restart(Instant now, HoldEnds known) {
  discards_.add(ends_);
  discards_.add(ticks_);
  for (const auto& [id, hold] : epoch_.table->state.minimum_holds().all()) {
    if (const auto end = known.find(id)) ends_.set(id, *end);
    on_change(now, id);
    co_yield 1;
  }
  discards_.add(known);
}

void HoldTimers::on_change(Instant delivered, SessionId id) {
  const State& table = epoch_.table->state;
  const std::optional<Duration> end = ends_.follow(table, id, delivered.boot);
  if (!end) return ticks_.stop(id);
  const MinimumHold& hold = *table.minimum_holds().find(id);
  const std::chrono::milliseconds interval(hold.interval_milliseconds());
  const Duration due = *end - std::chrono::milliseconds(hold.milliseconds_left) + interval;
  ticks_.set(id, MUTANT("hold_ends_early") ? due - interval / 2 : due);
}

void HoldTimers::order_due(Instant now) {
  for (const SessionId id : ticks_.take_due(now, stagger(), config_.barrier_time_out_again,
                                            config_.housekeeping_under_way)) {
    const MinimumHold* hold = epoch_.table->state.minimum_holds().find(id);
    CHECK(hold != nullptr);
    ring_.send_command(HoldTick{id, hold->milliseconds_left});
  }
}

std::optional<Duration> HoldTimers::next_timeout() const {
  return ticks_.next_due(stagger()).transform(
      [&](Duration due) { return std::max(ring_.now().boot, due); });
}

void HoldTimers::begin_passing() {
  if (epoch_.table->state.has(base::feature::stored_holds) && !ends_.all().empty() &&
      !MUTANT("hold_times_not_passed"))
    passed_up_to_ = SessionId{};
}

std::optional<base::Buffer> HoldTimers::poll_message(std::size_t room) {
  if (!passed_up_to_ || room < kHoldMessageBytesMax) return std::nullopt;
  HoldTimes message;
  auto next = ends_.all().upper_bound(*passed_up_to_);
  for (; next != ends_.all().end() && message.times.size() < kHoldTimesMax; ++next) {
    message.times.push_back({next->first, hold_milliseconds(next->second - ring_.now().boot)});
    passed_up_to_ = next->first;
  }
  if (next == ends_.all().end()) passed_up_to_.reset();
  return encode(RingMessage{ring_.regular().id, std::move(message)});
}

}  // namespace lockd
