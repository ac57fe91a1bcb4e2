// Who is in which lockspace, as the order has it and as its users are told: SPACE.
#include "tests/sim/lock_checker_impl.h"

namespace sim {
namespace {

// Empty if there is none.
LockspaceSeen seen_in(const Applied& applied, const std::string& lockspace) {
  for (const LockspaceSeen& seen : applied.lockspaces) {
    if (seen.name == lockspace) return seen;
  }
  return {};
}

bool has_node(const std::vector<std::pair<base::NodeId, std::uint32_t>>& members,
              base::NodeId node) {
  return std::any_of(members.begin(), members.end(),
                     [&](const auto& member) { return member.first == node; });
}

}  // namespace

void LockChecker::Impl::lockspaces(const Applied& applied) {
  note_holders(applied);
  find_failed(applied);
  for (const LockspaceSeen& seen : applied.lockspaces) {
    const auto wrong = [&](const std::string& what) {
      report("SPACE", text(applied.at) + "lockspace " + seen.name + " in generation " +
                          std::to_string(seen.generation) + " by " + text(applied.place) + " " +
                          what);
    };
    std::set<std::uint32_t> slots;
    for (const auto& [node, slot] : seen.members) {
      if (slot == 0 || !slots.insert(slot).second) wrong("has a slot twice");
    }
    const auto last = lockspaces_.find(seen.name);
    if (last != lockspaces_.end() && last->second == seen) continue;
    if (last != lockspaces_.end() && last->second.members != seen.members) {
      const bool began_anew = seen.generation == 1 && seen.members.size() == 1;
      if (seen.generation <= last->second.generation && !began_anew) {
        wrong("has other members than before, but no higher generation");
      }
      for (const auto& [node, slot] : seen.members) {
        for (const auto& [other, before] : last->second.members) {
          const bool kept = seen.generation == last->second.generation + 1;
          if (kept && node == other && slot != before) wrong("changes the slot of a member");
        }
      }
    }
    lockspaces_.insert_or_assign(seen.name, seen);
    lockspaces_seen_.insert(seen);
  }
  lockspaces_in_ = applied.place.epoch;
  lockspaces_before_ = applied.lockspaces;
  check_failed(applied);
}

void LockChecker::Impl::note_holders(const Applied& applied) {
  for (const auto& [session, daemon] : applied.attached) {
    sessions_[session].served.emplace_back(applied.place, daemon);
  }
  for (const auto& [name, lockspace] : applied.granted_in) {
    Lock& lock = locks_[name];
    if (!lock.lockspace.empty()) continue;
    lock.lockspace = lockspace;
    lock.held_from = applied.place;
  }
}

// Nobody leaves by the first command of an epoch.
void LockChecker::Impl::find_failed(const Applied& applied) {
  if (applied.place.epoch == lockspaces_in_) return;
  for (const LockspaceSeen& last : lockspaces_before_) {
    const LockspaceSeen now = seen_in(applied, last.name);
    for (const auto& [node, slot] : last.members) {
      if (has_node(now.members, node)) continue;
      Failure failure{applied.place, std::nullopt};
      if (presence_.contains(node)) failure.boot = presence_.at(node).boot;
      for (const Processor& daemon : epochs_.at(lockspaces_in_).activation.members) {
        if (daemon.node == node) failure.daemon = daemon;
      }
      for (const auto& [other, earlier] : failed_members_) {
        if (other.lockspace == last.name && other.node == node)
          failure.earlier = std::max(failure.earlier, earlier.since);
      }
      failed_members_.try_emplace(FailedMember{last.name, node, slot}, failure);
    }
  }
}

void LockChecker::Impl::check_failed(const Applied& applied) {
  std::vector<std::pair<std::string, base::NodeId>> returning;
  for (const auto& [member, failure] : failed_members_) {
    if (is_present(member.node, failure.boot))
      returning.emplace_back(member.lockspace, member.node);
  }
  for (auto one = failed_members_.begin(); one != failed_members_.end();) {
    const auto& member = one->first;
    auto& failure = one->second;
    const auto wrong = [&](const std::string& what) {
      report("SPACE", text(applied.at) + base::to_string(member.node) + " of lockspace " +
                          member.lockspace + " " + what + " by " + text(applied.place));
    };
    const LockspaceSeen now = seen_in(applied, member.lockspace);
    std::vector<SessionId> came;
    for (const auto& [session, daemon] : applied.attached) {
      if (daemon.node == member.node) came.push_back(session);
    }
    const bool present = is_present(member.node, failure.boot);
    failure.joined_anew |= has_node(now.members, member.node);
    // One command can recover the slot of an earlier boot, and give it to the returning node.
    const bool is_reused =
        came.empty() && !present && contains(returning, std::pair(member.lockspace, member.node));
    if (!is_reused && contains(now.members, std::pair(member.node, member.slot))) {
      if (came.empty() && !present) wrong("is a member again, though nobody came back to it,");
      if (const auto held =
              applied.attached.empty() ? unresumed_lock(member, failure) : std::nullopt)
        wrong("has nothing to recover, though the holder of " + text(*held) + " is missing,");
    } else if (contains(now.failed, std::pair(member.node, member.slot))) {
      for (const SessionId session : came) {
        const auto held = left_of(member, failure, session);
        if (!held || has_node(now.members, member.node)) continue;
        wrong("is no member, though " + text(*held) + " came back to it");
      }
      ++one;
      continue;
    } else {
      if (present && !failure.joined_anew && !has_node(now.failed, member.node))
        wrong("is dropped, though it has returned in time,");
      if (failure.boot && failure.since == applied.place)
        wrong("is dropped without time to return");
      if (const auto held = left_of(member, failure)) {
        wrong("is recovered, though " + text(*held) + " is held since before it failed,");
      }
    }
    one = failed_members_.erase(one);
  }
}

// A lock of a program that has neither resumed nor ended since its node failed.
std::optional<LockName> LockChecker::Impl::unresumed_lock(const FailedMember& member,
                                                          const Failure& failure) const {
  for (const auto& [id, session] : sessions_) {
    if (session.ended || session.at.node != member.node || session.attached_by >= failure.since)
      continue;
    if (const auto held = left_of(member, failure, id)) return held;
  }
  return std::nullopt;
}

// A lock that the node held when it failed, in that life or an earlier one, and that still is. If
// the node has several failed slots, each one waits only for its own sessions.
std::optional<LockName> LockChecker::Impl::left_of(const FailedMember& member,
                                                   const Failure& failure,
                                                   std::optional<SessionId> by) const {
  const OrderedPlace& since = failure.since;
  for (const auto& [name, lock] : locks_) {
    if (!lock.held || lock.lockspace != member.lockspace || lock.held_from >= since) continue;
    if (by && *by != name.session) continue;
    const Session& session = sessions_.at(name.session);
    // Whoever was closed there since then has left behind what its node keeps for others.
    if (session.ended_by >= since) continue;
    // So has a session whose orphans have returned with the node.
    if (session.keeps_orphans && presence_.at(session.at.node).epoch >= since.epoch) continue;
    const Processor at = session.served_before(since);
    const bool is_of_earlier_slot =
        at != failure.daemon && session.served_before(failure.earlier).node == member.node;
    if (at.node == member.node && !is_of_earlier_slot) return name;
  }
  return std::nullopt;
}

void LockChecker::Impl::client_told_of(TrueTime at, SessionId id, const LockspaceSeen& seen) {
  if (lockspaces_seen_.count(seen) == 0) {
    report("SPACE", text(at) + text(id) + " is told of generation " +
                        std::to_string(seen.generation) + " of lockspace " + seen.name +
                        " what the order never had");
  }
}

}  // namespace sim
