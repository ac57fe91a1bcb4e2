#include "lockd/state/retention_rules.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "base/mutant.h"

namespace lockd {
namespace {

using base::FailureCause;

bool writes(const dlm::LockView& lock) {
  return !dlm::compatible(lock.mode, dlm::Mode::pr);
}

// Without a loss, the holder has closed its session in an orderly way. With `gathers`, its work in
// this lockspace has failed before.
bool must_retain(const dlm::LockView& lock, const base::RetainingLockspace& mark,
                 const Suspect& holder, bool gathers) {
  if ((lock.flags & base::lock_flag::recovery) != 0 && !MUTANT("retention_forgets_repairer"))
    return true;
  if (!holder.loss && !gathers) return false;
  const bool unreported = holder.unreported_from && lock.token >= *holder.unreported_from;
  if (unreported && !MUTANT("retention_keeps_unreported_grant")) return false;
  if (holder.loss && holder.loss->cause != FailureCause::died) return true;

  // A persistent lock becomes an ordinary orphan, which the next process on that node adopts.
  return (mark.dead_writers || gathers) && writes(lock) &&
         (lock.flags & base::lock_flag::persistent) == 0 && !MUTANT("retention_frees_dead_writer");
}

}  // namespace

// ---- What is known about holders ----

// A lockspace can be marked while the session is an orphan, so this does not depend on the marks.
void RetentionRules::note_unreported_grants(const Session& session) {
  if (session.kind() == SessionKind::cache || state_.locks().count_of(session.id) == 0) return;
  Suspect suspect = failures_.suspect(session.id);
  if (!suspect.unreported_from) suspect.unreported_from = Token{state_.locks().next_token()};
  failures_.put(session.id, suspect);
}

// A lock keeps no trace of its earlier grants. So after a conversion or an adoption, its new token
// must not make it look as if it had never protected anything.
void RetentionRules::note_conversion(const Session& session) {
  Suspect suspect = failures_.suspect(session.id);
  if (!suspect.unreported_from || MUTANT("retention_frees_converted_lock")) return;
  suspect.unreported_from = Token{state_.locks().next_token()};
  failures_.put(session.id, suspect);
}

// A program that sends a request has not been fenced.
void RetentionRules::note_request(SessionId id) {
  Suspect suspect = failures_.suspect(id);
  if (std::exchange(suspect.fenced, false)) failures_.put(id, suspect);
}

void RetentionRules::note_resume(SessionId id) {
  if (!MUTANT("retention_resume_keeps_suspicion")) failures_.remove_suspect(id);
}

void RetentionRules::note_loss(const Session& session, Loss loss) {
  if (session.kind() == SessionKind::cache || state_.locks().count_of(session.id) == 0) return;
  if (session.lease_state.revoked) loss.cause = FailureCause::revoked;
  Suspect suspect = failures_.suspect(session.id);
  suspect.loss = loss;
  failures_.put(session.id, suspect);
}

void RetentionRules::note_close(const Session& session, Close::Cause cause) {
  if (cause == Close::Cause::lost || session.lease_state.revoked) {
    if (!MUTANT("retention_frees_at_close")) note_loss(session, {FailureCause::lost});
  } else if (cause == Close::Cause::exited) {
    note_loss(session, {FailureCause::died});
  }
}

void RetentionRules::note_expiry(const Session& session) {
  if (MUTANT("retention_frees_at_expiry")) return;
  FailureCause cause = FailureCause::lost;
  if (session.agent().empty() && failures_.stopped().contains(session.at.node))
    cause = FailureCause::stopped;
  if (std::holds_alternative<BequeathedOrphan>(session.standing)) cause = FailureCause::evicted;
  note_loss(session, {cause, true});
}

void RetentionRules::note_end(const Session& session, Effects& effects) {
  for (const SessionId id : failures_.open_of(session.id)) {
    const Failure& failure = *failures_.find(id);
    if (failure.gathers && state_.locks().holds_in(session.id, base::bytes_of(failure.lockspace)))
      extend_failure(id, session, failures_.suspect(session.id), effects);
  }
}

void RetentionRules::on(const Step& step, const NodeStopping& /*stopping*/) {
  note_stop(step.origin.node);
}

void RetentionRules::note_stop(base::NodeId node) {
  if (state_.membership()->in_force->find(node) != nullptr) failures_.set_stopped(node, true);
}

void RetentionRules::note_return(base::NodeId node) {
  failures_.set_stopped(node, false);
}

void RetentionRules::forget_stops_of_former_members() {
  for (const base::NodeId node : std::set(failures_.stopped())) {
    if (state_.membership()->in_force->find(node) == nullptr) failures_.set_stopped(node, false);
  }
}

// ---- From holders to failures ----

dlm::Retainer RetentionRules::retainer_at_end(const Session* holder, Effects& effects) {
  if (holder == nullptr || !holder->is_of_client()) return {};
  return retainer_of(*holder, failures_.suspect(holder->id), false, effects);
}

dlm::Retainer RetentionRules::retainer_at_release(const Session& holder,
                                                  const dlm::Release& release,
                                                  base::LockFlags flags, Effects& effects) {
  if (!state_.is_in_retaining_lockspace(release.lock)) return {};
  Suspect suspect = failures_.suspect(holder.id);

  // A program that withdraws its adoption does not know the token, and has repaired nothing.
  const dlm::LockView lock = *state_.locks().find(release.lock);
  const bool withdrawn =
      (lock.flags & base::lock_flag::recovery) != 0 && lock.token != release.token;
  const bool aborted =
      (flags & base::lock_flag::aborted) != 0 && !MUTANT("retention_ignores_abort") &&
      ((flags & base::lock_flag::lost) != 0 || (lock.flags & base::lock_flag::recovery) != 0 ||
       (state_.find_retaining(lock.on.lockspace)->exceptions && writes(lock)));
  if (aborted) suspect.loss = {FailureCause::died};
  if ((base::reports_loss(flags) || (withdrawn && !aborted)) &&
      !MUTANT("retention_frees_at_release"))
    suspect.loss = {FailureCause::lost, false, (flags & base::lock_flag::abandoned) != 0};
  if (holder.lease_state.revoked && !MUTANT("retention_frees_revoked_lock"))
    suspect.loss = {FailureCause::revoked};
  return suspect.loss ? retainer_of(holder, suspect, aborted, effects) : dlm::Retainer();
}

dlm::Retainer RetentionRules::retainer_of(const Session& holder, const Suspect& suspect,
                                          bool aborted, Effects& effects) {
  if (state_.retaining().empty()) return {};
  // The retainer outlives this object, so it takes a copy.
  return [*this, &holder, suspect, aborted,
          &effects](const dlm::LockView& lock) mutable -> std::optional<SessionId> {
    const base::RetainingLockspace* mark = state_.find_retaining(lock.on.lockspace);
    if (mark == nullptr || lock.mode == dlm::Mode::nl) return std::nullopt;
    const auto open = failures_.find_open(holder.id, mark->name);
    const bool gathers =
        open && failures_.find(*open)->gathers && !MUTANT("retention_close_frees_rest");
    if (!aborted && !must_retain(lock, *mark, suspect, gathers)) return std::nullopt;
    const Loss loss = suspect.loss.value_or(Loss{FailureCause::died});
    if (suspect.fenced && loss.expired && !mark->repair) return std::nullopt;

    if (open) {
      if (!holder.ended()) extend_failure(*open, holder, suspect, effects);
      return open;
    }
    const bool harmless = suspect.fenced || loss.cause == FailureCause::died;
    Failure failure{holder.id, mark->name, loss.cause, second_, harmless};
    failure.abandoned = loss.abandoned;
    const SessionId id = add_failure(
        holder, failure, !loss.expired && !(holder.ended() && MUTANT("retention_skips_wait")));
    effects.emplace_back(FailureChanged{{}, id, FailureChanged::Kind::created});
    return id;
  };
}

// What was known about the earlier locks does not hold for a lock that is lost now.
void RetentionRules::extend_failure(SessionId id, const Session& holder, const Suspect& suspect,
                                    Effects& effects) {
  const Loss loss = suspect.loss.value_or(Loss{FailureCause::died});
  if (loss.cause != FailureCause::died && !suspect.fenced && !MUTANT("retention_stays_harmless")) {
    Failure failure = *failures_.find(id);
    failure.abandoned = loss.abandoned && (failure.abandoned || failure.harmless);
    failure.harmless = false;
    if (failure.cause == FailureCause::died) failure.cause = loss.cause;
    failures_.put(id, failure);
  }
  if (loss.expired) return;
  sessions_.restart_wait_of_failure(id, holder.lease_state.length);
  effects.emplace_back(FailureChanged{{}, id, FailureChanged::Kind::extended});
}

SessionId RetentionRules::add_failure(const Session& holder, const Failure& failure, bool waits) {
  Session session;
  session.at = session.opened_by = Processor{holder.at.node, kNoDaemon};
  session.number = kNumberOfFailures;
  session.standing = Failed{waits};
  session.uid = holder.uid;
  session.gid = holder.gid;
  session.pid = holder.pid;
  session.program = holder.program;
  session.host = holder.host;
  if (waits) session.lease_state.length = holder.lease_state.length;
  const SessionId id = core_.add_session(std::move(session));
  failures_.put(id, failure);
  return id;
}

// ---- After a cold start [safety rule 106] ----

void RetentionRules::close_retaining_lockspaces() {
  if (MUTANT("retention_open_after_cold_start")) return;
  Session nobody;
  nobody.program = "cold start";
  const bool harmless = MUTANT("cold_start_skips_fencing");
  for (const base::RetainingLockspace& mark : state_.retaining()) {
    Failure failure{kNobody, mark.name, base::FailureCause::cold_start, 0, harmless};
    if (!harmless && (mark.members_only || MUTANT("cold_forgets_others"))) {
      // A machine that is not recorded was never admitted [safety rule 135].
      for (const Member& member : state_.membership()->in_force->members) {
        if (member.machine != 0 && !member.witness) failure.awaited.push_back(member.id);
      }
      failure.harmless = failure.awaited.empty();
    }
    // It has no wait of its own, but its lease is part of the digest.
    sessions_.set_lease_state(add_failure(nobody, failure, false), {state_.cold_lease()});
  }
}

}  // namespace lockd
