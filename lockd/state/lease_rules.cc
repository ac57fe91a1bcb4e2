#include "lockd/state/lease_rules.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

LeaseState LeaseRules::first_lease_state(base::NodeId node) const {
  return {state_.lease_at(node)};
}

// The lease never falls, because the client may still rely on what its previous node promised.
void LeaseRules::raise_to_node_lease(const Session& session) {
  LeaseState lease_state = session.lease_state;
  const base::Duration of_node = first_lease_state(session.at.node).length;
  if (MUTANT("resume_keeps_short_lease")) return;
  if (of_node <= lease_state.length && !MUTANT("resume_lowers_lease")) return;
  lease_state.length = of_node;
  sessions_.set_lease_state(session.id, lease_state);
}

// An orphan's lease must not change, because its wait has begun.
void LeaseRules::on(const Step& step, const RaiseLease& raise) {
  const Session* session = sessions_.living(raise.session, raise.generation);
  if (session == nullptr || !session->attached() || session->at != step.origin) return;
  const base::Duration limit = state_.lease_terms()->limit;
  const base::Duration lease = raise.or_less ? std::min(raise.lease, limit) : raise.lease;
  const bool allowed = lease <= limit || MUTANT("lease_exceeds_limit");
  if (allowed && lease > session->lease_state.length)
    sessions_.set_lease_state(session->id, {lease, true, session->lease_state.revoked});
  step.effects.emplace_back(LeaseRaised{step.origin, raise.session, raise.generation});
}

}  // namespace lockd
