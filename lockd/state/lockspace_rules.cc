#include "lockd/state/lockspace_rules.h"

#include <algorithm>
#include <set>

#include "base/mutant.h"

namespace lockd {
namespace {

constexpr std::uint16_t kUsualPermissions = 0600;

}  // namespace

void LockspaceRules::on(const Step& step, const JoinLockspace& wanted) {
  if (!core_.admit(step, wanted.request)) return;
  const SessionId id = wanted.request.session;
  const std::uint64_t before = generation_of(wanted.lockspace);
  const Status status = join(step, *state_.find(id), wanted);
  core_.answer(step, wanted.request, status);
  if (status != Status::done) return;
  if (generation_of(wanted.lockspace) != before) {
    barrier_rules_.change_members(wanted.lockspace, {}, step.effects);
    return tell_lockspace(wanted.lockspace, step.effects);
  }
  barrier_rules_.add_member(wanted.lockspace, id, step.effects);
  step.effects.push_back(
      LockspaceChanged{step.origin, id, wanted.request.generation, wanted.lockspace});
}

Status LockspaceRules::join(const Step& step, const Session& session, const JoinLockspace& wanted) {
  // Members are nodes, so a machine behind an agent would share its slot and its journal.
  if (!session.agent().empty() &&
      state_.find_retaining(base::bytes_of(wanted.lockspace)) != nullptr)
    return Status::not_permitted;
  const Lockspace* lockspace = lockspaces_.find(wanted.lockspace);
  const LockspaceMember* member = lockspace ? lockspace->member(step.origin.node) : nullptr;
  const bool joined = member || (lockspace && is_returning(*lockspace, step.origin));
  if (wanted.kind == JoinLockspace::Kind::open && !joined) return Status::not_found;
  if (wanted.kind == JoinLockspace::Kind::create_new && member) return Status::exists;
  if (lockspace && !lockspace->lets(session.uid, session.is_in(lockspace->gid)))
    return Status::not_permitted;
  const bool user = lockspace && lockspace->users.count(session.id) != 0;
  if (!user && lockspaces_.full(session.id)) return Status::too_many_locks;
  if (!lockspace && lockspaces_.full()) return Status::too_many_locks;
  if (wanted.kind != JoinLockspace::Kind::open) {
    const std::uint16_t permissions =
        wanted.permissions == 0 ? kUsualPermissions : wanted.permissions;
    lockspaces_.join(wanted.lockspace, step.origin, session.uid, session.gid, permissions);
  }
  lockspaces_.add_user(wanted.lockspace, session.id);
  return Status::done;
}

void LockspaceRules::on(const Step& step, const LeaveLockspace& wanted) {
  if (!core_.admit(step, wanted.request)) return;
  const std::uint64_t before = generation_of(wanted.lockspace);
  const Status status = leave(step, *state_.find(wanted.request.session), wanted);
  core_.answer(step, wanted.request, status);
  if (status != Status::done) return;
  barrier_rules_.change_members(wanted.lockspace, {}, step.effects);
  if (generation_of(wanted.lockspace) != before) tell_lockspace(wanted.lockspace, step.effects);
  core_.on(step, Purge{});
}

Status LockspaceRules::leave(const Step& step, const Session& session,
                             const LeaveLockspace& wanted) {
  const Lockspace* lockspace = lockspaces_.find(wanted.lockspace);
  const LockspaceMember* member = lockspace ? lockspace->member(step.origin.node) : nullptr;
  if (!member) return Status::not_found;
  if (!lockspace->lets(session.uid, session.is_in(lockspace->gid))) return Status::not_permitted;
  if (member->uses == 1) {
    work_.others += lockspace->users.size();
    std::vector<SessionId> here;
    for (const SessionId id : lockspace->users) {
      const Session& user = *state_.find(id);
      const bool expires = user.ended() && user.orphaned();
      if (user.at.node != step.origin.node || user.dead() || expires) continue;
      if (id != session.id) here.push_back(id);
    }
    const bool locked = std::any_of(here.begin(), here.end(),
                                    [&](SessionId id) { return state_.locks().count_of(id) > 0; });
    const bool busy = locked || state_.locks().count_of(session.id) > 0;
    if (!wanted.force && busy && !MUTANT("lockspace_left_while_locked")) return Status::busy;
    // The others are not asked; what this session itself holds is for it to release.
    for (const SessionId id : here) {
      const Session& user = *state_.find(id);
      if (user.bequeathed()) {
        retention_rules_.note_loss(user, {base::FailureCause::evicted});
        core_.end_session(user, SessionEnded::Reason::closed, dlm::Ending::purged, step.effects);
      } else if (wanted.force && !MUTANT("lockspace_force_ends_nobody")) {
        core_.evict(step, user);
      }
    }
  }
  lockspaces_.leave(wanted.lockspace, step.origin.node);
  return Status::done;
}

void LockspaceRules::on(const Step& step, const SetPermissions& change) {
  if (!core_.admit(step, change.request)) return;
  if (change.permissions > SetPermissions::kPermissionsMax)
    return core_.answer(step, change.request, Status::invalid);
  const Lockspace* lockspace = lockspaces_.find(change.lockspace);
  if (!lockspace) return core_.answer(step, change.request, Status::not_found);
  if (!state_.find(change.request.session)->may_speak_for(lockspace->uid))
    return core_.answer(step, change.request, Status::not_permitted);
  lockspaces_.set_permissions(change.lockspace, change.permissions);
  core_.answer(step, change.request, Status::done);
}

// 0 if nobody has joined it.
std::uint64_t LockspaceRules::generation_of(const std::string& name) const {
  const Lockspace* lockspace = lockspaces_.find(name);
  return lockspace ? lockspace->generation : 0;
}

// Whoever is not attached is told when it has resumed.
void LockspaceRules::tell_lockspace(const std::string& name, Effects& effects) {
  const Lockspace* lockspace = lockspaces_.find(name);
  if (!lockspace) return;
  for (const SessionId id : lockspace->users) tell_user(id, name, effects);
}

void LockspaceRules::tell_user(SessionId id, const std::string& name, Effects& effects) {
  ++work_.others;
  const Session& session = *state_.find(id);
  if (session.attached())
    effects.push_back(LockspaceChanged{session.at, id, session.generation, name});
}

void LockspaceRules::tell_members(const std::string& name, Effects& effects) {
  tell_lockspace(name, effects);
  barrier_rules_.change_members(name, {}, effects);
}

base::Steps LockspaceRules::depart(const std::vector<Processor>& failed, Effects& effects) {
  std::set<std::string> changed;
  for (const Processor& processor : failed) {
    const auto names = lockspaces_.depart(processor);
    changed.insert(names.begin(), names.end());
    co_yield base::elements_of(keep_earlier_lives(processor));
  }
  for (const std::string& name : changed) {
    for (const SessionId id : lockspaces_.find(name)->users) {
      tell_user(id, name, effects);
      co_yield 1;
    }
    barrier_rules_.change_members(name, failed, effects);
    co_yield 1;
  }
  for (const SessionId id : state_.session_table().dead()) {
    note_dead(*state_.find(id));
    co_yield 1;
  }
  recover_members(effects);
}

// Freeing a million locks takes seconds. So a dead session delays the recovery of its node only if
// it has locks in a lockspace that the node had joined [safety rule 59].
void LockspaceRules::note_dead(const Session& session) {
  if (session.lease_state.chosen) return;
  const auto has_locks = [&](const std::string& name) {
    ++work_.others;
    return state_.locks().holds_in(session.id, base::bytes_of(name));
  };
  if (std::ranges::any_of(lockspaces_.gone_from(session.at), has_locks) &&
      !MUTANT("dead_session_keeps_no_slot"))
    lockspaces_.keep(session.at, session.id);
}

// What sessions of earlier lives of the node have left in its lockspaces
// is this one's, unless another one that is gone is waited for because of them.
base::Steps LockspaceRules::keep_earlier_lives(const Processor& gone) {
  const std::vector<std::string> names = lockspaces_.gone_from(gone);
  if (names.empty() || MUTANT("lockspace_earlier_lives_forgotten")) co_return;
  for (const SessionId id : state_.session_table().served_at(gone.node)) {
    ++work_.others;
    co_yield 1;
    const Session& session = *state_.find(id);
    if (session.at == gone || !session.has_lost_client()) continue;
    std::set<std::string> locked;
    for (const std::string& name : names) {
      if (state_.locks().holds_in(id, base::bytes_of(name))) locked.insert(name);
    }
    std::vector<Processor> others = lockspaces_.kept_by(id);
    others.push_back(session.at);
    // A session that has moved here may have taken locks since, which the other node never had.
    if (!MUTANT("moved_session_keeps_no_slot"))
      std::erase_if(others, [&](const Processor& other) { return other.node != gone.node; });
    for (const Processor& other : others) {
      for (const std::string& name : lockspaces_.gone_from(other)) locked.erase(name);
    }
    if (!locked.empty()) lockspaces_.keep(gone, id);
  }
}

// A session that is resumed on its node shows that this was not down: only
// its daemon was, or its network. So the node is a member again, and what its other sessions have
// left is like that of processes that end on a member. Who comes back elsewhere, or finds that the
// node has joined anew, keeps the one that is gone.
void LockspaceRules::note_resume(SessionId id, const Processor& before, Effects& effects) {
  std::vector<Processor> lives = lockspaces_.kept_by(id);
  lives.insert(lives.begin(), before);
  const Processor now = state_.find(id)->at;
  for (const Processor& life : lives) {
    for (const std::string& name : lockspaces_.gone_from(life)) {
      const bool locks = state_.locks().holds_in(id, base::bytes_of(name));
      if (!locks && lockspaces_.find(name)->users.count(id) == 0) continue;
      const bool at_home = now.node == life.node || MUTANT("lockspace_return_from_anywhere");
      const std::optional<Processor> home = at_home ? now : state_.boots().successor_of(life);
      if (home && !MUTANT("lockspace_return_forgotten") &&
          lockspaces_.bring_back(name, life, *home)) {
        tell_members(name, effects);
      } else if (locks && !MUTANT("lockspace_keepers_forgotten")) {
        lockspaces_.keep(life, id);
      }
    }
  }
}

// An orphan of the current ring was attached after every departure. If it has locks of a failed
// member, it became a keeper when it resumed. Otherwise it must not delay the recovery, because a
// daemon that has returned can produce such orphans without end [safety rule 85].
std::optional<RingId> LockspaceRules::ring_of_later_orphans() const {
  if (MUTANT("later_orphans_delay_recovery")) return std::nullopt;
  return ring_;
}

// A member that failed is recovered when its locks are freed: those that its sessions have left,
// and those of its keepers.
bool LockspaceRules::is_waited_for(const Processor& gone) {
  if (MUTANT("lockspace_recovered_too_early")) return false;
  if (MUTANT("recovery_waits_for_any_purge") && !state_.session_table().dead().empty()) return true;
  if (state_.session_table().has_orphans_of(gone, ring_of_later_orphans())) return true;
  while (const std::optional<SessionId> keeper = lockspaces_.keeper_of(gone)) {
    const Session* session = state_.find(*keeper);
    if (session && !session->bequeathed() && state_.locks().count_of(*keeper) > 0) return true;
    lockspaces_.let_go(gone, *keeper);
  }
  return false;
}

// A session with a long lease delays only the lockspaces that it uses. Otherwise one backup job
// would delay the recovery of every journal of its node.
bool LockspaceRules::has_long_lease_in(const Processor& gone, const std::string& name) const {
  if (MUTANT("lockspace_ignores_long_leases")) return false;
  const Lockspace& lockspace = *lockspaces_.find(name);
  return std::ranges::any_of(
      state_.session_table().left_with_chosen_lease(gone), [&](SessionId id) {
        ++work_.others;
        const RingId* ring = state_.find(id)->ring_of_orphan();
        if (ring != nullptr && *ring == ring_of_later_orphans()) return false;
        return lockspace.users.contains(id) || state_.locks().holds_in(id, base::bytes_of(name)) ||
               MUTANT("long_lease_delays_every_lockspace");
      });
}

void LockspaceRules::recover_members(Effects& effects) {
  for (const Processor& processor : lockspaces_.gone()) {
    if (is_waited_for(processor)) continue;
    std::vector<std::string> names = lockspaces_.gone_from(processor);
    std::erase_if(names,
                  [&](const std::string& name) { return has_long_lease_in(processor, name); });
    rejoin_lockspaces(processor, names, effects);
    for (const std::string& name : lockspaces_.settle(processor, names)) {
      tell_lockspace(name, effects);
      // The last one takes the lockspace with it, and whoever still used it is in none.
      if (!lockspaces_.find(name)) barrier_rules_.change_members(name, {}, effects);
    }
  }
}

// ---- Nodes that return [safety rule 85] ----

void LockspaceRules::rejoin_lockspaces(const Processor& gone, const std::vector<std::string>& names,
                                       Effects& effects) {
  const std::optional<Processor> successor = state_.boots().successor_of(gone);
  if (!successor || MUTANT("lockspaces_lost_in_restart")) return;
  for (const std::string& name : names) {
    const Lockspace& lockspace = *lockspaces_.find(name);
    const std::uint32_t joins = lockspace.joins_of_gone(gone);
    if (joins == 0) continue;
    const bool is_new = lockspace.member(gone.node) == nullptr;
    lockspaces_.add_joins(name, *successor, joins);
    if (is_new) tell_members(name, effects);
  }
}

bool LockspaceRules::is_returning(const Lockspace& lockspace, const Processor& daemon) const {
  return std::ranges::any_of(lockspace.gone, [&](const LockspaceMember& member) {
    return member.uses > 0 && state_.boots().successor_of(member.processor) == daemon;
  });
}

}  // namespace lockd
