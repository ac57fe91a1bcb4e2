// HOLD: a confirmed minimum hold is in the order once, and lasts its time. The other checks treat
// it as an exclusive request at the head of the queue.
#include "tests/sim/lock_checker_impl.h"

namespace sim {

void LockChecker::Impl::client_keeps(LockName name, RequestId operation, TrueTime until) {
  asked_holds_[{name.session, operation}] = {locks_[name].resource, until};
}

void LockChecker::Impl::client_kept(TrueTime at, LockName request) {
  const auto asked = asked_holds_.find(request);
  if (asked == asked_holds_.end() || asked->second.ordered) return;
  report("HOLD", text(at) + text(request) + " is confirmed, but the order has no such hold");
}

void LockChecker::Impl::begin_hold(const Applied& applied, const OrderedHold& ordered) {
  const auto asked = asked_holds_.find(ordered.request);
  if (asked == asked_holds_.end() || std::exchange(asked->second.ordered, true)) {
    return report("HOLD",
                  text(applied.at) + text(ordered.hold) + " is a hold that nobody asked for");
  }
  add_hold(ordered.hold, asked->second.resource, asked->second.until);
}

void LockChecker::Impl::add_hold(LockName name, std::size_t resource, TrueTime until) {
  holds_until_[name] = until;
  Lock& lock = locks_[name] = {};
  lock.asked = lock.over = true;  // No program relies on it.
  lock.resource = resource;
  lock.mode = Mode::ex;
  lock.flags = base::lock_flag::head_of_queue;
}

void LockChecker::Impl::adjust_holds(const Applied& applied) {
  for (const LockName name : applied.adjusted_holds) {
    const auto queued = std::ranges::find_if(applied.effects, [&](const OrderedEffect& one) {
      return one.effect.lock == name && one.effect.kind != dlm::Effect::Kind::released &&
             one.effect.kind != dlm::Effect::Kind::cancelled;
    });
    if (queued != applied.effects.end() && (!holds_until_.contains(name) || locks_[name].gone)) {
      add_hold(name, resource_of(queued->resource), TrueTime{});
    } else {
      holds_until_[name] = TrueTime{};
    }
  }
}

void LockChecker::Impl::put_gates_before_holds(const Applied& applied) {
  for (const LockName name : applied.adjusted_holds) {
    const bool is_restored = locks_[name].queued_at == applied.place;
    if (!is_restored) continue;
    std::ranges::stable_partition(resources_[locks_[name].resource].waiting, [&](LockName one) {
      return applied.retention.gates.contains(one);
    });
  }
}

void LockChecker::Impl::check_hold_freed(const Applied& applied, LockName name) {
  const auto until = holds_until_.find(name);
  if (until == holds_until_.end() || applied.at >= until->second) return;
  report("HOLD", text(applied.at) + text(name) + " is a hold that ends before its time");
}

}  // namespace sim
