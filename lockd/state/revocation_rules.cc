#include "lockd/state/revocation_rules.h"

#include <variant>

#include "base/mutant.h"

namespace lockd {

void RevocationRules::on(const Step& step, const Revoke& revoke) {
  if (!core_.admit(step, revoke.request)) return;
  core_.answer(step, revoke.request, revoke_grant(step, revoke));
  core_.settle(0, step.effects);
}

Status RevocationRules::revoke_grant(const Step& step, const Revoke& revoke) {
  const auto lock = state_.find_lock(revoke.holder, revoke.lock);
  if (!lock || !lock->granted || revoke.holder == kNobody) return Status::not_found;
  if (lock->token != revoke.token && !MUTANT("revoke_ignores_token")) return Status::not_found;
  const Session* holder = sessions_.find(revoke.holder);
  if (holder != nullptr) {
    switch (holder->kind()) {
      case SessionKind::program:
      case SessionKind::http:
        break;
      case SessionKind::cache:
        if (!MUTANT("revoke_hits_daemon")) return Status::not_permitted;
        break;
      case SessionKind::failure:
        return Status::not_permitted;
    }
    if (holder->lease_state.revoked) return Status::done;
    if (!revoke.force && state_.locks().count_of(holder->id) > 1) return Status::in_use;
  }

  // The names of the view are valid only until the table changes.
  const GrantRevoked report{{},
                            revoke.request.session,
                            revoke.holder,
                            lock->token,
                            base::text_of(lock->on.lockspace),
                            base::text_of(lock->on.resource)};
  step.effects.emplace_back(report);
  const std::uint64_t version = state_.hold_storage().version();
  if (lock->mode != dlm::Mode::nl)
    hold_rules_.end_holds_on({base::bytes_of(report.lockspace), base::bytes_of(report.resource)},
                             step.effects);
  if (holder == nullptr) {
    hold_rules_.end_hold(revoke.holder, step.effects);
  } else {
    const Revocation author{step.origin.node, sessions_.find(revoke.request.session)->uid};
    revoke_session(*holder, author, step.effects);
  }
  return hold_rules_.await_ends(revoke.request, version);
}

void RevocationRules::revoke_session(const Session& session, const Revocation& author,
                                     Effects& effects) {
  sessions_.set_lease_state(session.id,
                            {session.lease_state.length, session.lease_state.chosen, author});
  if (session.leaves_orphans()) {
    recovery_rules_.complete_failures_of(session.id, effects);
    retention_rules_.note_loss(session, {base::FailureCause::revoked});
  }
  // An orphan from before the rise to format 13 may have no such note yet.
  if (session.attached() || std::holds_alternative<Orphaned>(session.standing))
    retention_rules_.note_unreported_grants(session);
  if (session.dead()) {
    sessions_.kill_again(session.id, dlm::Ending::purged);
  } else if (session.leaves_orphans()) {
    core_.drop_all(session, effects);  // Its process has exited, so nothing relies on these locks.
  } else if (MUTANT("revoke_frees_at_once")) {
    core_.end_session(session, SessionEnded::Reason::closed, dlm::Ending::purged, effects);
  } else if (session.attached()) {
    effects.emplace_back(SessionRevoked{session.at, session.id, session.generation});
  } else if (session.unattached()) {
    effects.emplace_back(HttpChanged{{}, session.id});
  }
}

}  // namespace lockd
