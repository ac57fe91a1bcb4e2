// The part of lockd/state/state.h that revokes a grant [safety rules 93, 94]. It frees no lock that
// a program can still rely on: a revoked session only stops being renewed.
#include <string>
#include <vector>

#include "base/mutant.h"
#include "lockd/state/rules.h"
#include "lockd/state/state.h"

namespace lockd {
namespace {

// One command looks for minimum holds among this many requests at the head of a queue.
constexpr std::size_t kHoldsEndedMax = 64;

}  // namespace

void State::on(const Step& step, const Revoke& revoke) {
  if (!has(feature::revocation) || !admit(step, revoke.request)) return;
  answer(step, revoke.request, revoke_grant(step, revoke));
  settle(0, step.effects);
}

Status State::revoke_grant(const Step& step, const Revoke& revoke) {
  const auto lock = find_lock(revoke.holder, revoke.lock);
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
    if (!revoke.force && locks_.count_of(holder->id) > 1) return Status::in_use;
  }

  // The names of the view are valid only until the table changes.
  const GrantRevoked report{{},
                            revoke.request.session,
                            revoke.holder,
                            lock->token,
                            base::text_of(lock->on.lockspace),
                            base::text_of(lock->on.resource)};
  step.effects.emplace_back(report);
  if (lock->mode != dlm::Mode::nl)
    end_holds_on({base::bytes_of(report.lockspace), base::bytes_of(report.resource)}, step.effects);
  if (holder == nullptr) {
    holds_.remove(revoke.holder);
    step.effects.emplace_back(HoldChanged{{}, revoke.holder});
    release_hold(revoke.holder);
  } else {
    const Revocation author{step.origin.node, sessions_.find(revoke.request.session)->uid};
    revoke_session(*holder, author, step.effects);
  }
  return Status::done;
}

void State::revoke_session(const Session& session, const Revocation& author, Effects& effects) {
  sessions_.set_lease_state(session.id,
                            {session.lease_state.length, session.lease_state.chosen, author});
  if (session.leaves_orphans()) {
    Rules(*this).recovery().complete_failures_of(session.id, effects);
    Rules(*this).retention().note_loss(session, {base::FailureCause::revoked});
  }
  // A session that became an orphan in an earlier format has no such note yet.
  if (session.attached() || std::holds_alternative<Orphaned>(session.standing))
    Rules(*this).retention().note_unreported_grants(session);
  if (session.dead()) {
    sessions_.kill_again(session.id, dlm::Ending::purged);
  } else if (session.leaves_orphans()) {
    drop_all(session, effects);  // Its process has exited, so nothing relies on these locks.
  } else if (MUTANT("revoke_frees_at_once")) {
    end_session(session, SessionEnded::Reason::closed, dlm::Ending::purged, effects);
  } else if (session.attached()) {
    effects.emplace_back(SessionRevoked{session.at, session.id, session.generation});
  } else if (session.unattached()) {
    effects.emplace_back(HttpChanged{{}, session.id});
  }
}

// Ends the minimum holds that wait at the head of the queue, and would be granted next.
void State::end_holds_on(const dlm::ResourceName& name, Effects& effects) {
  work_.hold_search = 2 * kHoldsEndedMax;
  std::vector<SessionId> ended;
  locks_.visit_locks(name, locks_.find(name)->holders, kHoldsEndedMax,
                     [&](const dlm::LockView& lock) {
                       if (holds_.find(lock.lock.session) != nullptr)
                         ended.insert(ended.begin(), lock.lock.session);
                     });
  for (const SessionId id : ended) {
    holds_.remove(id);
    effects.emplace_back(HoldChanged{{}, id});
    release_hold(id);
  }
}

}  // namespace lockd
