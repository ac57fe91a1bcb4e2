// Follows retained locks and closed lockspaces in the order, so that all other checks apply to
// them. FREE: no lock is retained that its program never had, or has released in time.
#include "tests/sim/lock_checker_impl.h"

namespace sim {

void LockChecker::Impl::note_failures(const Applied& applied) {
  const OrderedRetention& retention = applied.retention;
  for (const auto& [session, daemon] : applied.attached) sessions_[session].unreachable.reset();
  for (const SessionId id : retention.unreachable) note_unreachable(sessions_[id]);
  for (const auto& [name, resource] : retention.gates) {
    const std::size_t on = resource_of(resource);
    if (contains(resources_[on].waiting, name)) continue;
    failures_.insert(name.session);
    resources_[on].waiting.push_back(name);
    locks_[name].granted_on = on;
  }
  for (const OrderedEffect& ordered : applied.effects) {
    const auto found = locks_.find(ordered.effect.lock);
    if (found == locks_.end() || !found->second.asked) continue;
    Lock& lock = found->second;
    // After a conversion or an adoption, the table cannot tell which grants were reported.
    auto& unreachable = sessions_[found->first.session].unreachable;
    const bool adopts = (lock.flags & base::lock_flag::adopt_orphan) != 0 && !lock.granted;
    if (unreachable && (adopts || asked_conversion(lock, ordered.effect.request)))
      unreachable = applied.place;
    if (lock.recovery && contains(retention.repaired_first, resources_[lock.resource].lockspace))
      lock.flags |= base::lock_flag::no_order;
    const auto closed = retention.closed.find(resources_[lock.resource].lockspace);
    if (closed == retention.closed.end() || holds_until_.contains(found->first)) continue;
    lock.closed_by = closed->second;
    lock.flags &=
        ~(base::lock_flag::no_order | base::lock_flag::head_of_queue | base::lock_flag::expedite);
    if (lock.recovery) lock.flags |= base::lock_flag::no_order;
  }
}

void LockChecker::Impl::note_unreachable(Session& session) {
  if (!session.unreachable) session.unreachable = frontier_;
}

void LockChecker::Impl::note_departures(const Activation& activation) {
  for (auto& [id, session] : sessions_) {
    if (contains(activation.departed, session.at.node)) note_unreachable(session);
  }
}

void LockChecker::Impl::retain(const Applied& applied, LockName old_name, LockName new_name) {
  check_need_to_retain(applied, old_name);
  if (failures_.insert(new_name.session).second) sessions_[new_name.session] = {};
  sessions_[new_name.session].ended = true;
  const Lock& old_lock = locks_.at(old_name);
  Lock& lock = locks_[new_name] = {};
  lock.over = lock.granted = lock.held = true;
  lock.resource = lock.granted_on = old_lock.granted_on;
  lock.granted_mode = old_lock.granted_mode;
  lock.granted_range = old_lock.granted_range;
  lock.slots = old_lock.slots;
  lock.token = Token{base::value(new_name.acquired_by)};
  Resource& resource = resources_[lock.granted_on];
  resource.holders[number(lock.granted_mode)].push_back(new_name);
  if (lock.granted_mode >= Mode::pw && lock.granted_range.whole()) resource.marked = true;
}

void LockChecker::Impl::check_need_to_retain(const Applied& applied, LockName name) {
  const Lock& lock = locks_.at(name);
  const Session& session = sessions_.at(name.session);
  const auto wrong = [&](const std::string& what) {
    report("FREE",
           text(applied.at) + text(name) + " is retained by " + text(applied.place) + ", " + what);
  };
  if (lock.granted_mode == Mode::nl) wrong("but it is a null lock");
  if (!contains(applied.retention.lockspaces, lock.lockspace) && !lock.lockspace.empty())
    wrong("but nobody has marked its lockspace");
  if (lock.recovery || lock.adopts) return;
  // An unreported persistent lock becomes an ordinary orphan, and can then be retained like any.
  const bool is_orphan = (lock.ordered_flags & base::lock_flag::persistent) != 0 &&
                         session.ended_by != OrderedPlace{} && session.ended_by < applied.place;
  if (!is_orphan && session.unreachable && lock.held_from > *session.unreachable)
    wrong("but its program cannot have heard of it");
  if (!lock.released_in_time || session.revoked || session.forced || session.closed) return;
  // A release can be lost together with its session. The rule NFE judges whether that may happen.
  if (session.ended && applied.at > session.deadline) return;
  const bool undisturbed =
      undisturbed_from_ &&
      lock.ok_at > std::max(*undisturbed_from_, slow_disk_until_) + std::chrono::seconds(1);
  // An HTTP caller's release counts as lost from a margin before its deadline [safety rule 102].
  const bool has_library = !lock.machine.empty();
  if (undisturbed || (has_library && !session.ended))
    wrong("but its program has released it in time");
}

void LockChecker::Impl::take_retained(const Applied& applied, LockName name) {
  Lock& lock = locks_.at(name);
  Lock& adopted = locks_[*lock.adopts];
  if (!erase(resources_[lock.granted_on].holders[number(lock.mode)], *lock.adopts) ||
      adopted.granted_range != lock.wanted_range) {
    report("RETAIN", text(applied.at) + text(name) + " adopts a lock that was not retained");
  }
  adopted.held = false;
  adopted.gone = true;
  lock.slots = adopted.slots;
}

// After a cold start, a session can get the id of a failure that was never reported.
void LockChecker::Impl::forget_failures() {
  std::erase_if(locks_, [&](const auto& one) { return failures_.contains(one.first.session); });
  for (const SessionId id : std::exchange(failures_, {})) sessions_.erase(id);
}

}  // namespace sim
