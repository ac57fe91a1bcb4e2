#include "lockd/state/recovery_rules.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/mutant.h"
#include "base/session_text.h"
#include "dlm/slots.h"

namespace lockd {
namespace {

using base::FailureStage;

// The requests that close a lockspace may fill this fraction of the table.
constexpr std::size_t kTablePartOfGates = 4;

}  // namespace

bool RecoveryRules::covers(const ConfirmFencing& confirm, const Session& session) const {
  if (MUTANT("retention_agent_counts_as_node") && session.at.node == confirm.node) return true;
  if (confirm.agent.empty())
    return session.at.node == confirm.node && state_.is_on_recorded_machine(session);
  if (MUTANT("fencing_covers_all_instances"))
    return session.agent() == confirm.agent && base::is_agent_name(confirm.agent);
  return base::parse_session_text(session.uid, session.program).owner == confirm.agent &&
         base::names_agent_machine(confirm.agent);
}

void RecoveryRules::end_wait_of_failure(SessionId id, Effects& effects) {
  const Failure& failure = *failures_.find(id);
  const Session* holder = sessions_.find(failure.holder);
  if (failure.gathers && holder != nullptr && !holder->ended() &&
      !MUTANT("failure_hides_deadlock")) {
    end_waits_that_delay(failure);
    sessions_.restart_wait_of_failure(id, holder->lease_state.length);
    effects.emplace_back(FailureChanged{{}, id, FailureChanged::Kind::extended});
    return;
  }
  sessions_.end_wait_of_failure(id);
  effects.emplace_back(FailureChanged{{}, id, FailureChanged::Kind::waited});
  advance_failure(id, false, effects);
}

// The failure waits for its holder's other locks. If their owners wait too, they may be in a cycle
// with it, which the search for deadlocks cannot see [safety rule 126].
void RecoveryRules::end_waits_that_delay(const Failure& failure) {
  work_.hold_search += locks_.count_of(failure.holder);
  for (const dlm::LockName lock : locks_.waits_of_holders_in(
           failure.holder, base::bytes_of(failure.lockspace), state_.limits().purge_step)) {
    // The wait may have ended with an earlier one.
    if (const auto now = locks_.find(lock); now && now->waiting)
      locks_.cancel(lock, dlm::Status::deadlock, changes_);
  }
}

void RecoveryRules::declare_harmless(const Step& step, SessionId by, SessionId id,
                                     FailureChanged::Kind proof) {
  if (failures_.find(id)->harmless) return;
  step.effects.emplace_back(FailureChanged{{}, id, proof, by});
  advance_failure(id, true, step.effects);
}

// The locks of an ended holder were all lost at once, so the rest of them can still join.
void RecoveryRules::advance_failure(SessionId id, bool harmless, Effects& effects) {
  Failure failure = *failures_.find(id);
  failure.harmless = failure.harmless || harmless;
  if (harmless) failure.awaited.clear();
  const Session* holder = sessions_.find(failure.holder);
  const bool stays_open = failure.holder == kNobody || failure.gathers ||
                          (harmless && MUTANT("retention_failure_stays_open"));
  if ((holder == nullptr || !holder->ended()) && !stays_open) failure.open = false;
  failures_.put(id, failure);
  end_failure_if_done(id, effects);
}

void RecoveryRules::follow_release(SessionId holder, const std::string& lockspace,
                                   base::LockFlags flags, Effects& effects) {
  const auto id = failures_.find_open(holder, lockspace);
  if (!id) return;
  Failure failure = *failures_.find(*id);
  if ((flags & base::lock_flag::more) != 0 && !MUTANT("retention_ignores_more")) {
    failure.gathers |= (flags & (base::lock_flag::lost | base::lock_flag::aborted)) != 0;
    failures_.put(*id, failure);
  } else if (failure.gathers || (flags & base::lock_flag::aborted) != 0) {
    complete_failure(*id, effects);
  }
}

// It looks at the oldest locks only, so that the work is bounded.
bool RecoveryRules::waits_for_own_failure(SessionId holder,
                                          std::span<const dlm::Part> parts) const {
  std::size_t looks = MUTANT("holder_waits_for_own_failure") ? 0 : state_.limits().purge_step;
  for (const SessionId id : failures_.open_of(holder)) {
    const Failure& failure = *failures_.find(id);
    if (!failure.gathers || looks == 0) continue;
    for (const dlm::LockView& lock :
         locks_.orphans_in(id, base::bytes_of(failure.lockspace), Token{}, looks)) {
      --looks;
      const auto conflicts = [&](const dlm::Part& part) {
        return std::ranges::equal(part.on.resource, lock.on.resource) &&
               std::ranges::equal(part.on.lockspace, lock.on.lockspace) &&
               part.range.overlaps(lock.range) && !dlm::compatible(part.mode, lock.mode);
      };
      if (lock.slots == 0 && std::ranges::any_of(parts, conflicts)) return true;
    }
  }
  return false;
}

void RecoveryRules::complete_failure(SessionId id, Effects& effects) {
  Failure failure = *failures_.find(id);
  failure.open = failure.gathers = false;
  failures_.put(id, failure);
  end_failure_if_done(id, effects);
}

void RecoveryRules::complete_failures_of(SessionId holder, Effects& effects) {
  for (const SessionId id : failures_.open_of(holder)) {
    if (!failures_.find(id)->gathers || MUTANT("retention_splits_at_close"))
      complete_failure(id, effects);
  }
}

void RecoveryRules::forget_holder(SessionId holder, Effects& effects) {
  failures_.remove_suspect(holder);
  for (const SessionId id : failures_.open_of(holder)) complete_failure(id, effects);
}

// The failure of a cold start ends only when the data has been checked, unless all its holders were
// on members' machines [safety rule 134].
void RecoveryRules::end_failure_if_done(SessionId id, Effects& effects) {
  const auto* mark = state_.find_retaining(base::bytes_of(failures_.find(id)->lockspace));
  const bool ends_by_itself = mark != nullptr && mark->members_only;
  if (failures_.find(id)->holder == kNobody && !ends_by_itself &&
      !MUTANT("confirmation_opens_cold_lockspace"))
    return;
  const bool needs_repair = mark != nullptr && mark->repair && !MUTANT("retention_skips_repair");
  if (state_.stage_of(id) == FailureStage::repair && !needs_repair)
    end_failure(id, kNobody, effects);
}

// PURGE frees what is left.
void RecoveryRules::end_failure(SessionId id, SessionId by, Effects& effects) {
  effects.emplace_back(FailureChanged{{}, id, FailureChanged::Kind::ended, by});
  failures_.remove(id);
  sessions_.kill(id, dlm::Ending::purged);
}

void RecoveryRules::on(const Step& step, const Recover& recover) {
  if (!core_.admit(step, recover.request)) return;
  const SessionId by = recover.request.session;
  const Failure* failure = failures_.find(recover.failure);
  if (failure == nullptr || failure->lockspace != recover.lockspace)
    return core_.answer(step, recover.request, Status::not_found);
  if (recover.step != Recover::Step::finish) {
    declare_harmless(step, by, recover.failure,
                     recover.step == Recover::Step::tokens_checked
                         ? FailureChanged::Kind::tokens_checked
                         : FailureChanged::Kind::holder_stopped);
  } else if (state_.stage_of(recover.failure) >=
             (failure->holder == kNobody && !awaits_machines(base::bytes_of(recover.lockspace))
                  ? FailureStage::fencing
                  : FailureStage::repair)) {
    // After a cold start, this also states that the earlier holders have stopped.
    end_failure(recover.failure, by, step.effects);
  } else {
    return core_.answer(step, recover.request, Status::busy);
  }
  core_.answer(step, recover.request, Status::done);
  core_.on(step, Purge{});
}

void RecoveryRules::on(const Step& step, const ConfirmFencing& confirm) {
  if (!core_.admit(step, confirm.request)) return;
  if (confirm.ticket > locks_.next_token())
    return core_.answer(step, confirm.request, Status::invalid);
  if (confirm.agent.empty() && confirm.ticket < state_.machines().of(confirm.node).first_ticket &&
      !MUTANT("ticket_older_than_machine"))
    return core_.answer(step, confirm.request, Status::not_found);
  bool covers_any = false;
  for (const auto& [id, session] : sessions_.sessions()) {
    ++work_.others;
    const Failure* failure = failures_.find(id);
    const SessionId holder = failure != nullptr ? failure->holder : id;
    const bool is_older =
        base::value(holder) < confirm.ticket || MUTANT("retention_ignores_ticket");
    if (holder == kNobody && confirm.agent.empty() &&
        (base::value(id) < confirm.ticket || MUTANT("ticket_older_than_cold"))) {
      covers_any |= account_for(step, confirm.request.session, id, confirm.node,
                                FailureChanged::Kind::fenced);
    }
    if (holder == kNobody || !is_older || !covers(confirm, session)) continue;
    if (failure != nullptr) {
      declare_harmless(step, confirm.request.session, id, FailureChanged::Kind::fenced);
      covers_any = true;
    } else if (may_have_been_fenced(session)) {
      Suspect suspect = failures_.suspect(id);
      suspect.fenced = covers_any = true;
      failures_.put(id, suspect);
    }
  }
  core_.answer(step, confirm.request, covers_any ? Status::done : Status::not_found);
  core_.on(step, Purge{});
}

// An open failure could gain locks that the sender did not know of.
void RecoveryRules::on(const Step& step, const HolderGone& gone) {
  const Machines::Node sender = state_.machines().of(step.origin.node);
  if (sender.announced.machine == 0) return;
  for (const SessionId id : gone.failures) {
    const Failure* failure = failures_.find(id);
    if (failure == nullptr) continue;
    if (failure->holder == kNobody) {
      if (sender.announced.machine == sender.recorded || MUTANT("new_machine_accounts_for_old"))
        account_for(step, kNobody, id, step.origin.node, FailureChanged::Kind::vouched);
    } else if (!failure->open && sessions_.find(id)->host.machine == sender.announced.machine) {
      declare_harmless(step, kNobody, id, FailureChanged::Kind::vouched);
    }
  }
  core_.on(step, Purge{});
}

// A daemon that orders commands has not been fenced, and neither have its local programs. But the
// sessions of a fenced agent stay attached until their leases run out.
bool RecoveryRules::may_have_been_fenced(const Session& session) const {
  if (!session.is_of_client() || locks_.count_of(session.id) == 0) return false;
  return session.has_lost_client() || !session.agent().empty();
}

void RecoveryRules::adopt_retained(const Step& step, const Acquire& acquire) {
  const SessionId id = acquire.adopts->failure;
  const auto lock = state_.find_lock(id, acquire.adopts->lock);
  const Failure* failure = failures_.find(id);
  const bool matches = failure != nullptr && failure->lockspace == acquire.lockspace && lock &&
                       lock->granted && base::text_of(lock->on.resource) == acquire.resource &&
                       lock->mode == acquire.mode && lock->range == acquire.range;
  if (!matches) return core_.answer(step, acquire.request, Status::not_found);
  if (state_.stage_of(id) != FailureStage::repair && !MUTANT("retention_adopted_early"))
    return core_.answer(step, acquire.request, Status::busy);
  locks_.adopt({{acquire.request.session, acquire.request.id}, lock->lock, acquire.flags},
               changes_);
  core_.answer_with_changes(step, acquire.request, 1);
  if (locks_.count_of(id) == 0) end_failure(id, acquire.request.session, step.effects);
}

// ---- After a cold start [safety rule 106] ----

// Returns whether the failure was waiting for that node's machine.
bool RecoveryRules::account_for(const Step& step, SessionId by, SessionId cold, base::NodeId node,
                                FailureChanged::Kind proof) {
  Failure failure = *failures_.find(cold);
  if (std::erase(failure.awaited, node) == 0) return false;
  failures_.put(cold, failure);
  if (failure.awaited.empty() || MUTANT("one_machine_accounts_for_all"))
    declare_harmless(step, by, cold, proof);
  return true;
}

void RecoveryRules::end_cold_wait(Effects& effects) {
  for (const SessionId id : failures_.open_of(kNobody)) end_failure_if_done(id, effects);
}

bool RecoveryRules::awaits_machines(base::Bytes lockspace) const {
  const auto cold = state_.cold_failure_of(lockspace);
  const base::RetainingLockspace* mark = cold ? state_.find_retaining(lockspace) : nullptr;
  return mark != nullptr && mark->members_only && !failures_.find(*cold)->harmless &&
         !MUTANT("recovery_granted_early");
}

// The request is named after a hash of the resource, so that it can be found without a search of
// the queue. None is removed before the failure ends, which makes linear probing correct.
dlm::LockName RecoveryRules::name_of_gate(SessionId failure, const dlm::ResourceName& name) const {
  dlm::LockName gate{failure, RequestId{dlm::hash_bytes(base::value(failure), name.resource)}};
  while (const auto other = locks_.find(gate)) {
    if (std::ranges::equal(other->on.resource, name.resource)) break;
    gate.acquired_by = base::part_of(gate.acquired_by, 1);
  }
  return gate;
}

// The new gate gets the name of the old one, so the probing still finds all others.
bool RecoveryRules::put_gate_first(SessionId failure, const dlm::ResourceName& name) {
  dlm::Effects unreported;
  locks_.release({name_of_gate(failure, name), {}, base::lock_flag::force, {}}, unreported);
  return put_gate(failure, name, base::lock_flag::head_of_queue);
}

bool RecoveryRules::put_gate(SessionId failure, const dlm::ResourceName& name,
                             dlm::LockFlags flags) {
  dlm::Acquire gate{name_of_gate(failure, name), name};
  if (locks_.find(gate.lock)) return true;
  gate.flags = flags;
  if (locks_.count_of(failure) >= state_.limits().locks.locks / kTablePartOfGates) return false;
  gate.retention = base::lock_flag::gate;
  dlm::Effects effects;
  locks_.acquire(gate, effects);
  return effects.front().kind == dlm::Effect::Kind::queued;
}

}  // namespace lockd
