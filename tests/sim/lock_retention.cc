// RETAIN: what a retaining lockspace promises to programs. A lock stays in use until its program
// gives it up in time. The checker never looks at the table's causes, stages, tickets or marks.
#include <iterator>

#include "tests/sim/lock_checker_impl.h"

namespace sim {

void LockChecker::Impl::mark_in_effect(TrueTime at, const base::RetainingLockspace& mark) {
  if (!marks_.emplace(mark.name, mark).second) return;
  for (const Resource& resource : resources_) {
    if (resource.lockspace != mark.name) continue;
    if (!resource.rights.empty())
      report("RETAIN",
             text(at) + "the mark of " + mark.name + " is in effect, but a lock is still cached");
    for (const LockName name : resource.believers) {
      if (!is_certainly_valid(at, name)) continue;
      Use& use = uses_[name];
      if (locks_.at(name).fenced) use.fenced = use.harmless = true;
    }
  }
}

const base::RetainingLockspace* LockChecker::Impl::mark_of(LockName name) const {
  const auto mark = marks_.find(resources_[locks_.at(name).resource].lockspace);
  return mark == marks_.end() ? nullptr : &mark->second;
}

bool LockChecker::Impl::is_certainly_valid(TrueTime at, LockName name) const {
  const Session& session = sessions_.at(name.session);
  return !locks_.at(name).over && at < deadline_of(name) && !session.revoked && !session.forced &&
         !session.closed;
}

// ---- Programs ----

void LockChecker::Impl::begin_use(TrueTime at, LockName name) {
  if (mark_of(name) == nullptr) return;
  const Lock& lock = locks_.at(name);
  const std::optional<LockName> adopted = lock.adopts ? use_behind(*lock.adopts) : std::nullopt;
  std::vector<LockName> obstacles;
  for (const auto& [other, use] : uses_) {
    if (other == name || (other != adopted && !excludes(locks_.at(other), lock))) continue;
    // A recovery request exists in order to pass the locks that a cold start has forgotten.
    // With --members-only, it may do so only once their holders have stopped.
    if ((lock.recovery || lock.adopts) && (use.harmless || !mark_of(name)->members_only) &&
        base::value(locks_.at(other).token) < base::value(lock.closed_by))
      continue;
    if (objection_of(at, other, other == adopted) != nullptr) obstacles.push_back(other);
  }
  const bool has_permit = lock.slots != 0 && !contains(obstacles, adopted) &&
                          has_free_slot(obstacles, name, lock.slots);
  if (!obstacles.empty() && !has_permit) {
    const LockName other = obstacles.front();
    report("RETAIN", text(at) + text(name) + " is granted, but the holder of " + text(other) + " " +
                         objection_of(at, other, other == adopted));
  }
  if (adopted) uses_.erase(*adopted);
  uses_.try_emplace(name);
}

const char* LockChecker::Impl::objection_of(TrueTime at, LockName name, bool adopted) const {
  const Use& use = uses_.at(name);
  if (!use.harmless) return "may still be using it";
  if (!use.orphan && !use.aborted && at <= deadline_of(name) + margin_)
    return "was promised more time";
  // The persistent lock of a process that has exited is an ordinary orphan, and joins no failure.
  const auto delays_failure = [&](LockName other) {
    const Lock& lock = locks_.at(other);
    const bool is_persistent = (lock.flags & base::lock_flag::persistent) != 0;
    return lock.held && !(is_persistent && sessions_.at(other.session).keeps_orphans);
  };
  if (std::ranges::any_of(use.held_with, delays_failure))
    return "still has another lock of the same failure";
  if (mark_of(name)->repair && !use.repaired && !adopted) return "has left data to repair";
  return nullptr;
}

void LockChecker::Impl::end_use(TrueTime at, LockName name, LockFlags flags) {
  if (!uses_.contains(name) || !is_certainly_valid(at, name)) return;
  if ((flags & base::lock_flag::lost) != 0) return;
  const Lock& lock = locks_.at(name);
  const bool aborts = (flags & base::lock_flag::aborted) != 0;
  const bool retains_writers = aborts && mark_of(name)->exceptions;
  if ((aborts && (lock.recovery || lock.adopts)) || (retains_writers && is_writer(lock))) {
    // The program has stopped this work, and needs no more time.
    Use& use = uses_.at(name);
    use.harmless = use.aborted = true;
    std::ranges::copy_if(
        sessions_.at(name.session).believed, std::back_inserter(use.held_with),
        [&](LockName other) { return other != name && mark_of(other) == mark_of(name); });
    return;
  }
  uses_.erase(name);
  // During a conversion, the table may have either mode.
  const auto may_be = [&](Mode mode) { return (lock.belief & (1U << number(mode))) != 0; };
  const bool may_write = may_be(Mode::cw) || may_be(Mode::pw) || may_be(Mode::ex);
  locks_.at(name).released_in_time = !(retains_writers && may_write);
}

void LockChecker::Impl::end_uses_of(TrueTime at, SessionId id, bool died) {
  for (const LockName name : sessions_[id].believed) {
    const auto found = uses_.find(name);
    if (found == uses_.end() || found->second.fenced || found->second.detached ||
        !is_certainly_valid(at, name))
      continue;
    const Lock& lock = locks_.at(name);
    if ((lock.flags & base::lock_flag::persistent) != 0) {
      found->second.orphan = true;  // Such a lock protects something that outlives its process.
    } else if (lock.recovery || lock.adopts ||
               (died && mark_of(name)->dead_writers && is_writer(lock))) {
      found->second.harmless = true;
    } else {
      uses_.erase(found);
    }
  }
}

void LockChecker::Impl::work_ended(SessionId session,
                                   const std::function<bool(const std::string&)>& where) {
  for (auto& [name, use] : uses_) {
    if (name.session == session && where(mark_of(name)->name) &&
        (locks_.at(name).flags & base::lock_flag::persistent) == 0)
      use.harmless = true;
  }
}

// ---- Administrators ----

void LockChecker::Impl::machine_fenced(const std::string& machine) {
  for (auto& [name, lock] : locks_) lock.fenced |= lock.machine == machine;
  for (auto& [name, use] : uses_) {
    if (locks_.at(name).machine == machine) use.fenced = use.harmless = true;
  }
}

void LockChecker::Impl::machine_detached(const std::string& machine) {
  for (auto& [name, use] : uses_) use.detached |= locks_.at(name).machine == machine;
}

void LockChecker::Impl::cold_start_recovered(const std::string& lockspace, SessionId failure) {
  for (auto& [name, use] : uses_) {
    const bool is_older = base::value(locks_.at(name).token) < base::value(failure);
    if (!is_older || mark_of(name)->name != lockspace) continue;
    use.repaired = true;
  }
}

// An administrator's statement becomes true only when it is ordered, which is the latest moment.
void LockChecker::Impl::follow_uses(const Applied& applied) {
  for (const auto& [old_name, new_name] : applied.retention.retained) {
    holders_of_failures_[new_name.session] = old_name.session;
    if (const auto used = use_behind(old_name)) uses_.at(*used).retained_as = new_name;
  }
  const std::optional<OrderedStatement>& statement = applied.retention.statement;
  for (const auto& [lockspace, failure] : applied.retention.closed) {
    lockspaces_of_cold_starts_[failure] = lockspace;
  }
  if (statement && !statement->repaired &&
      lockspaces_of_cold_starts_.contains(statement->failure)) {
    for (auto& [name, use] : uses_) {
      const bool is_older = base::value(locks_.at(name).token) < base::value(statement->failure);
      if (is_older && mark_of(name)->name == lockspaces_of_cold_starts_.at(statement->failure))
        use.harmless = true;
    }
  }
  if (!statement && !applied.drops_orphans) return;
  for (auto& [name, use] : uses_) {
    const Session& session = sessions_.at(name.session);
    const bool is_left = session.ended && locks_.at(name).held;
    if (!statement) {
      use.purged |= use.orphan && is_left && is_present(session.at.node, boot_of(session.at));
      // A purge ends a session a second time only if that session is waiting for its node.
      if (std::ranges::count(applied.ended, name.session, &OrderedEnd::session) > 0)
        use.purged = false;
    } else if (use.retained_as.session == statement->failure) {
      (statement->repaired ? use.repaired : use.harmless) = true;
    } else if (is_left && holders_of_failures_[statement->failure] == name.session) {
      use.harmless = true;
    }
  }
}

// Finds the use that a lock stands for. An adoption that no program has heard of is not a use.
std::optional<LockName> LockChecker::Impl::use_behind(LockName name) const {
  if (uses_.contains(name)) return name;
  const auto lock = locks_.find(name);
  const LockName retained_as = lock != locks_.end() ? lock->second.adopts.value_or(name) : name;
  for (const auto& [used, use] : uses_) {
    if (use.retained_as == retained_as) return used;
  }
  return std::nullopt;
}

// An ordinary orphan lock has been adopted or freed.
void LockChecker::Impl::end_orphan_use(LockName name, bool adopted) {
  const auto use = uses_.find(name);
  if (use != uses_.end() && use->second.orphan && (adopted || use->second.purged)) uses_.erase(use);
}

}  // namespace sim
