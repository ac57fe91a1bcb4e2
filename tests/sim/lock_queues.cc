// Conversions, adopted locks, requests for several, and whether all were granted that could be:
// NLR, NPG, FIFO, ORPHAN, ALL, BLK, NLW. And whether those who are told of a deadlock are in one:
// NDL. That none stays is NLW and rest.
#include "tests/sim/lock_checker_impl.h"

namespace sim {

std::optional<AskedConversion> LockChecker::Impl::asked_conversion(const Lock& lock,
                                                                   RequestId operation) const {
  for (const AskedConversion& asked : lock.conversions) {
    if (asked.operation == operation) return asked;
  }
  return std::nullopt;
}

void LockChecker::Impl::convert(const Applied& applied, const OrderedEffect& ordered) {
  const dlm::Effect& effect = ordered.effect;
  const LockName name = effect.lock;
  Lock& lock = locks_[name];
  Resource& resource = resources_[lock.granted_on];
  const auto wrong = [&](const char* property, const std::string& what) {
    report(property,
           text(applied.at) + text(name) + " is converted by " + text(applied.place) + ", " + what);
  };
  if (!lock.held) return wrong("NPG", "but does not hold");
  if (lock.granted_by == effect.request) wrong("NPG", "a second time by the same request");
  const auto asked = asked_conversion(lock, effect.request);
  if (!asked) return wrong("NPG", "but its client has not asked for it");
  lock.ordered_flags = asked->flags;
  if ((effect.notes & base::grant_note::demoted) != 0) {
    demote(name);
  } else if (lock.demoted) {
    wrong("ME", "as if it had kept its mode, beside which another was granted");
  }
  const bool other_mode = (effect.notes & base::grant_note::other_mode) != 0;
  if (!other_mode && effect.mode != asked->mode) wrong("NPG", "to another mode than asked for");

  const auto place = std::find(resource.converting.begin(), resource.converting.end(), name);
  if (place != resource.converting.end()) {
    const LockName front = first_ahead(resource.converting, name).value_or(name);
    // A conversion that has lost its mode is told to wait before those that go by that.
    const bool demoted = (locks_[front].ordered_flags & base::lock_flag::demote_on_deadlock) != 0 &&
                         locks_[front].queued_at == applied.place;
    const bool jumps = (lock.ordered_flags & base::lock_flag::no_order) != 0 || demoted;
    if (front != name && !jumps) wrong("FIFO", "ahead of the conversion of " + text(front));
    resource.converting.erase(place);
  }
  const Mode from = lock.granted_mode;
  erase(resource.holders[number(from)], name);
  enter(applied, effect);
  transfer_value(applied, effect, from, asked->value);
}

// A conversion that waited does so no more.
void LockChecker::Impl::revert(const Applied& applied, const dlm::Effect& effect) {
  Lock& lock = locks_[effect.lock];
  const auto wrong = [&](const std::string& what) {
    report("NLR", text(applied.at) + text(effect.lock) + " is not converted by " +
                      text(applied.place) + ", " + what);
  };
  drop_from_queues(effect.lock);
  if (!lock.held) return wrong("and is not held either");
  if ((effect.notes & base::grant_note::demoted) != 0) demote(effect.lock);
  if (lock.token != effect.token) wrong("and keeps another token");
  if (lock.granted_mode != effect.mode) {
    wrong("and keeps " + text(effect.mode) + " instead of " + text(lock.granted_mode));
  }
  lock.demoted = false;
}

void LockChecker::Impl::demote(LockName name) {
  Lock& lock = locks_[name];
  if (!lock.held || lock.granted_mode == Mode::nl) return;
  Resource& resource = resources_[lock.granted_on];
  erase(resource.holders[number(lock.granted_mode)], name);
  lock.granted_mode = Mode::nl;
  lock.demoted = true;
  resource.holders[number(Mode::nl)].push_back(name);
}

void LockChecker::Impl::drop_from_queues(LockName name) {
  Resource& resource = resources_[locks_[name].granted_on];
  std::erase(resource.waiting, name);
  std::erase(resource.converting, name);
}

// The lock is what a process of the sender's node has left behind on this resource.
void LockChecker::Impl::take_adopted(const Applied& applied, LockName name) {
  const Lock& lock = locks_[name];
  auto& holders = resources_[lock.granted_on].holders[number(lock.mode)];
  std::optional<LockName> orphan;
  for (const LockName holder : holders) {
    const bool left = may_adopt(applied, name.session, holder.session) &&
                      (locks_[holder].ordered_flags & base::lock_flag::persistent) != 0;
    if (left && (!orphan || locks_[holder].token < locks_[*orphan].token)) orphan = holder;
  }
  if (!orphan) {
    report("ORPHAN", text(applied.at) + text(name) + " adopts by " + text(applied.place) + " in " +
                         text(lock.mode) + " what nobody left there");
    return;
  }
  locks_[*orphan].held = false;
  locks_[*orphan].gone = true;
  erase(holders, *orphan);
  end_orphan_use(*orphan, true);
}

// A holder hears that it stands against somebody.
void LockChecker::Impl::block(const Applied& applied, const dlm::Effect& effect) {
  Lock& lock = locks_[effect.lock];
  const auto wrong = [&](const std::string& what) {
    report("BLK", text(applied.at) + text(effect.lock) + " hears by " + text(applied.place) +
                      " that it stands against " + text(effect.mode) + ", " + what);
  };
  if (!lock.held) return wrong("but does not hold");
  if (lock.token != effect.token) wrong("under another token than its own");
  if ((lock.ordered_flags & base::lock_flag::notify) == 0) wrong("but has not asked to hear");
  // With NODLCKWT a conversion that can never go is itself asked to give way.
  const bool own = (lock.ordered_flags & base::lock_flag::no_deadlock_wait) != 0 &&
                   effect.mode == lock.wants &&
                   can_never_go(resources_[lock.granted_on], effect.lock);
  if (!own && !conflict(number(lock.granted_mode), number(effect.mode))) {
    wrong("beside which it may stand");
  }
  if (!own && !overlap(lock.granted_range, effect.range)) wrong("in a range that it does not hold");
  lock.notifications.emplace_back(effect.mode, effect.range);
  lock.told_of = lock.told_of ? std::max(*lock.told_of, effect.mode) : effect.mode;
}

// Of a request for several, all or none at one moment.
void LockChecker::Impl::check_parts(const Applied& applied) {
  std::map<LockName, std::size_t> granted;
  for (const auto& [effect, resource, of_right, tokens] : applied.effects) {
    const Lock& lock = locks_[effect.lock];
    if (effect.kind == dlm::Effect::Kind::granted && lock.parts > 1 &&
        lock.granted_by == effect.lock.acquired_by) {
      ++granted[{effect.lock.session, lock.first}];
    }
  }
  for (const auto& [first, count] : granted) {
    const std::size_t parts = locks_[first].parts;
    if (count == parts) continue;
    report("ALL", text(applied.at) + std::to_string(count) + " of " + std::to_string(parts) +
                      " parts of " + text(first) + " are granted by " + text(applied.place));
  }
}

// Returns the request that goes before those of absent nodes at the front of the queue.
std::optional<LockName> LockChecker::Impl::passing_request(const Applied& applied,
                                                           const Resource& resource) const {
  const auto is_absent = [&](LockName name) { return applied.absent.contains(name.session); };
  const auto first = std::ranges::find_if_not(resource.waiting, is_absent);
  if (first == resource.waiting.begin() || first == resource.waiting.end() ||
      !resource.converting.empty() || locks_.at(*first).parts > 1)
    return std::nullopt;
  const auto wants_range = [&](LockName name) { return !locks_.at(name).wanted_range.whole(); };
  const auto holds_range = [&](const std::vector<LockName>& holders) {
    return std::ranges::any_of(
        holders, [&](LockName name) { return !locks_.at(name).granted_range.whole(); });
  };
  if (std::ranges::any_of(resource.waiting, wants_range) ||
      std::ranges::any_of(resource.holders, holds_range))
    return std::nullopt;
  return *first;
}

// Whoever is first and fits has been granted, or fits and goes past others; and who stands against
// those who wait has heard of it if it asked to.
void LockChecker::Impl::check_queues(const Applied& applied,
                                     const std::vector<std::size_t>& touched) {
  for (const std::size_t on : touched) {
    const Resource& resource = resources_[on];
    if (!resource.granted_since_cold) continue;
    check_told_of_waiters(applied, resource);
    const auto look_at = [&](LockName name, bool is_first, bool converts) {
      const Lock& lock = locks_[name];
      if (!is_first && (lock.ordered_flags & base::lock_flag::no_order) == 0) return;
      if (!lock.asked || lock.parts > 1) return;
      // Of a conversion only in the mode asked for: one that can never go is not tried in another.
      const LockFlags flags = converts ? 0 : lock.ordered_flags;
      if (!fits_in_any(resource, name, lock.wants, flags, lock.slots)) return;
      report("NLW", text(applied.at) + text(name) + " still waits after " + text(applied.place) +
                        ", though it is its turn and nothing is in its way");
    };
    for (const LockName name : resource.converting) {
      look_at(name, !first_ahead(resource.converting, name), true);
    }
    const bool passes = passing_request(applied, resource).has_value();
    for (const LockName name : resource.waiting) {
      if (passes && applied.absent.contains(name.session)) continue;
      // A request that was being passed may stay until PURGE removes it.
      if (ever_absent_.contains(name.session) && sessions_[name.session].ended) continue;
      look_at(name, !first_ahead(resource.converting, name) && !first_ahead(resource.waiting, name),
              false);
    }
  }
}

// A conversion whose mode keeps another from going that is before it, or that keeps it as well.
bool LockChecker::Impl::can_never_go(const Resource& resource, LockName name) const {
  if (!contains(resource.converting, name)) return false;
  const Lock& lock = locks_.at(name);
  bool before = true;
  for (const LockName other_name : resource.converting) {
    const Lock& other = locks_.at(other_name);
    if (other_name == name) {
      before = false;
    } else if (conflict(number(lock.granted_mode), number(other.wants)) &&
               (before || conflict(number(other.granted_mode), number(lock.wants)))) {
      return true;
    }
  }
  return false;
}

void LockChecker::Impl::check_told_of_waiters(const Applied& applied, const Resource& resource) {
  std::vector<LockName> waiters(resource.waiting.begin(), resource.waiting.end());
  for (const LockName name : resource.converting) {
    if (!can_never_go(resource, name)) waiters.push_back(name);
  }
  if (waiters.empty()) return;
  for (std::size_t mode = 0; mode < kModes; ++mode) {
    for (const LockName holder : resource.holders[mode]) {
      const Lock& lock = locks_[holder];
      if ((lock.ordered_flags & base::lock_flag::notify) == 0) continue;
      if (contains(resource.converting, holder) || sessions_[holder.session].ended) continue;
      for (const LockName waiter : waiters) {
        if (!overlap(lock.granted_range, locks_[waiter].wanted_range)) continue;
        const Mode wants = locks_[waiter].wants;
        if (!conflict(mode, number(wants)) || (lock.told_of && *lock.told_of >= wants)) continue;
        report("BLK", text(applied.at) + text(holder) + " has not heard after " +
                          text(applied.place) + " that " + text(waiter) + " waits for " +
                          text(wants));
        return;
      }
    }
  }
}

// Of each step, whether it is so: who waits does, or is the one that is refused; who blocks holds a
// mode that excludes what is waited for, or stands before it; and is of whom the next step says
// that it waits.
std::vector<bool> LockChecker::Impl::true_steps(const dlm::Deadlock& deadlock) const {
  const auto queued = [](const Resource& resource, LockName name) {
    const auto in = [&](const std::deque<LockName>& queue) {
      return std::find(queue.begin(), queue.end(), name) != queue.end();
    };
    return in(resource.waiting) || in(resource.converting);
  };
  std::vector<bool> result;
  for (std::size_t i = 0; i < deadlock.steps.size(); ++i) {
    const dlm::DeadlockStep& step = deadlock.steps[i];
    const dlm::DeadlockStep& next = deadlock.steps[(i + 1) % deadlock.steps.size()];
    const auto on = resource_numbers_.find(step.resource);
    const auto waits = locks_.find(step.waits);
    const auto blocker = locks_.find(step.blocker);
    const auto follows = locks_.find(next.waits);
    if (on == resource_numbers_.end() || waits == locks_.end() || blocker == locks_.end() ||
        follows == locks_.end()) {
      result.push_back(false);
      continue;
    }
    const Resource& resource = resources_[on->second];
    const bool is_waiting =
        step.waits == deadlock.victim || queued(resource, step.waits) ||
        (waits->second.parts > 1 && waits->second.first == deadlock.victim.acquired_by);
    const Range& wanted = waits->second.wanted_range;
    const bool holds = blocker->second.held && overlap(blocker->second.granted_range, wanted) &&
                       blocker->second.granted_on == on->second &&
                       conflict(number(blocker->second.granted_mode), number(step.wants));
    const bool stands_before =
        (queued(resource, step.blocker) || step.blocker == deadlock.victim) &&
        overlap(blocker->second.wanted_range, wanted);
    const bool same_owner =
        step.blocker == next.waits || (step.blocker.session == next.waits.session &&
                                       (blocker->second.owner == follows->second.owner ||
                                        blocker->second.first == follows->second.first));
    result.push_back(is_waiting && (holds || stands_before) && same_owner);
  }
  return result;
}

// A lock of the same client that was in the way though nobody wanted it any more. Of what others
// give up the order may hear later than of the request.
std::optional<LockName> LockChecker::Impl::given_up_before(const dlm::Deadlock& deadlock) {
  const Lock& victim = locks_[deadlock.victim];
  for (const dlm::DeadlockStep& step : deadlock.steps) {
    for (const LockName name : {step.waits, step.blocker}) {
      const Lock& lock = locks_[name];
      const bool own = name.session == deadlock.victim.session && name != deadlock.victim;
      if (own && lock.over && lock.over_as < victim.asked_as) return name;
    }
  }
  return std::nullopt;
}

// The command that closes the ring, or finds it, may change who holds what: it is enough that each
// step was so before it, or is after it.
void LockChecker::Impl::check_deadlocks(const Applied& applied,
                                        const std::vector<std::vector<bool>>& before) {
  for (std::size_t i = 0; i < applied.deadlocks.size(); ++i) {
    const dlm::Deadlock& deadlock = applied.deadlocks[i];
    if (const auto given_up = given_up_before(deadlock)) {
      report("NDL", text(applied.at) + text(deadlock.victim) + " is told by " +
                        text(applied.place) + " of a deadlock with " + text(*given_up) +
                        ", which its client had given up or given back before it asked");
    }
    const std::vector<bool> after = true_steps(deadlock);
    bool is_true = !deadlock.steps.empty();
    for (std::size_t step = 0; step < after.size(); ++step) {
      is_true = is_true && (before[i][step] || after[step]);
    }
    if (is_true) continue;
    report("NDL", text(applied.at) + text(deadlock.victim) + " is told by " + text(applied.place) +
                      " of a deadlock that is none");
  }
}

}  // namespace sim
