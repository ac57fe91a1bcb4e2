#include "lockd/replica/hold_restoration.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <utility>

#include "base/mutant.h"
#include "lockd/replica/hold_ends.h"

namespace lockd {

void HoldRestoration::begin_ring() {
  claims_.clear();
  sent_up_to_.reset();
  is_source_ = false;
  awaited_.clear();
  if (!latest_ends_.empty()) discards_.add(latest_ends_);
  if (log_.version() != 0) ring_.send(HoldClaim{log_.version()});
}

void HoldRestoration::on(const Processor& origin, HoldClaim&& claim) {
  if (!epoch_.active) claims_.try_emplace(origin, claim.version);
}

void HoldRestoration::on_epoch_confirmed() {
  if (epoch_.active->server == self_ && epoch_.table->state.hold_storage().is_restoring())
    ring_.send(CollectHolds{});
}

// Without a claim, the sender ends the restoration itself.
void HoldRestoration::on(const Processor& origin, CollectHolds&& /*request*/) {
  if (!epoch_.active || origin != epoch_.active->server) return;
  const auto version = [](const auto& claim) { return claim.second; };
  const auto newest = MUTANT("first_hold_log_counts")
                          ? claims_.begin()
                          : std::ranges::max_element(claims_, {}, version);
  is_source_ = (claims_.empty() ? origin : newest->first) == self_;
  if (is_source_ || claims_.contains(self_)) sent_up_to_ = SessionId{};
  if (!is_source_) return;
  awaited_.insert_range(std::views::keys(claims_));
  awaited_.erase(self_);
}

void HoldRestoration::on(const Processor& origin, StoredHoldTimes&& times) {
  if (!awaited_.contains(origin)) return;
  for (const HoldTime& time : times.times) {
    if (!log_.holds().contains(time.hold) || time.milliseconds_left == 0) continue;
    const Duration end = ring_.delivered().boot + std::chrono::milliseconds(time.milliseconds_left);
    Duration& latest = latest_ends_.try_emplace(time.hold, end).first->second;
    latest = std::max(latest, end);
  }
  if (times.is_last) awaited_.erase(origin);
}

Duration HoldRestoration::own_end(const StoredHold& stored) const {
  return stored.end - log_.clock_at(Duration::zero());
}

std::optional<base::Buffer> HoldRestoration::poll_message(std::size_t room) {
  if (!sent_up_to_ || !awaited_.empty() || room < kHoldMessageBytesMax) return std::nullopt;
  return is_source_ ? next_holds() : next_times();
}

base::Buffer HoldRestoration::next_times() {
  StoredHoldTimes message;
  auto next = log_.holds().upper_bound(*sent_up_to_);
  for (; next != log_.holds().end() && message.times.size() < kHoldTimesMax; ++next) {
    message.times.push_back(
        {next->first, hold_milliseconds(own_end(next->second) - ring_.now().boot)});
    sent_up_to_ = next->first;
  }
  message.is_last = next == log_.holds().end();
  if (message.is_last) sent_up_to_.reset();
  return encode(RingMessage{ring_.regular().id, std::move(message)});
}

// A hold that has no time left is sent too, because a saved table may still have it.
base::Buffer HoldRestoration::next_holds() {
  RestoreHolds command;
  auto next = log_.holds().upper_bound(*sent_up_to_);
  for (; next != log_.holds().end() && command.holds.size() < RestoreHolds::kPerCommandMax;
       ++next) {
    Duration end = own_end(next->second);
    const auto of_others = latest_ends_.extract(next->first);
    if (of_others && !MUTANT("newest_hold_log_has_the_time"))
      end = std::max(end, of_others.mapped());
    command.holds.push_back({next->second.hold, hold_milliseconds(end - ring_.now().boot)});
    sent_up_to_ = next->first;
  }
  command.is_last = next == log_.holds().end();
  if (command.is_last) sent_up_to_.reset();
  return encode(RingMessage{ring_.regular().id, ring_.ordered(std::move(command))});
}

}  // namespace lockd
