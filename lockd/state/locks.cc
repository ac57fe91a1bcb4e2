// The part of lockd/state/state.h that executes requests for locks, and reports their outcomes.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "lockd/state/members_only.h"
#include "lockd/state/rules.h"
#include "lockd/state/state.h"

namespace lockd {
namespace {

using base::lock_flag::adopt_orphan;
using base::lock_flag::no_queue;

// So many deadlocks are remembered for people.
constexpr std::size_t kDeadlocksKept = 16;
constexpr std::size_t kPartiesKept = 64;

dlm::ResourceName resource_of(const std::string& lockspace, const std::string& resource) {
  return {base::bytes_of(lockspace), base::bytes_of(resource)};
}

dlm::LockName lock_of(const Request& request, RequestId lock) {
  return {request.session, lock};
}

Status status_of(dlm::Status status) {
  switch (status) {
    case dlm::Status::would_block:
      return Status::busy;
    case dlm::Status::too_many_locks:
    case dlm::Status::too_many_resources:
      return Status::too_many_locks;
    case dlm::Status::unknown_lock:
      return Status::no_such_lock;
    case dlm::Status::wrong_token:
      return Status::wrong_token;
    case dlm::Status::not_granted:
      return Status::still_waiting;
    case dlm::Status::already_granted:
      return Status::already_granted;
    case dlm::Status::duplicate:
      return Status::already_answered;
    case dlm::Status::deadlock:
      return Status::deadlock;
    case dlm::Status::in_progress:
      return Status::in_progress;
    case dlm::Status::timed_out:
      return Status::timed_out;
    case dlm::Status::withdrawn:
      return Status::cancelled;
    case dlm::Status::bad_flags:
    case dlm::Status::bad_name:
      return Status::invalid;
    case dlm::Status::ok:
      break;
  }
  CHECK(false);
}

Status status_of(const dlm::Effect& change) {
  switch (change.kind) {
    case dlm::Effect::Kind::granted:
      return Status::granted;
    case dlm::Effect::Kind::queued:
      return Status::queued;
    case dlm::Effect::Kind::released:
      return Status::released;
    case dlm::Effect::Kind::cancelled:
    case dlm::Effect::Kind::reverted:
    case dlm::Effect::Kind::refused:
      return status_of(change.status);
    case dlm::Effect::Kind::blocks:
      break;
  }
  CHECK(false);
}

Reply reply_of(RequestId request, const dlm::Effect& change) {
  return {request, status_of(change), change.mode, change.token, change.notes, change.value};
}

// How a wait ended that ended with the lock, or before it.
Reply end_of_wait(const dlm::Effect& change) {
  Reply reply = reply_of(change.request, change);
  if (change.kind == dlm::Effect::Kind::released) reply.status = Status::cancelled;
  return reply;
}

void tell_unsearched(dlm::Table& locks, const SessionTable& sessions, Effects& effects) {
  for (const dlm::Wait& wait : locks.take_unsearched()) {
    if (const Session* session = sessions.find(wait.lock.session)) {
      effects.push_back(Unsearched{session->at, session->id, session->generation, wait});
    }
  }
}

#ifdef RINGLOCK_MUTABLE
void plant_time_out(const State& state, const StateCore::Step& step, const TimeOut& time_out,
                    const Session* session) {
  if (!session || !session->attached()) return;
  const std::optional<dlm::LockView> lock = state.find_lock(time_out.session, time_out.lock);
  const Reply reply{time_out.waiting, Status::timed_out, {}, {}};
  if (lock && lock->waiting && !lock->granted) {
    step.effects.push_back(
        Settled{session->at, session->id, session->generation, time_out.lock, reply});
  }
}
#endif

}  // namespace

void State::on(const Step& step, const Acquire& acquire) {
  if (!admit(step, acquire.request)) return;
  const Session& session = *sessions_.find(acquire.request.session);
  const dlm::LockName lock = lock_of(acquire.request, acquire.request.id);
  const dlm::ResourceName name = resource_of(acquire.lockspace, acquire.resource);
  if (const auto refused = refusal(session, acquire.lockspace)) {
    return answer(step, acquire.request, *refused);
  }
  if (acquire.grown() && acquire.slots == 0 && (acquire.flags & adopt_orphan) != 0)
    return answer(step, acquire.request, Status::invalid);
  if ((acquire.adopts || (acquire.flags & adopt_orphan) != 0) &&
      !admits_holder(*this, session, name.lockspace))
    return answer(step, acquire.request, Status::not_permitted);
  if (acquire.adopts) return Rules(*this).recovery().adopt_retained(step, acquire);
  if (acquire.flags & adopt_orphan) {
    const auto orphan = find_orphan(step.origin.node, session.uid, name, acquire.mode);
    if (!orphan) return answer(step, acquire.request, orphan.error());
    const bool own = sessions_.find(orphan->session)->uid == session.uid;
    const bool allowed =
        own || session.uid == 0 || (acquire.flags & base::lock_flag::any_user) != 0;
    if (!allowed && !MUTANT("adoption_checked_by_daemon_only")) {
      return answer(step, acquire.request, Status::not_permitted);
    }
    locks_.adopt({lock, *orphan, acquire.flags & ~base::lock_flag::any_user}, changes_);
    Rules(*this).retention().note_conversion(session);
    return answer_with_changes(step, acquire.request, 1);
  }
  const Status status = acquire_new(
      session, {lock, name, acquire.mode, acquire.flags, acquire.owner, acquire.patience,
                acquire.slots, acquire.range, acquire.recovery ? base::lock_flag::recovery : 0});
  if (changes_.empty()) return answer(step, acquire.request, status);
  answer_with_changes(step, acquire.request, 1);
}

// Nobody holds the resource from now on, unless that is so already.
bool State::reserve_while_cold(const dlm::ResourceName& name) {
  if (locks_.find(name)) return true;
  const RequestId unique{base::value(locks_.draw_token())};
  dlm::Effects effects;
  locks_.acquire(dlm::Acquire{{kNobody, unique}, name, dlm::Mode::ex, no_queue, {}, 0}, effects);
  return effects.front().kind == dlm::Effect::Kind::granted;
}

std::optional<Status> State::hold_back(const Session& session, const dlm::ResourceName& name,
                                       dlm::LockFlags flags, bool recovers) {
  if (!admits_holder(*this, session, name.lockspace)) return Status::not_permitted;
  if (recovers && Rules(*this).recovery().awaits_machines(name.lockspace)) return Status::busy;
  if (cold_ && !locks_.find(name)) {
    if (flags & no_queue) return Status::busy;
    if (!reserve_while_cold(name)) return Status::too_many_locks;
  }
  if (recovers || failures_.all().empty()) return std::nullopt;
  if (find_retaining(name.lockspace) != nullptr && !lets_fail(session))
    return Status::too_many_locks;
  const std::optional<SessionId> closed_by = cold_failure_of(name.lockspace);
  if (!closed_by) return std::nullopt;
  if (flags & no_queue) return Status::busy;
  return Rules(*this).recovery().put_gate(*closed_by, name) ? std::nullopt
                                                            : std::optional(Status::too_many_locks);
}

Status State::acquire_new(const Session& session, dlm::Acquire acquire) {
  using namespace base::lock_flag;
  if (!lets_lock(session, 1)) return Status::too_many_locks;
  const bool recovers = acquire.retention == recovery;
  if (const auto refused = hold_back(session, acquire.on, acquire.flags, recovers)) return *refused;
  const dlm::Part part{acquire.on, acquire.mode, acquire.range};
  if ((acquire.flags & no_queue) == 0 &&
      Rules(*this).recovery().waits_for_own_failure(session.id, {&part, 1}))
    return Status::deadlock;
  // The waiters may be waiting for this repair [safety rule 128].
  if (recovers && find_retaining(acquire.on.lockspace) != nullptr &&
      !MUTANT("recovery_waits_in_line"))
    acquire.flags = (acquire.flags & ~(head_of_queue | expedite)) | no_order;
  if (cold_failure_of(acquire.on.lockspace)) {
    // Recovery requests pass the gate in the queue, and no others do [safety rule 106].
    if (!MUTANT("retention_gate_overtaken"))
      acquire.flags &= ~(no_order | head_of_queue | expedite);
    if (recovers) acquire.flags |= no_order;
  }
  locks_.acquire(acquire, changes_);
  return status_of(changes_.front());
}

void State::on(const Step& step, const AcquireAll& all) {
  // Each part has a number of its own, and, if this is sent again, a reply of its own.
  const auto part_of = [&](std::size_t i) {
    Request part = all.request;
    part.id = base::part_of(part.id, i);
    return part;
  };
  bool fresh = true;
  for (std::size_t i = 0; i < all.parts.size(); ++i) fresh = admit(step, part_of(i)) && fresh;
  if (!fresh) return;
  const auto refuse = [&](Status status) {
    for (std::size_t i = 0; i < all.parts.size(); ++i) answer(step, part_of(i), status);
  };
  dlm::AcquireAll request{
      lock_of(all.request, all.request.id), {}, all.flags, all.owner, all.patience};
  for (const AcquirePart& part : all.parts) {
    request.parts.push_back({resource_of(part.lockspace, part.resource), part.mode, part.range});
    const auto refused = refusal(*sessions_.find(all.request.session), part.lockspace);
    if (refused) return refuse(*refused);
  }
  if (!lets_lock(*sessions_.find(all.request.session), all.parts.size())) {
    return refuse(Status::too_many_locks);
  }
  for (const dlm::Part& part : request.parts) {
    const auto refused = hold_back(*sessions_.find(all.request.session), part.on, all.flags, false);
    if (refused) return refuse(*refused);
  }
  if ((all.flags & no_queue) == 0 &&
      Rules(*this).recovery().waits_for_own_failure(all.request.session, request.parts))
    return refuse(Status::deadlock);
  locks_.acquire(request, changes_);
  answer_with_changes(step, all.request, all.parts.size());
}

void State::on(const Step& step, const Convert& convert) {
  if (!admit(step, convert.request) && !MUTANT("state_conversion_executed_again")) return;
  locks_.convert({lock_of(convert.request, convert.lock), convert.request.id, convert.mode,
                  convert.flags, convert.value, convert.patience, convert.range},
                 changes_);
  if (const Session* session = sessions_.find(convert.request.session))
    Rules(*this).retention().note_conversion(*session);
  answer_with_changes(step, convert.request, 1);
}

void State::on(const Step& step, const Release& release) {
  if (!admit(step, release.request)) return;
  dlm::Release request{lock_of(release.request, release.lock), release.token, release.flags,
                       release.value};
  if ((release.flags & base::lock_flag::keep) != 0) {
    request.flags &= ~(base::lock_flag::keep | base::lock_flag::busy);
    const auto held = membership_.wanted != nullptr ? locks_.find(request.lock) : std::nullopt;
    const bool will_be_restricted = held && is_for_members_only(*this, held->on.lockspace);
    if ((!is_in_retaining_lockspace(request.lock) && !will_be_restricted) ||
        MUTANT("retention_lock_cached"))
      request.keeper = ensure_house(step.origin);
    request.busy = (release.flags & base::lock_flag::busy) != 0;
  }
  const Session& session = *sessions_.find(release.request.session);
  const base::LockFlags about_failure =
      release.flags & (base::lock_flag::lost | base::lock_flag::of_whole_failures);
  request.flags &= ~about_failure;
  const auto lock = !retaining().empty() ? locks_.find(request.lock) : std::nullopt;
  const base::RetainingLockspace* mark = lock ? find_retaining(lock->on.lockspace) : nullptr;
  locks_.release(
      request, changes_,
      Rules(*this).retention().retainer_at_release(session, request, about_failure, step.effects));
  if (mark != nullptr)
    Rules(*this).recovery().follow_release(session.id, mark->name, about_failure, step.effects);
  // What it still waited for ends with it.
  const dlm::Effect outcome = changes_.front();
  answer_with_changes(step, release.request, 1);
  if (outcome.request != RequestId{} && outcome.status == dlm::Status::ok) {
    settle_one(session, outcome, step.effects);
  }
}

void State::on(const Step& step, const Cancel& cancel) {
  if (!admit(step, cancel.request)) return;
  locks_.cancel(lock_of(cancel.request, cancel.lock), dlm::Status::withdrawn, changes_);
  // The answer to the cancel is that of what waited, too; other parts of it have their own.
  const auto own = std::find_if(changes_.begin(), changes_.end(), [&](const dlm::Effect& change) {
    return change.lock.acquired_by == cancel.lock && (change.kind == dlm::Effect::Kind::cancelled ||
                                                      change.kind == dlm::Effect::Kind::reverted);
  });
  if (own != changes_.end()) {
    std::iter_swap(changes_.begin(), own);
    store_result(*sessions_.find(cancel.request.session), cancel.lock,
                 end_of_wait(changes_.front()));
  } else if (changes_.front().status == dlm::Status::already_granted) {
    const std::optional<dlm::LockView> held = find_lock(cancel.request.session, cancel.lock);
    changes_.front().mode = held->mode;
    changes_.front().token = held->token;
  }
  answer_with_changes(step, cancel.request, 1);
}

void State::on(const Step& step, const TimeOut& time_out) {
  const Session* session = sessions_.living(time_out.session, time_out.generation);
  MUTATE("state_time_out_told_only", return plant_time_out(*this, step, time_out, session));
  if (!session || !session->attached() || session->at != step.origin) return;
  locks_.cancel({time_out.session, time_out.lock}, dlm::Status::timed_out, changes_,
                time_out.waiting);
  settle(0, step.effects);
}

void State::on(const Step& step, const EndDeadlock& end) {
  const Session* session = sessions_.living(end.session, end.generation);
  if (!session || !session->attached() || session->at != step.origin) return;
  locks_.end_deadlock({{end.session, end.lock}, end.waiting}, end.ring, changes_);
  settle(0, step.effects);
}

void State::answer(const Step& step, const Request& request, const Reply& reply) {
  sessions_.remember(request.session, reply);
  step.effects.push_back(Replied{step.origin, request.session, request.generation, reply});
}

void State::answer(const Step& step, const Request& request, Status status) {
  answer(step, request, Reply{request.id, status, {}, {}});
}

void State::answer_with_changes(const Step& step, const Request& request, std::size_t outcomes) {
  tell_deadlocks(step.effects);
  for (std::size_t i = 0; i < outcomes && i < changes_.size(); ++i) {
    answer(step, request, reply_of(base::part_of(request.id, i), changes_[i]));
  }
  settle(outcomes, step.effects);
}

void State::revise_reply(const Session& session, const Reply& reply) {
  if (session.reply(reply.request)) sessions_.remember(session.id, reply);
}

void State::store_result(const Session& session, RequestId lock, const Reply& result) {
  revise_reply(session, result);
  // The usual result costs nothing, because the lock itself shows all of it.
  const bool plain_grant = result.status == Status::granted && result.request == lock &&
                           result.notes == 0 && !result.value;
  if (plain_grant || MUTANT("result_not_stored")) return;
  results_.add(session, result);
}

void State::settle(std::size_t first, Effects& effects) {
  tell_deadlocks(effects);
  tell_unsearched(locks_, sessions_, effects);
  for (std::size_t i = first; i < changes_.size(); ++i) {
    const dlm::Effect change = changes_[i];
    const Session* session = sessions_.find(change.lock.session);
    if (!session || session->kind() == SessionKind::failure) continue;
    const bool converted =
        change.kind == dlm::Effect::Kind::granted && change.request != change.lock.acquired_by;
    if (converted) Rules(*this).retention().note_conversion(*session);
    if (session->unattached()) {
      Rules(*this).http().record_change(*session, change, effects);
    } else if (!session->ended()) {
      settle_one(*session, change, effects);
    } else if (change.kind == dlm::Effect::Kind::granted && !MUTANT("state_purge_forgets_waiter")) {
      // The program of an evicted session may still rely on a lock that it was converting.
      if (converted && session->orphaned() && !MUTANT("evicted_conversion_frees_lock")) continue;
      // A persistent lock must last until PURGE makes it an orphan.
      if (converted && session->leaves_orphans()) continue;
      if (converted && is_in_retaining_lockspace(change.lock)) continue;
      locks_.release({change.lock, change.token, 0, std::nullopt}, changes_);
      // A snapshot has neither of these, so they must not be left for the next command.
      tell_deadlocks(effects);
      tell_unsearched(locks_, sessions_, effects);
    }
  }
}

void State::settle_one(const Session& session, const dlm::Effect& change, Effects& effects) {
  switch (change.kind) {
    case dlm::Effect::Kind::granted:
    case dlm::Effect::Kind::cancelled:
    case dlm::Effect::Kind::reverted:
    case dlm::Effect::Kind::released: {
      const Reply reply = end_of_wait(change);
      store_result(session, change.lock.acquired_by, reply);
      effects.push_back(
          Settled{session.at, session.id, session.generation, change.lock.acquired_by, reply});
      return;
    }
    case dlm::Effect::Kind::blocks:
      effects.push_back(Blocked{session.at, session.id, session.generation, change.lock.acquired_by,
                                change.token, change.mode, change.range});
      return;
    case dlm::Effect::Kind::queued:
    case dlm::Effect::Kind::refused:
      return;  // Told to who asked, and to nobody else.
  }
}

void State::tell_deadlocks(Effects& effects) {
  for (dlm::Deadlock& deadlock : locks_.take_deadlocks()) {
    if (const Session* session = sessions_.find(deadlock.victim.session)) {
      effects.push_back(Deadlocked{session->at, session->id, session->generation, deadlock});
    }
    results_.add(deadlock);
    if (deadlocks_.size() == kDeadlocksKept) deadlocks_.pop_front();
    SeenDeadlock seen;
    for (const dlm::DeadlockStep& step : deadlock.steps) {
      if (seen.parties.size() >= kPartiesKept) break;
      const Session* session = sessions_.find(step.waits.session);
      if (session == nullptr || seen.parties.count(session->id) != 0) continue;
      Session& party = seen.parties[session->id] = *session;
      party.replies.clear();
    }
    seen.deadlock = std::move(deadlock);
    deadlocks_.push_back(std::move(seen));
  }
}

std::optional<Status> State::refusal(const Session& session, const std::string& lockspace) const {
  const Lockspace* joined = lockspaces_.find(lockspace);
  if (!joined || joined->lets(session.uid, session.is_in(joined->gid))) return std::nullopt;
  return Status::not_permitted;
}

base::Result<dlm::LockName, Status> State::find_orphan(base::NodeId node, std::uint32_t uid,
                                                       const dlm::ResourceName& name,
                                                       dlm::Mode mode) const {
  const auto found = locks_.find_orphan(name, mode, [&](SessionId id) {
    const Session* session = sessions_.find(id);
    return session && session->bequeathed() &&
           (is_on_machine_of(*session, node, uid) || MUTANT("state_adopts_from_any_node"));
  });
  if (found.lock) return *found.lock;
  return base::error(found.other_mode ? Status::busy : Status::not_found);
}

}  // namespace lockd
