#include "lockd/clients/sessions/session_leases.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

std::string in_milliseconds(base::Duration lease) {
  return std::to_string(std::chrono::ceil<std::chrono::milliseconds>(lease).count());
}

}  // namespace

std::string lease_limit_advice(base::Duration wanted, base::Duration limit) {
  return "a lease of " + in_milliseconds(wanted) + " ms exceeds the cluster's limit of " +
         in_milliseconds(limit) +
         " ms; ask for less, or raise lease_max_ms in lockd.toml on every node and reload lockd";
}

void SessionLeases::ask(Instant now, SessionSlot& slot, const protocol::WantedLease& wanted) {
  if (slot.revoked) tell_revocation(now, slot);
  if (wanted.length == base::Duration::zero()) return;
  slot.wanted_lease = wanted;
  if (slot.phase == SessionSlot::Phase::attached) request(now, slot);
}

void SessionLeases::request(Instant now, SessionSlot& slot) {
  const protocol::WantedLease wanted = *slot.wanted_lease;
  const base::Duration limit = std::min(replica_.leases().limit, protocol::kLeaseMax);
  const base::Duration lease = wanted.or_less ? std::min(wanted.length, limit) : wanted.length;
  if (lease > limit || lease <= slot.final_lease) return answer(now, slot);

  // A cache entry waits only for the node's lease [safety rule 89].
  slot.takes_rights = slot.borrows = false;
  rights_.publish(now, slot.id);
  outbox_.submit(now, RaiseLease{slot.id, slot.generation, lease, wanted.or_less});
  if (MUTANT("lease_promised_before_stored")) {
    slot.final_lease = lease;
    answer(now, slot);
  }
}

void SessionLeases::answer(Instant now, SessionSlot& slot) {
  const protocol::WantedLease wanted = *std::exchange(slot.wanted_lease, std::nullopt);
  const base::Duration available = std::max(slot.final_lease, config_.node_lease);
  if (wanted.length > available && !wanted.or_less && !MUTANT("lease_silently_shortened"))
    return refuse(now, slot, wanted.length);
  const base::Duration lease = std::clamp(wanted.length, config_.node_lease, available);
  slot.extension = lease - config_.node_lease;
  answers_.tell(now, slot, protocol::Margin{answers_.margin_of(slot)});
  answers_.tell(now, slot, protocol::LeaseGranted{lease, slot.extension, answers_.note(now, slot)});
}

void SessionLeases::refuse(Instant now, SessionSlot& slot, base::Duration wanted) {
  if (!slot.connection) return;
  connections_.refuse(now, *slot.connection, protocol::Refusal::limit,
                      lease_limit_advice(wanted, replica_.leases().limit));
}

void SessionLeases::review(Instant now, SessionSlot& slot) {
  const Session* session = replica_.table()->find(slot.id);
  if (session == nullptr) return;
  slot.final_lease = session->lease_state.length;
  if (session->lease_state.revoked && !std::exchange(slot.revoked, true))
    tell_revocation(now, slot);
}

// The resume has a new generation, so an earlier RAISE_LEASE may have missed the session.
void SessionLeases::on_resumed(Instant now, SessionSlot& slot) {
  review(now, slot);
  if (slot.wanted_lease) request(now, slot);
}

void SessionLeases::on(Instant now, SessionSlot& slot, const LeaseRaised& /*raised*/) {
  review(now, slot);
  if (slot.wanted_lease) answer(now, slot);
}

void SessionLeases::on(Instant now, SessionSlot& slot, const SessionRevoked& /*revoked*/) {
  review(now, slot);
}

void SessionLeases::tell_revocation(Instant now, const SessionSlot& slot) {
  if (!slot.has_capabilities) return;
  answers_.tell(now, slot, protocol::Revoked{revocation_of(*replica_.last_table(), slot.id)});
}

}  // namespace lockd
