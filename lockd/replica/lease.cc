#include "lockd/replica/lease.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

void RingStamps::installed(const RingId& ring, Instant at) {
  stamps_.push_back({ring, at, at});
  if (stamps_.size() > kRingsMax) {
    stamps_.pop_front();
  }
}

void RingStamps::token(const RingId& ring, Instant at) {
  if (!stamps_.empty() && stamps_.back().ring == ring) {
    Instant& last = stamps_.back().last_token;
    last = {std::max(last.boot, at.boot), std::max(last.raw, at.raw)};
  }
}

const RingStamps::Stamp* RingStamps::find(const RingId& ring) const {
  const auto found = std::find_if(stamps_.rbegin(), stamps_.rend(),
                                  [&](const Stamp& stamp) { return stamp.ring == ring; });
  return found == stamps_.rend() ? nullptr : &*found;
}

std::optional<Instant> RingStamps::last_token(const RingId& ring) const {
  const Stamp* stamp = find(ring);
  return stamp == nullptr ? std::nullopt : std::optional(stamp->last_token);
}

std::optional<Instant> RingStamps::install(const RingId& ring) const {
  const Stamp* stamp = find(ring);
  return stamp == nullptr ? std::nullopt : std::optional(stamp->install);
}

bool Lease::renew(Instant release) {
  const Instant deadline = release + length_;
  if (deadline_ && deadline.boot <= deadline_->boot && deadline.raw <= deadline_->raw) {
    return false;
  }
  deadline_ = deadline;
  return true;
}

base::Duration Lease::left(Instant now) const {
  if (!deadline_) {
    return base::Duration::zero();
  }
  if (MUTANT("lease_by_boot_clock"))
    return std::max(base::Duration::zero(), deadline_->boot - now.boot);
  // A holder trusts the clock that ran further [docs/internals/safety.md, clocks].
  return std::max(base::Duration::zero(),
                  std::min(deadline_->boot - now.boot, deadline_->raw - now.raw));
}

void OrphanWaits::add(const Mark& mark, Instant from, base::Duration length) {
  const auto [wait, added] = waits_.try_emplace(mark, Wait{from, length});
  if (added) pending_.emplace(wait->second.end(), mark);
}

void OrphanWaits::set_length(const Mark& mark, base::Duration length) {
  const auto found = waits_.find(mark);
  if (found == waits_.end()) return;
  Wait& wait = found->second;
  if (wait.length == length) return;
  const bool was_pending = pending_.erase({wait.end(), mark}) > 0;
  wait.length = length;
  if (was_pending) pending_.emplace(wait.end(), mark);
}

std::optional<Instant> OrphanWaits::start_of(const Mark& mark) const {
  const auto found = waits_.find(mark);
  return found == waits_.end() ? std::nullopt : std::optional(found->second.from);
}

void OrphanWaits::set_delivery(const Mark& mark, Instant delivered) {
  waits_.at(mark).delivered = delivered;
}

std::optional<Instant> OrphanWaits::delivery_of(const Mark& mark) const {
  const auto found = waits_.find(mark);
  return found == waits_.end() ? std::nullopt : std::optional(found->second.delivered);
}

bool OrphanWaits::remove(SessionId session) {
  const auto begin = waits_.lower_bound(Mark{session, {}, {}});
  auto end = begin;
  for (; end != waits_.end() && end->first.session == session; ++end) {
    pending_.erase({end->second.end(), end->first});
    taken_.erase(end->first);
  }
  const bool any = begin != end;
  waits_.erase(begin, end);
  return any;
}

void OrphanWaits::clear() {
  waits_.clear();
  pending_.clear();
  taken_.clear();
}

std::vector<Mark> OrphanWaits::take_due(Instant now, base::Duration delay, std::size_t most) {
  std::vector<Mark> due;
  for (auto at = pending_.begin(); at != pending_.end() && due.size() < most;) {
    if (now.boot < at->first + delay) {
      break;
    }
    // The boot clock says so; the other one has to agree.
    const Wait& wait = waits_.at(at->second);
    if (!MUTANT("wait_by_boot_clock") &&
        base::elapsed_at_least(wait.from, now) < wait.length + delay) {
      ++at;
      continue;
    }
    due.push_back(at->second);
    taken_.insert(at->second);
    at = pending_.erase(at);
  }
  return due;
}

void OrphanWaits::retry() {
  for (const Mark& mark : std::exchange(taken_, {})) pending_.emplace(waits_.at(mark).end(), mark);
}

// After a suspend, the second clock can hold back the first wait for longer than a later, shorter
// one lasts. So this also looks at the following waits that the boot clock would end sooner.
std::optional<base::Duration> OrphanWaits::next_due(Instant now, base::Duration delay) const {
  constexpr std::size_t kLooksMax = 16;
  std::optional<base::Duration> next;
  std::size_t looks = 0;
  for (const auto& [end, mark] : pending_) {
    if (++looks > kLooksMax || (next && end + delay >= *next)) break;
    const Wait& wait = waits_.at(mark);
    const base::Duration left = wait.length + delay - base::elapsed_at_least(wait.from, now);
    const base::Duration due = now.boot + std::max(base::Duration::zero(), left);
    next = std::min(next.value_or(due), due);
  }
  return next;
}

}  // namespace lockd
