// The third part of lockd/state/state.h: who is in which lockspace, and what ended processes left
// behind.
#include <algorithm>
#include <iterator>
#include <set>

#include "base/mutant.h"
#include "lockd/state/rules.h"
#include "lockd/state/state.h"

namespace lockd {
namespace {

constexpr std::uint16_t kUsualPermissions = 0600;

bool may_speak_for(const Session& session, std::uint32_t uid) {
  return session.uid == uid || session.uid == 0;
}

}  // namespace

void State::on(const Step& step, const DropOrphans& drop) {
  if (!admit(step, drop.request)) return;
  const Session& by = *sessions_.find(drop.request.session);
  const bool in_one = has(feature::shares) && !drop.lockspace.empty();
  std::vector<SessionId> dropped;
  bool permitted = true;
  std::vector<SessionId> closed(sessions_.bequeathed().begin(), sessions_.bequeathed().end());
  std::ranges::copy_if(sessions_.orphans(), std::back_inserter(closed),
                       [&](SessionId id) { return sessions_.find(id)->awaits_node(); });
  for (const SessionId id : closed) {
    ++work_.others;
    const Session& session = *sessions_.find(id);
    const bool named = drop.node == by.at.node ? is_on_machine_of(session, drop.node, by.uid)
                                               : session.at.node == drop.node;
    if (!named) continue;
    if (drop.pid != 0 && session.pid != drop.pid) continue;
    // These locks are about to be retained, unless their node returns [safety rule 101].
    const auto is_retained = [&](const base::RetainingLockspace& mark) {
      return (!in_one || mark.name == drop.lockspace) &&
             locks_.holds_in(id, base::bytes_of(mark.name));
    };
    if (session.awaits_node() && std::ranges::any_of(retaining(), is_retained) &&
        !MUTANT("retention_purge_takes_absent_orphans"))
      continue;
    if (may_speak_for(by, session.uid)) {
      dropped.push_back(id);
    } else {
      permitted = false;
    }
  }
  for (const SessionId id : dropped) {
    if (MUTANT("state_orphans_not_dropped")) continue;
    if (in_one && !MUTANT("state_orphans_dropped_everywhere")) {
      drops_.emplace(id, drop.lockspace);
    } else {
      drop_all(*sessions_.find(id), step.effects);
    }
  }
  answer(step, drop.request, permitted ? Status::done : Status::not_permitted);
  on(step, Purge{});
}

// One that is left nothing has ended for good. The number of changes, at least 1.
std::size_t State::drop_some(std::size_t budget, Effects& effects) {
  const auto [id, lockspace] = *drops_.begin();
  const std::size_t before = changes_.size();
  const Session* session = sessions_.find(id);
  const bool there = session && (session->bequeathed() || session->awaits_node());
  const bool all =
      !there || locks_.release_orphans(id, base::bytes_of(lockspace), budget, changes_);
  const std::size_t used = changes_.size() - before;
  settle(before, effects);
  if (all) drops_.erase({id, lockspace});
  if (all && there && locks_.count_of(id) == 0) drop_all(*session, effects);
  return std::max<std::size_t>(used, 1);
}

void State::on(const Step& step, const JoinLockspace& wanted) {
  if (!admit(step, wanted.request)) return;
  const SessionId id = wanted.request.session;
  const std::uint64_t before = generation_of(wanted.lockspace);
  const Status status = join(step, *sessions_.find(id), wanted);
  answer(step, wanted.request, status);
  if (status != Status::done) return;
  if (generation_of(wanted.lockspace) != before) {
    Rules(*this).barriers().change_members(wanted.lockspace, {}, step.effects);
    return tell_lockspace(wanted.lockspace, step.effects);
  }
  Rules(*this).barriers().add_member(wanted.lockspace, id, step.effects);
  step.effects.push_back(
      LockspaceChanged{step.origin, id, wanted.request.generation, wanted.lockspace});
}

Status State::join(const Step& step, const Session& session, const JoinLockspace& wanted) {
  // Members are nodes, so a machine behind an agent would share its slot and its journal.
  if (!session.agent().empty() && find_retaining(base::bytes_of(wanted.lockspace)) != nullptr)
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

void State::on(const Step& step, const LeaveLockspace& wanted) {
  if (!admit(step, wanted.request)) return;
  const std::uint64_t before = generation_of(wanted.lockspace);
  const Status status = leave(step, *sessions_.find(wanted.request.session), wanted);
  answer(step, wanted.request, status);
  if (status != Status::done) return;
  Rules(*this).barriers().change_members(wanted.lockspace, {}, step.effects);
  if (generation_of(wanted.lockspace) != before) tell_lockspace(wanted.lockspace, step.effects);
  on(step, Purge{});
}

Status State::leave(const Step& step, const Session& session, const LeaveLockspace& wanted) {
  const Lockspace* lockspace = lockspaces_.find(wanted.lockspace);
  const LockspaceMember* member = lockspace ? lockspace->member(step.origin.node) : nullptr;
  if (!member) return Status::not_found;
  if (!lockspace->lets(session.uid, session.is_in(lockspace->gid))) return Status::not_permitted;
  if (member->uses == 1) {
    work_.others += lockspace->users.size();
    std::vector<SessionId> here;
    for (const SessionId id : lockspace->users) {
      const Session& user = *sessions_.find(id);
      const bool expires = has(feature::eviction) && user.ended() && user.orphaned();
      if (user.at.node != step.origin.node || user.dead() || expires) continue;
      if (id != session.id) here.push_back(id);
    }
    const bool locked = std::any_of(here.begin(), here.end(),
                                    [&](SessionId id) { return locks_.count_of(id) > 0; });
    const bool busy = locked || locks_.count_of(session.id) > 0;
    if (!wanted.force && busy && !MUTANT("lockspace_left_while_locked")) return Status::busy;
    // The others are not asked; what this session itself holds is for it to release.
    for (const SessionId id : here) {
      const Session& user = *sessions_.find(id);
      if (user.bequeathed()) {
        Rules(*this).retention().note_loss(user, {base::FailureCause::evicted});
        end_session(user, SessionEnded::Reason::closed, dlm::Ending::purged, step.effects);
      } else if (wanted.force && !MUTANT("lockspace_force_ends_nobody")) {
        evict(step, user);
      }
    }
  }
  lockspaces_.leave(wanted.lockspace, step.origin.node);
  return Status::done;
}

void State::on(const Step& step, const SetPermissions& change) {
  if (!has(feature::lockspace_permissions) || !admit(step, change.request)) return;
  if (change.permissions > SetPermissions::kPermissionsMax)
    return answer(step, change.request, Status::invalid);
  const Lockspace* lockspace = lockspaces_.find(change.lockspace);
  if (!lockspace) return answer(step, change.request, Status::not_found);
  if (!may_speak_for(*sessions_.find(change.request.session), lockspace->uid))
    return answer(step, change.request, Status::not_permitted);
  lockspaces_.set_permissions(change.lockspace, change.permissions);
  answer(step, change.request, Status::done);
}

// 0 if nobody has joined it.
std::uint64_t State::generation_of(const std::string& name) const {
  const Lockspace* lockspace = lockspaces_.find(name);
  return lockspace ? lockspace->generation : 0;
}

// Whoever is not attached is told when it has resumed.
void State::tell_lockspace(const std::string& name, Effects& effects) {
  const Lockspace* lockspace = lockspaces_.find(name);
  if (!lockspace) return;
  work_.others += lockspace->users.size();
  for (const SessionId id : lockspace->users) {
    const Session& session = *sessions_.find(id);
    if (session.attached()) {
      effects.push_back(LockspaceChanged{session.at, id, session.generation, name});
    }
  }
}

void State::tell_members(const std::string& name, Effects& effects) {
  tell_lockspace(name, effects);
  Rules(*this).barriers().change_members(name, {}, effects);
}

void State::depart_from_lockspaces(const std::vector<Processor>& failed, Effects& effects) {
  std::set<std::string> changed;
  for (const Processor& processor : failed) {
    const auto names = lockspaces_.depart(processor);
    changed.insert(names.begin(), names.end());
    keep_earlier_lives(processor);
  }
  for (const std::string& name : changed) {
    tell_lockspace(name, effects);
    Rules(*this).barriers().change_members(name, failed, effects);
  }
  settle_lockspaces(effects);
}

// From kFormatOfShares on. What sessions of earlier lives of the node have left in its lockspaces
// is this one's, unless another one that is gone is waited for because of them.
void State::keep_earlier_lives(const Processor& gone) {
  const std::vector<std::string> names = lockspaces_.gone_from(gone);
  if (names.empty() || !has(feature::shares) || MUTANT("lockspace_earlier_lives_forgotten")) return;
  for (const std::set<SessionId>* left : {&sessions_.orphans(), &sessions_.dead()}) {
    for (const SessionId id : *left) {
      ++work_.others;
      const Session& session = *sessions_.find(id);
      const Processor& at = session.at;
      if (at.node != gone.node || at == gone || !session.has_daemon()) continue;
      std::set<std::string> locked;
      for (const std::string& name : names) {
        if (locks_.holds_in(id, base::bytes_of(name))) locked.insert(name);
      }
      std::vector<Processor> others = lockspaces_.kept_by(id);
      others.push_back(at);
      for (const Processor& other : others) {
        for (const std::string& name : lockspaces_.gone_from(other)) locked.erase(name);
      }
      if (!locked.empty()) lockspaces_.keep(gone, id);
    }
  }
}

// From kFormatOfShares on. A session that is resumed on its node shows that this was not down: only
// its daemon was, or its network. So the node is a member again, and what its other sessions have
// left is like that of processes that end on a member. Who comes back elsewhere, or finds that the
// node has joined anew, keeps the one that is gone.
void State::return_to_lockspaces(SessionId id, const Processor& before, Effects& effects) {
  if (!has(feature::shares)) return;
  std::vector<Processor> lives = lockspaces_.kept_by(id);
  lives.insert(lives.begin(), before);
  const Processor now = sessions_.find(id)->at;
  for (const Processor& life : lives) {
    for (const std::string& name : lockspaces_.gone_from(life)) {
      const bool locks = locks_.holds_in(id, base::bytes_of(name));
      if (!locks && lockspaces_.find(name)->users.count(id) == 0) continue;
      const bool at_home = now.node == life.node || MUTANT("lockspace_return_from_anywhere");
      const std::optional<Processor> home = at_home ? now : boots_.successor_of(life);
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
std::optional<RingId> State::ring_of_later_orphans() const {
  if (!has(feature::node_returns) || MUTANT("later_orphans_delay_recovery")) return std::nullopt;
  return ring_;
}

// A member that failed is recovered when its locks are freed: those that its sessions have left,
// and those of its keepers. Before kFormatOfShares it has none, and who was resumed is in nobody's
// way.
bool State::is_waited_for(const Processor& gone) {
  if (MUTANT("lockspace_recovered_too_early")) return false;
  if (sessions_.left_any(gone, ring_of_later_orphans())) return true;
  while (const std::optional<SessionId> keeper = lockspaces_.keeper_of(gone)) {
    const Session* session = sessions_.find(*keeper);
    if (session && !session->bequeathed() && locks_.count_of(*keeper) > 0) return true;
    lockspaces_.let_go(gone, *keeper);
  }
  return false;
}

// A session with a long lease delays only the lockspaces that it uses. Otherwise one backup job
// would delay the recovery of every journal of its node.
bool State::has_long_lease_in(const Processor& gone, const std::string& name) const {
  if (MUTANT("lockspace_ignores_long_leases")) return false;
  const Lockspace& lockspace = *lockspaces_.find(name);
  return std::ranges::any_of(sessions_.left_with_chosen_lease(gone), [&](SessionId id) {
    ++work_.others;
    const RingId* ring = sessions_.find(id)->ring_of_orphan();
    if (ring != nullptr && *ring == ring_of_later_orphans()) return false;
    return lockspace.users.contains(id) || locks_.holds_in(id, base::bytes_of(name)) ||
           MUTANT("long_lease_delays_every_lockspace");
  });
}

void State::settle_lockspaces(Effects& effects) {
  for (const Processor& processor : lockspaces_.gone()) {
    if (is_waited_for(processor)) continue;
    std::vector<std::string> names = lockspaces_.gone_from(processor);
    std::erase_if(names,
                  [&](const std::string& name) { return has_long_lease_in(processor, name); });
    rejoin_lockspaces(processor, names, effects);
    for (const std::string& name : lockspaces_.settle(processor, names)) {
      tell_lockspace(name, effects);
      // The last one takes the lockspace with it, and whoever still used it is in none.
      if (!lockspaces_.find(name)) Rules(*this).barriers().change_members(name, {}, effects);
    }
  }
}

}  // namespace lockd
