#include "lockd/clients/sessions/early_renewals.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/mutant.h"

namespace lockd {
namespace {

using Phase = SessionSlot::Phase;

bool wants_renewal(const SessionSlot* slot) {
  return slot != nullptr && slot->connection && slot->phase != Phase::closing &&
         !slot->awaits_table && !slot->revoked;
}

}  // namespace

void EarlyRenewals::on_resume(SessionId session) {
  if (next_round_) due_.insert(session);
}

void EarlyRenewals::advance(Instant now) {
  if (!replica_.checks_sessions() || MUTANT("loader_renews_nothing")) {
    if (std::exchange(next_round_, std::nullopt)) due_.clear();
    return;
  }
  for (const CheckedSession& checked : replica_.take_checked_sessions()) {
    if (SessionSlot* slot = slots_.find(checked.id); wants_renewal(slot)) take(now, *slot, checked);
  }
  if (!next_round_ || now.boot >= *next_round_) {
    next_round_ = now.boot + config_.lease / 4;
    for (const auto& [id, slot] : slots_.all()) due_.insert(due_.end(), id);
  }
  if (!due_.empty() && replica_.has_room_for_check()) check_due(now);
}

std::optional<base::Duration> EarlyRenewals::next_timeout() const {
  if (!next_round_ || !replica_.checks_sessions()) return std::nullopt;
  return !due_.empty() && replica_.has_room_for_check() ? base::Duration::zero() : *next_round_;
}

void EarlyRenewals::check_due(Instant now) {
  std::vector<SessionId> sessions;
  while (!due_.empty() && sessions.size() < config_.sessions_per_step) {
    SessionSlot* slot = slots_.find(due_.extract(due_.begin()).value());
    if (!wants_renewal(slot)) continue;
    sessions.push_back(slot->id);
    if (slot->phase == Phase::attached && !MUTANT("loader_keeps_loans"))
      rights_.publish(now, slot->id);
  }

  // A RESUME would overtake the PUBLISH, and the client would rely on a lock that the table lacks.
  if (!MUTANT("loader_resumes_before_publish")) {
    const std::set<SessionId> in_doubt = rights_.sessions_being_published();
    std::erase_if(sessions, [&](SessionId id) { return in_doubt.contains(id); });
  }
  for (const SessionId id : sessions) {
    SessionSlot& slot = *slots_.find(id);
    if (slot.phase == Phase::attached) slots_.order_resume(now, slot);
  }
  if (!sessions.empty()) replica_.check_sessions(std::move(sessions));
}

void EarlyRenewals::take(Instant now, SessionSlot& slot, const CheckedSession& checked) {
  if (checked.kind == CheckedSession::Kind::orphan && checked.generation >= slot.generation &&
      !MUTANT("loader_resumes_only_once")) {
    slots_.order_resume(now, slot, checked.generation);
    due_.insert(slot.id);
  }
  const auto confirmed = replica_.confirmation_of(slot.id, slot.generation);
  if (!confirmed) return;
  if (slot.welcome_due == SessionSlot::Welcome::resumed) {
    slot.is_ahead_of_table = true;
    answers_.welcome(now, slot);
  } else {
    use_lease(now, slot, confirmed->lease);
    if (slot.connection) answers_.tell_state(now, *slot.connection);
  }
  if (MUTANT("check_attaches_slot")) slot.phase = Phase::attached;
}

void EarlyRenewals::on_capabilities(Instant now, SessionSlot& slot) {
  const auto confirmed = replica_.confirmation_of(slot.id, slot.generation);
  if (!confirmed || !slot.connection || !slot.wanted_lease) return;
  use_lease(now, slot, confirmed->lease);
  if (slot.connection) answers_.tell_state(now, *slot.connection);
}

// The client must know the margin of a longer lease before it gets such a deadline.
void EarlyRenewals::use_lease(Instant now, SessionSlot& slot, base::Duration lease) {
  if (!slot.wanted_lease) return;
  if (MUTANT("loader_promises_wanted_lease")) lease = slot.wanted_lease->length;
  const base::Duration extension = std::min(slot.wanted_lease->length, lease) - config_.node_lease;
  if (extension <= slot.extension) return;
  slot.extension = extension;
  answers_.tell(now, slot, liblock::protocol::Margin{answers_.margin_of(slot)});
}

}  // namespace lockd
