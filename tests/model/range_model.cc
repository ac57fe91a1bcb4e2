#include "tests/model/range_model.h"

#include <algorithm>
#include <stdexcept>
#include <tuple>

#include "tests/model/deadlock_judge.h"
#include "tests/model/table_pair.h"

namespace model {
namespace {

namespace flag = base::lock_flag;
using dlm::LockName;
using dlm::LockView;

void require(bool holds, LockName name, const char* what) {
  if (!holds) throw std::logic_error(text(name) + " " + what);
}

bool intersect(const dlm::Range& a, const dlm::Range& b) {
  return std::max(a.start, b.start) < std::min(a.end, b.end);
}

bool are_neighbours(const LockView& a, const LockView& b) {
  return a.lock != b.lock && std::ranges::equal(a.on.resource, b.on.resource);
}

bool has_range(const LockView& lock) {
  return !lock.range.whole() || !lock.wanted_range.whole();
}

// Rule 1.
bool blocks(const LockView& holder, const LockView& waiter) {
  return holder.granted && waiter.waiting && are_neighbours(holder, waiter) &&
         !compatible(static_cast<Mode>(holder.mode), static_cast<Mode>(waiter.wants)) &&
         intersect(holder.range, waiter.wanted_range);
}

}  // namespace

// ---- The rules ----

bool RangeModel::is_compatible(const Lock& waiter) const {
  int permits = waiter.slots;
  int blockers = 0;
  for (const Lock& holder : locks_) {
    if (!blocks(holder, waiter)) continue;
    permits = std::min<int>(permits, holder.slots);
    ++blockers;
  }
  return !(waiter.flags & flag::gate) && (blockers == 0 || blockers < permits);
}

// Rules 2 to 4.
bool RangeModel::has_turn(const Lock& waiter) const {
  if (waiter.flags & (flag::no_order | flag::expedite)) return true;
  return std::ranges::none_of(locks_, [&](const Lock& other) {
    const bool earlier = other.granted == waiter.granted ? &other < &waiter : other.granted;
    return other.waiting && earlier && are_neighbours(other, waiter) &&
           intersect(other.wanted_range, waiter.wanted_range);
  });
}

// Rule 7.
bool RangeModel::is_grantable(const Lock& waiter) const {
  return waiter.waiting && std::ranges::all_of(parts_of(waiter.lock), [&](LockName name) {
           const Lock& part = locks_[index_of(name)];
           return is_compatible(part) && has_turn(part);
         });
}

// A try waits only for the recall of a cached lock.
bool RangeModel::is_busy(const Lock& waiter) const {
  if (!(waiter.flags & flag::no_queue) || (is_compatible(waiter) && has_turn(waiter))) return false;
  return std::ranges::none_of(locks_, [&](const Lock& other) {
    return (other.flags & flag::right) && are_neighbours(other, waiter) &&
           (blocks(other, waiter) || other.notified != dlm::Mode::nl);
  });
}

// Rule 6. Without a range, NOORDER makes no difference here.
bool RangeModel::has_rival(const Lock& converter) const {
  const bool ordered = !(converter.flags & flag::no_order) || !has_range(converter);
  return std::ranges::any_of(locks_, [&](const Lock& other) {
    const bool behind = ordered && intersect(other.wanted_range, converter.wanted_range);
    return other.granted && blocks(converter, other) && (behind || blocks(other, converter));
  });
}

bool RangeModel::has_deadlock() const {
  const auto is_owned_wait = [](const Lock& lock) {
    return lock.waiting && lock.owner != dlm::Owner{};
  };
  if (std::ranges::none_of(locks_, is_owned_wait)) return false;
  std::vector<Lock> locks = locks_;
  for (std::size_t i = 0; i < locks.size(); ++i) locks[i].position = i;
  DeadlockJudge judge(locks);
  for (const auto& [name, parts] : parts_) judge.join(parts);
  return !judge.stuck().empty();
}

// ---- The calls ----

void RangeModel::acquire(const std::vector<dlm::Acquire>& parts, const dlm::Effects& effects) {
  begin(effects);
  bool overlapping = false;
  std::vector<LockName> names;
  for (const dlm::Acquire& part : parts) {
    Lock lock;
    lock.lock = part.lock;
    lock.on = part.on;
    lock.waiting = true;
    lock.mode = lock.wants = part.mode;
    lock.range = lock.wanted_range = part.range;
    lock.flags = part.flags | part.retention;
    lock.slots = part.slots;
    lock.owner = part.owner;
    for (const LockName other : names) {
      overlapping |= are_neighbours(at(other), lock) && intersect(at(other).range, lock.range);
    }
    locks_.insert(part.flags & flag::head_of_queue ? locks_.begin() : locks_.end(), lock);
    names.push_back(part.lock);
  }
  for (const LockName name : names) {
    if (overlapping) {
      expect(Kind::refused, name, dlm::Status::bad_flags);
      take(name);
    } else if (names.size() > 1) {
      parts_[name] = names;
    }
  }
  if (!overlapping) expect_outcome(names[0], is_grantable(at(names[0])), false);
  follow_rest();
}

void RangeModel::convert(const dlm::Convert& request, const dlm::Effects& effects) {
  begin(effects);
  Lock lock = take(request.lock);
  lock.waiting = true;
  lock.wants = request.mode;
  lock.wanted_range = request.range.value_or(lock.range);
  lock.flags = request.flags | (lock.flags & flag::recovery);
  locks_.push_back(lock);
  expect_outcome(lock.lock, is_compatible(lock), has_rival(lock));
  follow_rest();
}

void RangeModel::adopt(const dlm::Adopt& request, const dlm::Effects& effects) {
  begin(effects);
  expect_new_holder(take(request.orphan), request.lock, request.flags | flag::recovery);
  if (has_range(at(request.lock))) ++seen_["range adopted"];
  follow_rest();
}

void RangeModel::cancel(LockName name, const dlm::Effects& effects) {
  begin(effects);
  expect_end_of_wait(name, dlm::Status::withdrawn);
  follow_rest();
}

void RangeModel::end(LockName name, Leaves leaves, const dlm::Effects& effects) {
  if (!at(name).granted) return cancel(name, effects);
  begin(effects);
  expect(Kind::released, name);
  Lock lock = take(name);
  const dlm::RequestId token{effects_.empty() ? 0 : base::value(effects_.front().token)};
  if (leaves == Leaves::retained_lock) {
    expect_new_holder(lock, {kFailure, token}, flag::retained);
    ++seen_[has_range(lock) ? "range retained" : "whole lock retained"];
  } else if (leaves == Leaves::cached_lock && !lock.waiting && !has_range(lock) &&
             lock.mode != dlm::Mode::nl && lock.slots == 0) {
    const bool reads = lock.mode == dlm::Mode::cr || lock.mode == dlm::Mode::pr;
    lock.mode = lock.wants = reads ? dlm::Mode::pr : dlm::Mode::ex;
    lock.waiting = true;
    const auto prevents = [&](const Lock& other) {
      return blocks(other, lock) || (other.waiting && are_neighbours(other, lock));
    };
    if (std::ranges::none_of(locks_, prevents)) {
      expect_new_holder(lock, {kKeeper, token}, flag::right | flag::notify);
    }
  }
  follow_rest();
}

void RangeModel::strand_rights(const dlm::Effects& effects) {
  for (Lock& lock : locks_) {
    if (lock.flags & flag::right) lock.flags ^= flag::right | flag::stranded;
  }
  resume(effects);
}

void RangeModel::resume(const dlm::Effects& effects) {
  begin(effects);
  follow_rest();
}

// ---- The effects ----

void RangeModel::begin(const dlm::Effects& effects) {
  effects_.assign(effects.begin(), effects.end());
  refused_try_.reset();
}

dlm::Effect RangeModel::expect(Kind kind, LockName name, dlm::Status status) {
  require(!effects_.empty(), name, "lacks an effect");
  const dlm::Effect effect = effects_.front();
  effects_.pop_front();
  if (effect.kind == kind && effect.lock == name && effect.status == status) return effect;
  throw std::logic_error(text(name) + " should be " + std::string(to_string(kind)) + " (" +
                         std::string(to_string(status)) + ")");
}

void RangeModel::expect_outcome(LockName name, bool granted, bool rival) {
  if (granted) return expect_grant(name);
  const std::vector<LockName> parts = parts_of(name);
  dlm::Status status = dlm::Status::ok;
  if (std::ranges::any_of(parts, [&](LockName part) { return is_busy(at(part)); })) {
    status = dlm::Status::would_block;
    if (at(name).flags & flag::no_queue_notify) refused_try_ = at(name);
  } else if (!(at(name).flags & (flag::no_queue | flag::no_deadlock_wait)) &&
             (rival || has_deadlock())) {
    status = dlm::Status::deadlock;
    ++seen_[rival ? "deadlock of conversions" : "deadlock at a request"];
  }
  for (const LockName part : parts) {
    expect(status == dlm::Status::ok ? Kind::queued : Kind::refused, part, status);
    if (status != dlm::Status::ok) stop_waiting(part);
  }
}

void RangeModel::expect_grant(LockName name) {
  for (const LockName part : parts_of(name)) {
    const dlm::Effect effect = expect(Kind::granted, part);
    Lock& lock = at(part);
    require(effect.mode == lock.wants && effect.range == lock.wanted_range, part,
            "is granted something else");
    require(effect.token > last_token_, part, "has an old token");
    lock.token = last_token_ = effect.token;
    lock.granted = true;
    lock.mode = lock.wants;
    lock.range = lock.wanted_range;
    lock.notified = dlm::Mode::nl;
    lock.notified_range = {};
    stop_waiting(part);
  }
}

// The new lock has the mode, the range and the permits of `lock`.
void RangeModel::expect_new_holder(Lock lock, LockName name, dlm::LockFlags flags) {
  lock.lock = name;
  lock.flags = flags;
  lock.orphan = flags == flag::retained;
  lock.owner = {};
  lock.wants = lock.mode;
  lock.wanted_range = lock.range;
  locks_.push_back(lock);
  expect_grant(name);
}

void RangeModel::expect_end_of_wait(LockName name, dlm::Status why) {
  for (const LockName part : parts_of(name)) {
    const bool converts = at(part).granted;
    const dlm::Effect effect = expect(converts ? Kind::reverted : Kind::cancelled, part, why);
    require(!converts || effect.range == at(part).range, part, "reverts to another range");
    stop_waiting(part);
  }
}

// Rule 5. The details for two locks without ranges are in tests/model/lock_model.h.
void RangeModel::follow_notification() {
  const dlm::Effect effect = expect(Kind::blocks, effects_.front().lock);
  Lock& holder = at(effect.lock);
  const auto is_reason = [&](const Lock& waiter) {
    return blocks(holder, waiter) && waiter.wants == effect.mode &&
           waiter.wanted_range == effect.range;
  };
  const bool plain = !has_range(holder) && effect.range.whole();
  const bool has_reason = (refused_try_ && is_reason(*refused_try_)) ||
                          (holder.waiting ? plain : std::ranges::any_of(locks_, is_reason));
  require((holder.flags & flag::notify) && has_reason, holder.lock, "is notified without a reason");
  require(plain || effect.mode > holder.notified, holder.lock, "is notified twice");
  holder.notified = effect.mode;
  holder.notified_range = effect.range;
  if (!plain) ++seen_["notified"];
}

void RangeModel::follow_rest() {
  while (!effects_.empty()) {
    const dlm::Effect effect = effects_.front();
    const LockName name = effect.lock;
    if (effect.kind == Kind::blocks) {
      follow_notification();
    } else if (effect.kind == Kind::granted) {
      require(is_grantable(at(name)), name, "is granted too early");
      ++seen_[parts_.contains(name) ? "parts granted from a queue" : "granted from a queue"];
      expect_grant(name);
    } else if (effect.status == dlm::Status::deadlock) {
      require(has_deadlock(), name, "is in no deadlock");
      ++seen_["deadlock at a grant"];
      expect_end_of_wait(name, dlm::Status::deadlock);
    } else {
      require(std::ranges::any_of(parts_of(name), [&](LockName part) { return is_busy(at(part)); }),
              name, "is not busy");
      ++seen_["try refused after a recall"];
      expect_end_of_wait(name, dlm::Status::would_block);
    }
  }
}

// ---- The state ----

void RangeModel::compare(const dlm::Table& table) const {
  const auto shown = [](const Lock& lock) {
    return std::tie(lock.granted, lock.waiting, lock.mode, lock.wants, lock.token, lock.slots,
                    lock.owner, lock.orphan, lock.range, lock.wanted_range, lock.notified_range);
  };
  require(table.locks() == locks_.size(), {}, "the number of locks differs");
  for (const Lock& lock : locks_) {
    const std::optional<Lock> view = table.find(lock.lock);
    require(view && shown(*view) == shown(lock), lock.lock, "is shown differently");
    require(view->flags == (lock.flags | (has_range(lock) ? flag::ranged : 0)), lock.lock,
            "has other flags");
    if (lock.waiting && !table.has_postponed()) check_nothing_is_due(lock);
  }
  require(!has_deadlock(), {}, "a deadlock remains");
}

void RangeModel::check_nothing_is_due(const Lock& waiter) const {
  require(!is_grantable(waiter), waiter.lock, "waits although it can be granted");
  require(!has_range(waiter) || !is_busy(waiter), waiter.lock, "is a try that keeps waiting");
  for (const Lock& holder : locks_) {
    if (holder.waiting || !(holder.flags & flag::notify) || !blocks(holder, waiter)) continue;
    if (!has_range(holder) && !has_range(waiter)) continue;
    require(holder.notified >= waiter.wants, holder.lock, "has not been notified");
  }
}

std::size_t RangeModel::index_of(LockName name) const {
  const auto found = std::ranges::find(locks_, name, &Lock::lock);
  require(found != locks_.end(), name, "is unknown");
  return static_cast<std::size_t>(found - locks_.begin());
}

RangeModel::Lock RangeModel::take(LockName name) {
  const Lock lock = at(name);
  std::erase_if(locks_, [&](const Lock& other) { return other.lock == name; });
  return lock;
}

void RangeModel::stop_waiting(LockName name) {
  Lock& lock = at(name);
  lock.waiting = false;
  lock.wants = dlm::Mode::nl;
  lock.wanted_range = {};
  parts_.erase(name);
  if (!lock.granted) take(name);
}

std::vector<LockName> RangeModel::parts_of(LockName name) const {
  return parts_.contains(name) ? parts_.at(name) : std::vector{name};
}

}  // namespace model
