// What was done to locks, in the one order that there is: LIN, NLR, RX, FIFO, ORPHAN, E11, E12.
#include "tests/sim/lock_checker_impl.h"

namespace sim {
namespace {

using namespace base::lock_flag;

std::optional<Mode> other_mode(Mode asked, LockFlags flags) {
  if (asked != Mode::pr && (flags & or_pr) != 0) return Mode::pr;
  if (asked != Mode::cw && (flags & or_cw) != 0) return Mode::cw;
  return std::nullopt;
}

// The outcome of a request is told first, also where it lets others go before it is granted itself:
// the tokens say which grant came first.
std::vector<OrderedEffect> by_token(std::vector<OrderedEffect> effects) {
  const auto granted = [](const OrderedEffect& ordered) {
    return ordered.effect.kind == dlm::Effect::Kind::granted;
  };
  for (auto own = effects.end(); own != effects.begin();) {
    --own;
    if (!granted(*own)) continue;
    auto last = own;
    for (auto later = own + 1; later != effects.end(); ++later) {
      if (granted(*later) && later->effect.token < own->effect.token) last = later;
    }
    std::rotate(own, own + 1, last + 1);
  }
  return effects;
}

}  // namespace

void LockChecker::Impl::applied(const Applied& applied) {
  const auto wrong = [&](const char* property, const std::string& what) {
    report(property, text(applied.at) + base::to_string(applied.by) + " applied " +
                         text(applied.place) + ", " + what);
  };
  const auto found = epochs_.find(applied.place.epoch);
  Replica& replica = replicas_[applied.by];
  if (found == epochs_.end() || found->second.activation.ring != applied.place.ring ||
      replica.epoch != &found->second) {
    return wrong("E10", "but has not activated that epoch");
  }
  const Epoch& epoch = found->second;
  if (!contains(epoch.activation.members, applied.sender)) {
    wrong("E12", "a command of " + base::to_string(applied.sender) + ", which is excluded");
  }
  const Outcome outcome = outcome_of(applied);
  const auto in_order = order_.find(applied.place);
  if (applied.kind == ConfigurationKind::transitional) {
    const auto [same, is_first] =
        transitional_.try_emplace({applied.configuration, applied.place}, outcome);
    if (!is_first) compare(applied, same->second);
    replica.pending[&epoch].push_back({std::make_shared<const Applied>(applied), nullptr});
  } else if (in_order != order_.end()) {
    compare(applied, in_order->second);
  } else if (applied.place.epoch == frontier_.epoch && applied.place > frontier_) {
    apply_in_order(applied);
  } else if (applied.place.epoch < last_cold_) {
    apply_after_cold(applied);
  } else {
    wrong("E11", "which others have left out");
  }
}

void LockChecker::Impl::compare(const Applied& applied, const Outcome& expected) {
  const Outcome outcome = outcome_of(applied);
  if (outcome == expected) return;
  const char* const what = outcome.command != expected.command ? "another command"
                           : outcome.state != expected.state   ? "with another state"
                                                               : "with other effects";
  report("E11", text(applied.at) + base::to_string(applied.by) + " applied " + text(applied.place) +
                    ", " + what + " than others");
}

void LockChecker::Impl::apply_in_order(const Applied& applied) {
  const auto [at, is_first] = order_.try_emplace(applied.place, outcome_of(applied));
  if (!is_first) return compare(applied, at->second);
  if (applied.place <= frontier_) {
    report("E11", text(applied.at) + base::to_string(applied.by) + " applied " +
                      text(applied.place) + ", which others have left out");
    return;
  }
  frontier_ = applied.place;
  for (OrderListener* listener : listeners) listener->ordered(applied);
  for (const auto& [session, daemon] : applied.attached) {
    sessions_[session].at = daemon;
    sessions_[session].attached_by = applied.place;
  }
  note_presence(applied);
  note_failures(applied);
  follow_uses(applied);
  note_results(applied);
  if (applied.hold) begin_hold(applied, *applied.hold);
  adjust_holds(applied);
  if (applied.revoke) begin_revocation(applied, *applied.revoke);
  std::vector<std::vector<bool>> steps;
  for (const dlm::Deadlock& deadlock : applied.deadlocks) steps.push_back(true_steps(deadlock));
  for (const OrderedEnd& end : applied.ended) end_session(applied, end);
  highest_before_ = highest_ordered_;
  std::vector<std::size_t> touched;
  // A conversion that is demoted and granted by one command has lost its mode before those that it
  // let go were granted.
  for (const auto& [effect, resource, of_right, tokens] : applied.effects) {
    const bool granted = effect.kind == dlm::Effect::Kind::granted;
    if (granted && (effect.notes & base::grant_note::demoted) != 0) demote(effect.lock);
  }
  published_.clear();
  for (const OrderedEffect& ordered : by_token(applied.effects)) {
    const dlm::Effect& effect = ordered.effect;
    if (ordered.of_right) {
      touched.push_back(right(applied, ordered));
      continue;
    }
    const bool converts =
        effect.request != RequestId{} && effect.request != effect.lock.acquired_by;
    switch (effect.kind) {
      case dlm::Effect::Kind::queued:
        queue(applied, ordered, converts);
        break;
      case dlm::Effect::Kind::granted:
        if (converts) {
          convert(applied, ordered);
        } else if (!failures_.contains(effect.lock.session)) {
          grant(applied, ordered);
        }
        break;
      case dlm::Effect::Kind::released:
      case dlm::Effect::Kind::cancelled:
        free(applied, effect);
        break;
      case dlm::Effect::Kind::reverted:
        revert(applied, effect);
        break;
      case dlm::Effect::Kind::refused:
        refuse(applied, effect, converts);
        break;
      case dlm::Effect::Kind::blocks:
        block(applied, effect);
        break;
    }
    const auto lock = locks_.find(effect.lock);
    if (lock != locks_.end() && effect.kind != dlm::Effect::Kind::refused) {
      touched.push_back(lock->second.granted_on);
    }
  }
  put_gates_before_holds(applied);
  check_parts(applied);
  check_revoked(applied);
  check_deadlocks(applied, steps);
  ever_absent_.insert(applied.absent.begin(), applied.absent.end());
  // Queues are checked after the step that finishes the postponed work.
  unchecked_queues_.insert(touched.begin(), touched.end());
  if (!applied.postponed) {
    check_queues(applied, {unchecked_queues_.begin(), unchecked_queues_.end()});
    unchecked_queues_.clear();
  }
  lockspaces(applied);
}

// Given with the end of a lock that nobody waits for, beside what others hold, and given back.
// Answers its resource. Tables that went different ways can have rights of one name to different
// resources, so that of a known right is taken from the order.
std::size_t LockChecker::Impl::right(const Applied& applied, const OrderedEffect& ordered) {
  const dlm::Effect& effect = ordered.effect;
  const auto is_it = [&](const Right& right) { return right.name == effect.lock; };
  std::size_t on = resource_of(ordered.resource);
  for (std::size_t i = 0; i < resources_.size(); ++i) {
    if (std::ranges::any_of(resources_[i].rights, is_it)) on = i;
  }
  Resource& resource = resources_[on];
  if (effect.kind == dlm::Effect::Kind::released) {
    published_.insert(effect.token);
    std::erase_if(resource.rights, is_it);
    forget_if_empty(resource);
  }
  if (effect.kind != dlm::Effect::Kind::granted) return on;
  const auto wrong = [&](const std::string& what) {
    report("ME", text(applied.at) + "a right to " + ordered.resource + " with " +
                     text(effect.token) + " is given by " + text(applied.place) + " " + what);
  };
  const bool placeholder = ordered.tokens == 0;
  const bool waited_for = !resource.waiting.empty() || !resource.converting.empty();
  if (waited_for && !placeholder) wrong("though somebody waits");
  if (!fits(resource, {}, effect.mode)) wrong("beside a lock or another right");
  const Right right{effect.lock, effect.mode, effect.token, on, ordered.tokens};
  resource.rights.push_back(right);
  if (placeholder) return on;
  // Rights that no disk had reserved are forgotten by a cold start, and their tokens are used
  // again.
  rights_.erase(rights_.lower_bound(effect.token), rights_.end());
  rights_.emplace(effect.token, right);
  highest_ordered_ =
      std::max(highest_ordered_, Token{base::value(effect.token) + ordered.tokens - 1});
  return on;
}

// By a node of an epoch that nobody inherited: a cold start was waited out for the sake of such
// grants.
void LockChecker::Impl::apply_after_cold(const Applied& applied) {
  order_.emplace(applied.place, outcome_of(applied));
  for (OrderListener* listener : listeners) listener->ordered(applied);
  note_results(applied);
  follow_uses(applied);
  if (applied.hold) asked_holds_[applied.hold->request].ordered = true;
  lockspaces_seen_.insert(applied.lockspaces.begin(), applied.lockspaces.end());
  for (const auto& [effect, resource, of_right, tokens] : applied.effects) {
    if (effect.kind != dlm::Effect::Kind::granted || of_right) continue;
    const auto is_it = [name = effect.lock](const auto& one) { return one.second == name; };
    if (std::ranges::any_of(applied.retention.retained, is_it)) continue;
    Lock& lock = locks_[effect.lock];
    lock.granted = true;
    lock.gone = true;
    lock.granted_on = resource_of(resource);
    lock.granted_mode = effect.mode;
    lock.granted_range = effect.range;
    lock.token = effect.token;
    lock.read = effect.value;
    if (effect.value) {
      const bool marked = (effect.notes & base::grant_note::value_invalid) != 0;
      lock.value_in_old_table = MarkedValue{*effect.value, marked};
    }
    resources_[lock.granted_on].ghosts[number(effect.mode)].push_back(effect.lock);
  }
}

void LockChecker::Impl::end_session(const Applied& applied, const OrderedEnd& end) {
  Session& session = sessions_[end.session];
  decide_on_orphans(applied, end);
  if (!session.ended && !end.with_node) session.ended_by = applied.place;
  session.ended = true;
  if (end.how == OrderedEnd::How::forced) {
    session.forced = true;
    return;  // The session ends now. Its locks are checked when others get them.
  }
  if (session.closed || !clocks_hold_) return;
  // A CLOSE is answered also for a session from before a cold start, which ends nothing. The wait
  // of that start covers its promises. An EXPIRE ends only what the table has.
  const bool is_of_old_table =
      session.attached_by.epoch != 0 && session.attached_by.epoch < last_cold_;
  if (is_of_old_table && !end.with_node) return;
  // Nor does the CLOSE of a session that a forced leave has ended. Its locks go on waiting.
  if (session.forced && !end.with_node && applied.effects.empty()) return;
  if (end.how == OrderedEnd::How::closed) {
    report("RX", text(applied.at) + text(end.session) + " is closed by " + text(applied.place) +
                     ", but its client has not closed it");
  } else if (possible_until(session) >= applied.at) {
    report("RX", text(applied.at) + text(end.session) + " is expired by " + text(applied.place) +
                     ", but its last promise has not run out");
  }
}

void LockChecker::Impl::queue(const Applied& applied, const OrderedEffect& ordered, bool converts) {
  const LockName name = ordered.effect.lock;
  Lock& lock = locks_[name];
  if (lock.asked) lock.ordered_flags = lock.flags;
  lock.waits_by = ordered.effect.request;
  lock.wants = ordered.effect.mode;
  lock.queued_at = applied.place;
  if (converts) {
    const auto asked = asked_conversion(lock, ordered.effect.request);
    if (asked) lock.ordered_flags = asked->flags;
  } else {
    lock.granted_on = resource_of(ordered.resource);
  }
  Resource& resource = resources_[lock.granted_on];
  // What it lets go by its demotion may have come before it, and is told later.
  const bool demotes = (lock.ordered_flags & demote_on_deadlock) != 0;
  const bool must = converts ? demotes || conversion_must_wait(resource, name, lock.wants)
                             : lock.parts > 1 || must_wait(resource, name, lock.wants,
                                                           lock.ordered_flags, lock.slots);
  if (!must) {
    report("LIN", text(applied.at) + text(name) + " has to wait by " + text(applied.place) +
                      ", with nothing in its way");
  }
  std::deque<LockName>& queue = converts ? resource.converting : resource.waiting;
  if ((lock.ordered_flags & head_of_queue) != 0) {
    queue.push_front(name);
  } else {
    queue.push_back(name);
  }
}

void LockChecker::Impl::refuse(const Applied& applied, const dlm::Effect& effect, bool converts) {
  const auto found = locks_.find(effect.lock);
  if (found == locks_.end()) return;
  Lock& lock = found->second;
  const auto asked = asked_conversion(lock, effect.request);
  if (converts && asked && effect.status != dlm::Status::in_progress) {
    // Its flags are those of the lock all the same.
    if (lock.held) lock.ordered_flags = asked->flags;
    if ((effect.notes & base::grant_note::demoted) != 0) demote(effect.lock);
    lock.demoted = false;
  }
  const bool demotes = converts && (lock.ordered_flags & demote_on_deadlock) != 0;
  if (effect.status != dlm::Status::would_block && effect.status != dlm::Status::deadlock) return;
  if (demotes) return;
  const bool must =
      converts ? !asked || !lock.held ||
                     conversion_must_wait(resources_[lock.granted_on], effect.lock, asked->mode)
               : !lock.asked || lock.parts > 1 ||
                     must_wait(resources_[lock.resource], effect.lock, lock.mode, lock.flags,
                               lock.slots);
  if (must) return;
  report("LIN", text(applied.at) + text(effect.lock) + " is refused by " + text(applied.place) +
                    ", with nothing in its way");
}

// Whether a new request has somebody in its way, or before it.
bool LockChecker::Impl::must_wait(const Resource& resource, LockName name, Mode mode,
                                  LockFlags flags, std::uint16_t slots) const {
  if ((flags & expedite) != 0) return false;
  if (!resource.granted_since_cold) return true;
  const bool nobody_before =
      (flags & no_order) != 0 ||
      (!first_ahead(resource.converting, name) &&
       (!first_ahead(resource.waiting, name) || (flags & head_of_queue) != 0));
  return !nobody_before || !fits_in_any(resource, name, mode, flags, slots);
}

std::optional<LockName> LockChecker::Impl::first_ahead(const std::deque<LockName>& queue,
                                                       LockName name) const {
  for (const LockName other : queue) {
    if (other == name) break;
    if (overlap(locks_.at(other).wanted_range, locks_.at(name).wanted_range)) return other;
  }
  return std::nullopt;
}

// Selects the locks that have a part of this range.
std::vector<LockName> LockChecker::Impl::holding(std::vector<LockName> locks,
                                                 const Range& range) const {
  if (range.whole()) return locks;
  std::erase_if(locks,
                [&](LockName name) { return !overlap(locks_.at(name).granted_range, range); });
  return locks;
}

bool LockChecker::Impl::has_free_slot(const std::vector<LockName>& holders, LockName name,
                                      std::uint16_t slots) const {
  std::size_t fewest = slots;
  std::size_t others = 0;
  for (const LockName holder : holders) {
    if (holder == name) continue;
    fewest = std::min<std::size_t>(fewest, locks_.at(holder).slots);
    ++others;
  }
  return others < fewest;
}

bool LockChecker::Impl::conversion_must_wait(const Resource& resource, LockName name,
                                             Mode mode) const {
  if (!resource.granted_since_cold) return true;
  const LockFlags flags = locks_.at(name).ordered_flags;
  const bool behind = (flags & queue_convert) != 0 && (flags & (head_of_queue | no_order)) == 0;
  return (behind && !resource.converting.empty()) || !fits(resource, name, mode);
}

// In the mode asked for, or the other one that it is content with.
bool LockChecker::Impl::fits_in_any(const Resource& resource, LockName name, Mode mode,
                                    LockFlags flags, std::uint16_t slots) const {
  if (fits(resource, name, mode, slots)) return true;
  const std::optional<Mode> other = other_mode(mode, flags);
  return other && fits(resource, name, *other);
}

// Beside what all others hold.
bool LockChecker::Impl::fits(const Resource& resource, LockName name, Mode mode,
                             std::uint16_t slots) const {
  const Range range = name == LockName{} ? Range{} : locks_.at(name).wanted_range;
  for (const Right& right : resource.rights) {
    if (conflict(number(right.mode), number(mode))) return false;
  }
  for (std::size_t other = 0; other < kModes; ++other) {
    if (!conflict(other, number(mode))) continue;
    if (slots != 0 && other == number(Mode::ex)) {
      if (!has_free_slot(resource.holders[other], name, slots)) return false;
      continue;
    }
    for (const LockName holder : resource.holders[other]) {
      if (holder != name && overlap(locks_.at(holder).granted_range, range)) return false;
    }
  }
  return true;
}

void LockChecker::Impl::grant(const Applied& applied, const OrderedEffect& ordered) {
  const LockName name = ordered.effect.lock;
  Lock& lock = locks_[name];
  const std::size_t on = resource_of(ordered.resource);
  Resource& resource = resources_[on];
  const auto wrong = [&](const char* property, const std::string& what) {
    report(property, text(applied.at) + text(name) + " is granted by " + text(applied.place) +
                         " with " + text(ordered.effect.token) + " " + what);
  };
  if (lock.granted) wrong("NPG", "a second time");
  if (lock.gone) wrong("NPG", "after it was cancelled or released");
  lock.granted_on = on;
  lock.ordered_flags = lock.flags;
  const bool adopts = (lock.flags & adopt_orphan) != 0;
  if (adopts) take_adopted(applied, name);
  if (lock.adopts) take_retained(applied, name);

  const bool other = (ordered.effect.notes & base::grant_note::other_mode) != 0;
  if (lock.asked &&
      ordered.effect.mode != (other ? other_mode(lock.mode, lock.flags) : lock.mode)) {
    wrong("NPG", "in another mode than asked for");
  }
  const auto place = std::find(resource.waiting.begin(), resource.waiting.end(), name);
  const bool waited = place != resource.waiting.end();
  // Whoever held it under a right was there before those who wait.
  const Right* right = right_of(ordered.effect.token);
  const bool published = right != nullptr && published_.count(right->token) != 0;
  if (published) lock.ordered_flags = 0;
  const bool passes =
      published || adopts || lock.adopts || (lock.flags & (no_order | expedite)) != 0;
  if (const auto ahead = first_ahead(resource.converting, name); ahead && !passes) {
    wrong("FIFO", "ahead of the conversion of " + text(*ahead));
  }
  const bool at_head = !waited && (lock.flags & head_of_queue) != 0;
  const std::optional<LockName> passing =
      waited ? passing_request(applied, resource) : std::nullopt;
  if (passing && applied.absent.contains(name.session) && !passes && lock.parts == 1)
    wrong("FIFO", "to an absent node, although " + text(*passing) + " waits");
  if (const auto ahead = first_ahead(resource.waiting, name);
      ahead && !passes && !at_head && passing != name) {
    wrong("FIFO", "ahead of " + text(*ahead));
  }
  if (waited) resource.waiting.erase(place);
  lock.granted = true;
  lock.session_had_ended = sessions_[name.session].ended;
  enter(applied, ordered.effect);
  transfer_value(applied, ordered.effect, std::nullopt, std::nullopt);
}

// A lock has a mode from now on, by a grant or a conversion.
void LockChecker::Impl::enter(const Applied& applied, const dlm::Effect& effect) {
  const LockName name = effect.lock;
  const Mode mode = effect.mode;
  Lock& lock = locks_[name];
  Resource& resource = resources_[lock.granted_on];
  const auto wrong = [&](const char* property, const std::string& what) {
    report(property, text(applied.at) + text(name) + " is granted by " + text(applied.place) +
                         " with " + text(effect.token) + " " + what);
  };
  // Those that one command grants may be told in any order.
  const Right* under = right_of(effect.token);
  const bool published = under != nullptr && published_.count(under->token) != 0;
  if (effect.token <= highest_before_ && !published) {
    wrong("TM", "after " + text(highest_before_));
  }
  for (const Right& right : resource.rights) {
    if (!conflict(number(right.mode), number(mode))) continue;
    wrong("ME", "in " + text(mode) + " beside a right in " + text(right.mode));
  }
  // The last token of a right is only reserved, so a lock that is published may have it.
  if (effect.token == highest_ordered_ && !published) wrong("TM", "which was granted before");
  highest_ordered_ = std::max(highest_ordered_, effect.token);
  // A cached lock has no range, but its program may have asked for one since.
  if (effect.range != (published ? Range{} : lock.wanted_range))
    wrong("NPG", "with another range than asked for");

  for (std::size_t other = 0; other < kModes; ++other) {
    if (!conflict(other, number(mode))) continue;
    // Who lets its mode go rather than wait for ever may have done so.
    const std::vector<LockName> holders = holding(resource.holders[other], effect.range);
    for (const LockName holder : holders) {
      const bool demotes = (locks_[holder].ordered_flags & demote_on_deadlock) != 0 &&
                           std::find(resource.converting.begin(), resource.converting.end(),
                                     holder) != resource.converting.end();
      if (holder != name && demotes) demote(holder);
    }
    const bool slot = lock.slots != 0 && other == number(Mode::ex);
    std::vector<LockName> believers = holding(resource.holders[other], effect.range);
    if (!believers.empty() && !(slot && has_free_slot(believers, name, lock.slots))) {
      wrong("ME", "in " + text(mode) + " beside " + text(believers.front()) + " in " +
                      std::string(mode_name(other)));
    }
    std::erase_if(resource.ghosts[other], [&](LockName ghost) {
      return locks_[ghost].over || sessions_[ghost.session].closed;
    });
    // Of a semaphore those who may still believe take slots, as holders do.
    const std::vector<LockName> ghosts = holding(resource.ghosts[other], effect.range);
    for (const LockName ghost : ghosts) {
      if (possible_until(sessions_[ghost.session]) >= applied.at) believers.push_back(ghost);
    }
    if (slot && has_free_slot(believers, name, lock.slots)) continue;
    for (const LockName ghost : ghosts) {
      if (!clocks_hold_ || possible_until(sessions_[ghost.session]) < applied.at) continue;
      wrong("RX", "while the client of " + text(ghost) + " may still believe in it");
      break;
    }
  }
  lock.held = true;
  if (mode != Mode::nl) resource.granted_since_cold = true;
  lock.granted_mode = mode;
  lock.granted_range = effect.range;
  lock.token = effect.token;
  lock.granted_by = effect.request != RequestId{} ? effect.request : name.acquired_by;
  lock.notifications.clear();
  lock.told_of.reset();
  lock.demoted = false;
  resource.holders[number(mode)].push_back(name);
}

void LockChecker::Impl::free(const Applied& applied, const dlm::Effect& effect) {
  const LockName name = effect.lock;
  Lock& lock = locks_[name];
  Resource& resource = resources_[lock.granted_on];
  lock.gone = true;
  drop_from_queues(name);
  check_hold_freed(applied, name);
  const auto wrong = [&](const char* property, const std::string& what) {
    report(property,
           text(applied.at) + text(name) + " is freed by " + text(applied.place) + ", " + what);
  };
  const bool waited = effect.kind == dlm::Effect::Kind::cancelled || effect.token == Token{};
  if (waited) {
    if (lock.held) wrong("NLR", "as if it waited, but holds");
    return forget_if_empty(resource);
  }
  if (!lock.held) return wrong("NLR", "but does not hold");
  if (effect.token != lock.token) wrong("NLR", "under another token than it was granted");
  const Session& session = sessions_[name.session];
  const auto successor = applied.retention.retained.find(name);
  const bool is_retained = successor != applied.retention.retained.end();
  // A request that still waited when its process ended leaves no orphan.
  if (!is_retained && session.closed && session.ended_by == applied.place &&
      !lock.session_had_ended && !session.revoked && (lock.ordered_flags & persistent) != 0) {
    wrong("ORPHAN", "with its process, which it should outlive");
  } else if (!is_retained && must_stay(name)) {
    wrong("ORPHAN", "although it is an orphan whose node has not failed");
  }
  // No effect reports the demotion of a conversion that is still waiting when its lock ends.
  const bool may_be_demoted =
      effect.request != RequestId{} && (lock.ordered_flags & demote_on_deadlock) != 0;
  if (may_be_demoted && effect.mode == Mode::nl) demote(name);
  if (is_retained) {
    retain(applied, name, successor->second);
  } else {
    value_of_released(name);
    end_orphan_use(name, false);
  }
  lock.held = false;
  erase(resource.holders[number(lock.granted_mode)], name);
  forget_if_empty(resource);
  // No program can have heard of a lock that it did not ask for, or that came after its session.
  if (lock.over || session.closed || lock.session_had_ended) return;
  if (!lock.asked && right_of(lock.token) != nullptr) return;
  if (!session.ended) wrong("RX", "but its client has not finished and its session has not ended");
  resource.ghosts[number(lock.granted_mode)].push_back(name);
}

}  // namespace sim
