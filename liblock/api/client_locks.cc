// The part of liblock/api/client.h that takes locks and gives them back, joins and leaves
// lockspaces, drops orphans and recovers failures.
#include <algorithm>
#include <string>
#include <utility>

#include "liblock/api/client.h"
#include "liblock/api/clocks.h"
#include "liblock/api/refusals.h"

namespace liblock {

namespace {

// What a cancellation may take beyond the caller's time-out, before the machine finishes it alone:
// a healthy ring needs a few milliseconds.
constexpr Duration kCancelPatience = std::chrono::milliseconds(100);

// Has its answer without anybody giving anything back.
bool answered_at_once(LockFlags flags) {
  return (flags & (base::lock_flag::no_queue | base::lock_flag::adopt_orphan)) != 0;
}

}  // namespace

// ---- Acquires ----

template <typename Asked>
int Client::refused(CallError error, const Asked& request) {
  if (error == CallError::invalid) advice_ = why_invalid(request);
  if (error == CallError::limit) advice_ = why_full();
  return error_of(error);
}

std::optional<Granted> Client::take_lent(Instant now, const LockRequest& request) {
  auto lent = machine_.take_lent(now, request, read_clocks);
  if (lent) hot_.on_lent(now.boot, request.resource);
  return lent;
}

ClientMachine::Asked Client::begin_acquire(const LockRequest& request) {
  const Instant now = read_clocks();
  auto asked = machine_.acquire(now, request);
  if (asked && options_.under_rights && request.plain())
    hot_.on_request(now.boot, request.resource, *asked);
  return asked;
}

// A destructor in C++ never waits for its release, so the next request does. Returns whether there
// was such a release and it has been confirmed.
bool Client::await_hot_release(Lock& lock, const LockRequest& request) {
  const auto release = hot_.release_before(request.resource);
  if (!release || !waiters_.contains(*release)) return false;
  return wait(lock, after(HotLocks::kPauseMax), [&] { return !waiters_.contains(*release); });
}

int Client::acquire(const LockRequest& request, const Waiting& how, Notify notify,
                    lock_outcome& outcome) {
  Call lock(*this);
  const bool at_once = answered_at_once(request.flags);
  if (const int error = may_wait(how, at_once); error != 0) return outcome.error = error;
  const Instant now = read_clocks();
  auto lent = take_lent(now, request);
  if (!lent && !at_once && !how.timeout && await_hot_release(lock, request))
    lent = take_lent(read_clocks(), request);
  if (lent) {
    if (how.id != nullptr) __atomic_store_n(how.id, base::value(lent->request), __ATOMIC_RELEASE);
    outcome = as_held(lent->request, 0);
    work_if_due(now);
    return 0;
  }
  const auto asked = begin_acquire(request);
  if (!asked) return outcome.error = refused(asked.error(), request);
  if (notify.wanted()) notify_[*asked] = notify;
  std::vector<lock_outcome> outcomes;
  await(*asked, 1);
  wait_for_acquire(lock, *asked, how, at_once, outcomes);
  outcome = outcomes.front();
  return outcome.error;
}

int Client::acquire_all(const AllRequest& request, const Waiting& how,
                        const std::vector<Notify>& notify, std::vector<lock_outcome>& outcomes) {
  Call lock(*this);
  const bool at_once = answered_at_once(request.flags);
  if (const int error = may_wait(how, at_once); error != 0) return error;
  const auto asked = machine_.acquire_all(read_clocks(), request);
  if (!asked) return refused(asked.error(), request);
  for (std::size_t i = 0; i < notify.size(); ++i) {
    if (notify[i].wanted()) notify_[base::part_of(*asked, i)] = notify[i];
  }
  await(*asked, request.parts.size());
  return wait_for_acquire(lock, *asked, how, at_once, outcomes);
}

int Client::acquire_async(const LockRequest& request, Notify notify, Callback callback,
                          std::uint64_t* id) {
  Call lock(*this);
  if (due_.full()) return untold();
  if (const int error = keep_renewed(); error != 0) return error;
  if (const auto lent = take_lent(read_clocks(), request)) {
    if (id != nullptr) *id = base::value(lent->request);
    return complete_at_once(lent->request, callback, *lent);
  }
  const auto asked = begin_acquire(request);
  if (!asked) return refused(asked.error(), request);
  if (notify.wanted()) notify_[*asked] = notify;
  await(*asked, 1);
  if (id != nullptr) *id = base::value(*asked);
  return finish(lock, asked, callback);
}

int Client::acquire_all_async(const AllRequest& request, const std::vector<Notify>& notify,
                              Callback callback, std::uint64_t* first) {
  Call lock(*this);
  if (due_.full()) return untold();
  if (const int error = keep_renewed(); error != 0) return error;
  const auto asked = machine_.acquire_all(read_clocks(), request);
  if (!asked) return refused(asked.error(), request);
  for (std::size_t i = 0; i < notify.size(); ++i) {
    if (notify[i].wanted()) notify_[base::part_of(*asked, i)] = notify[i];
  }
  await(*asked, request.parts.size());
  if (first != nullptr) *first = base::value(*asked);
  return finish(lock, asked, callback);
}

// Of a program that asks and never dispatches.
int Client::untold() {
  advice_ = std::to_string(kCompletionsDueMax) + " callbacks are pending: call lock_dispatch().";
  return LOCK_ERROR_LIMIT;
}

// A lock that was lent: its outcome is known, and told like any other.
template <typename Outcome>
int Client::complete_at_once(RequestId operation, const Callback& callback,
                             const Outcome& outcome) {
  await(operation, 1);
  waiters_.at(operation).thread = false;
  waiters_.at(operation).callback = callback;
  on(outcome);
  finish_turn();
  return 0;
}

// Outcomes that are not known yet.
void Client::await(RequestId operation, std::size_t parts) {
  Waiter& waiter = waiters_[operation];
  waiter.thread = true;
  for (std::size_t i = 0; i < parts; ++i) {
    lock_outcome outcome{};
    outcome.size = sizeof outcome;
    outcome.grant.id = base::value(operation) + i;
    waiter.outcomes.push_back(outcome);
  }
}

// Whether a call that may wait is to begin.
int Client::may_wait(const Waiting& how, bool at_once) {
  return !at_once && stopped(how.stop) ? int{LOCK_ERROR_CANCELLED} : keep_renewed();
}

bool Client::stopped(const int* stop) const {
  return interrupted_.load(std::memory_order_relaxed) ||
         (stop != nullptr && __atomic_load_n(stop, __ATOMIC_ACQUIRE) != 0);
}

int Client::wait_for_acquire(Lock& lock, RequestId first, Waiting how, bool at_once,
                             std::vector<lock_outcome>& outcomes) {
  if (at_once && !how.timeout) how.timeout = options_.answer_timeout;
  if (how.id != nullptr) __atomic_store_n(how.id, base::value(first), __ATOMIC_RELEASE);
  const Waiter& waiter = waiters_.at(first);
  const auto given_up = [&] { return !at_once && stopped(how.stop); };
  wait(lock, after(how.timeout), [&] { return waiter.done || given_up(); });
  const bool in_time = waiter.done;
  int error = at_once ? LOCK_ERROR_DAEMON_GONE : LOCK_ERROR_TIMEOUT;
  if (!in_time) {
    if (given_up()) error = LOCK_ERROR_CANCELLED;
    if (machine_.primary()) {
      withdraw(lock, first, first);
    } else if (error != LOCK_ERROR_CANCELLED) {
      error = unavailable();
    }
  }
  const auto failed_as = [&](int why) {
    for (lock_outcome& outcome : outcomes) {
      outcome.error = why;
      outcome.grant.token = 0;
    }
  };
  outcomes = waiter.outcomes;
  if (!waiter.done) {
    machine_.forget(read_clocks(), first);
    failed_as(error);
  } else if (in_time || outcomes.front().error != LOCK_ERROR_CANCELLED) {
    error = recheck(outcomes);
  } else {
    failed_as(error);
  }
  if (error != 0) forget_notify(outcomes);
  finish_turn();
  waiters_.erase(first);
  return error;
}

// The outcome is what was ordered first, the grant or the cancellation.
void Client::withdraw(Lock& lock, RequestId operation, RequestId acquire) {
  (void)machine_.cancel(read_clocks(), acquire);
  const Waiter& waiter = waiters_.at(operation);
  wait(lock, read_clocks().boot + kCancelPatience,
       [&] { return waiter.done || !machine_.primary(); });
}

// Between the grant and the return of the call the lease may have ended, and then it was no grant.
int Client::recheck(std::vector<lock_outcome>& outcomes) {
  const Instant now = read_clocks();
  for (const lock_outcome& outcome : outcomes) {
    if (outcome.error != 0) return outcome.error;
  }
  const bool held = std::all_of(outcomes.begin(), outcomes.end(), [&](const lock_outcome& one) {
    return machine_.valid_for(now, RequestId{one.grant.id}) > Duration::zero();
  });
  if (held) return 0;
  for (lock_outcome& outcome : outcomes) {
    machine_.forget(now, RequestId{outcome.grant.id});
    outcome.error = LOCK_ERROR_LOST;
    outcome.grant.token = 0;
  }
  return LOCK_ERROR_LOST;
}

void Client::forget_notify(const std::vector<lock_outcome>& outcomes) {
  for (const lock_outcome& outcome : outcomes) notify_.erase(RequestId{outcome.grant.id});
}

int Client::cancel(std::uint64_t id) {
  Call lock(*this);
  const auto cancelled = machine_.cancel(read_clocks(), RequestId{id});
  if (!cancelled) return error_of(cancelled.error());
  finish_turn();
  return 0;
}

int Client::keep(const lock_grant& grant, std::uint32_t milliseconds,
                 std::optional<Callback> callback) {
  Call lock(*this);
  operations::KeepLock request{RequestId{grant.id}, milliseconds};
  advice_.clear();
  if (!request.has_valid_time()) {
    advice_ = "A minimum hold must last from 1 millisecond to 24 hours.";
    request.milliseconds = 0;  // The caller must not reach KeepLock::kEnd by accident.
  }
  if (const Grant* held = machine_.grant(request.lock); held != nullptr && !held->range().whole())
    advice_ = "A lock with a range cannot have a minimum hold.";
  return finish(lock, machine_.keep(read_clocks(), request), callback);
}

int Client::end_own_holds(const lock_grant& grant) {
  Call lock(*this);
  const operations::KeepLock request{RequestId{grant.id}, operations::KeepLock::kEnd};
  return finish(lock, machine_.keep(read_clocks(), request), std::nullopt);
}

// ---- Conversions ----

int Client::refused(CallError error, RequestId acquire, const LockConversion& conversion) {
  if (error == CallError::invalid) advice_ = why_invalid(*machine_.grant(acquire), conversion);
  if (error == CallError::limit) advice_ = why_full();
  return error_of(error);
}

std::optional<base::Range> Client::range_of(const lock_grant& grant) {
  Call lock(*this);
  const Grant* held = machine_.grant(RequestId{grant.id});
  return held == nullptr ? std::nullopt : std::optional(held->range());
}

int Client::convert(const lock_grant& grant, const LockConversion& conversion, const Waiting& how,
                    Notify notify, lock_outcome& outcome) {
  Call lock(*this);
  const RequestId acquire{grant.id};
  const bool at_once = answered_at_once(conversion.flags);
  if (const int error = may_wait(how, at_once); error != 0) {
    outcome = as_held(acquire, error);
    return error;
  }
  const auto asked = machine_.convert(read_clocks(), acquire, conversion);
  if (!asked) {
    outcome = as_held(acquire, refused(asked.error(), acquire, conversion));
    return outcome.error;
  }
  notify_.erase(acquire);
  if (notify.wanted()) notify_[acquire] = notify;
  const Timeout timeout = at_once && !how.timeout ? options_.answer_timeout : how.timeout;
  await(*asked, 1);
  const Waiter& waiter = waiters_.at(*asked);
  const auto given_up = [&] { return !at_once && stopped(how.stop); };
  wait(lock, after(timeout), [&] { return waiter.done || given_up(); });
  const bool late = !waiter.done && !given_up();
  if (!waiter.done && machine_.primary()) withdraw(lock, *asked, acquire);
  if (!waiter.done) {
    outcome = as_held(acquire, unavailable());
    machine_.forget_operation(read_clocks(), *asked);
  } else {
    outcome = waiter.outcomes.front();
    if (late && outcome.error == LOCK_ERROR_CANCELLED) outcome.error = LOCK_ERROR_TIMEOUT;
    const bool held = machine_.valid_for(read_clocks(), acquire) > Duration::zero();
    if (!held && outcome.error == 0) outcome.error = LOCK_ERROR_LOST;
    if (!held) outcome.grant.token = 0;
  }
  finish_turn();
  waiters_.erase(*asked);
  return outcome.error;
}

int Client::convert_async(const lock_grant& grant, const LockConversion& conversion, Notify notify,
                          Callback callback) {
  Call lock(*this);
  const RequestId acquire{grant.id};
  const auto asked = machine_.convert(read_clocks(), acquire, conversion);
  if (!asked) return refused(asked.error(), acquire, conversion);
  notify_.erase(acquire);
  if (notify.wanted()) notify_[acquire] = notify;
  await(*asked, 1);
  waiters_.at(*asked).conversion = true;
  return finish(lock, asked, callback);
}

lock_outcome Client::as_held(RequestId acquire, int error) const {
  lock_outcome outcome{};
  outcome.size = sizeof outcome;
  outcome.error = error;
  outcome.grant.id = base::value(acquire);
  if (const Grant* grant = machine_.grant(acquire)) {
    outcome.grant.token = base::value(grant->token());
    outcome.mode = static_cast<lock_mode>(grant->mode());
  }
  return outcome;
}

// ---- Releases ----

// The destructors of C++ guards pass FORCE. That flag matters only for a lock that waits or
// converts, and the machine never gives back such a lock in this way.
bool Client::give_back_lent(const lock_grant& grant, LockFlags flags) {
  return (flags & ~(base::lock_flag::force | base::lock_flag::aborted)) == 0 &&
         machine_.give_back_lent(read_clocks(), RequestId{grant.id});
}

ClientMachine::Asked Client::begin_release(const lock_grant& grant, LockFlags flags,
                                           const std::optional<ValueBlock>& value) {
  if ((flags & base::lock_flag::force) == 0) read_if_lost(grant);
  const Instant now = read_clocks();
  auto asked = machine_.release(now, RequestId{grant.id}, flags, value);
  if (!asked) return asked;
  notify_.erase(RequestId{grant.id});
  hot_.on_release(now.boot, RequestId{grant.id}, *asked);
  return asked;
}

int Client::release(const lock_grant& grant, LockFlags flags,
                    const std::optional<ValueBlock>& value) {
  Call lock(*this);
  if (give_back_lent(grant, flags)) return 0;
  return finish(lock, begin_release(grant, flags, value), std::nullopt);
}

int Client::release_async(const lock_grant& grant, LockFlags flags,
                          const std::optional<ValueBlock>& value, Callback callback) {
  Call lock(*this);
  const RequestId acquire{grant.id};
  if (give_back_lent(grant, flags))
    return complete_at_once(acquire, callback, Released{acquire, true, acquire});
  return finish(lock, begin_release(grant, flags, value), callback);
}

int Client::release_nowait(const lock_grant& grant, LockFlags flags,
                           const std::optional<ValueBlock>& value) {
  Call lock(*this);
  if (give_back_lent(grant, flags)) return 0;
  const auto asked = begin_release(grant, flags, value);
  if (!asked) return error_of(asked.error());
  await(*asked, 1);
  finish_turn();
  Waiter& waiter = waiters_.at(*asked);
  if (waiter.done || !may_confirm_later(grant)) return wait_for_answer(lock, *asked);
  waiter.thread = false;
  waiter.delays_close = true;
  return 0;
}

// With a callback, it is told of the outcome; without one, this thread waits for it.
int Client::finish(Lock& lock, const base::Result<RequestId, CallError>& asked,
                   const std::optional<Callback>& callback) {
  if (!asked) return error_of(asked.error());
  if (waiters_.count(*asked) == 0) await(*asked, 1);
  if (!callback) return wait_for_answer(lock, *asked);
  waiters_.at(*asked).thread = false;
  waiters_.at(*asked).callback = *callback;
  finish_turn();
  return 0;
}

int Client::wait_for_answer(Lock& lock, RequestId operation) {
  const Waiter& waiter = waiters_.at(operation);
  const bool answered = wait(lock, after(options_.answer_timeout), [&] { return waiter.done; });
  const int error = answered ? waiter.outcomes.front().error : unavailable();
  if (!answered) machine_.forget_operation(read_clocks(), operation);
  waiters_.erase(operation);
  return error;
}

int Client::drop_orphans(std::string_view lockspace, base::NodeId node, std::uint32_t pid,
                         std::optional<Callback> callback) {
  Call lock(*this);
  return finish(lock, machine_.drop_orphans(read_clocks(), lockspace, node, pid), callback);
}

int Client::join(std::string_view lockspace, protocol::JoinKind kind, std::uint16_t permissions,
                 std::optional<Callback> callback) {
  Call lock(*this);
  if (const int error = keep_renewed(); error != 0) return error;
  return finish(lock, machine_.join(read_clocks(), lockspace, kind, permissions), callback);
}

int Client::set_permissions(std::string_view lockspace, std::uint16_t permissions) {
  Call lock(*this);
  return finish(lock, machine_.set_permissions(read_clocks(), lockspace, permissions),
                std::nullopt);
}

int Client::revoke(const operations::Revoke& grant) {
  Call lock(*this);
  advice_.clear();
  return finish(lock, machine_.revoke(read_clocks(), grant), std::nullopt);
}

int Client::leave(std::string_view lockspace, bool force, std::optional<Callback> callback) {
  Call lock(*this);
  return finish(lock, machine_.leave(read_clocks(), lockspace, force), callback);
}

// ---- Recovery ----

int Client::recover(const operations::Recover& step) {
  Call lock(*this);
  return finish(lock, machine_.recover(read_clocks(), step), std::nullopt);
}

int Client::confirm_fencing(const operations::ConfirmFencing& machine) {
  Call lock(*this);
  return finish(lock, machine_.confirm_fencing(read_clocks(), machine), std::nullopt);
}

int Client::adopt_each(const std::vector<LockRequest>& adoptions, std::vector<lock_grant>& grants) {
  Call lock(*this);
  int error = keep_renewed();
  std::vector<RequestId> requests;
  for (std::size_t i = 0; i < adoptions.size() && error == 0; ++i) {
    if (const auto asked = machine_.acquire(read_clocks(), adoptions[i])) {
      await(requests.emplace_back(*asked), 1);
    } else {
      error = refused(asked.error(), adoptions[i]);
    }
  }
  for (const RequestId request : requests) {
    if (error != 0) {
      machine_.forget(read_clocks(), request);
      waiters_.erase(request);
      continue;
    }
    std::vector<lock_outcome> outcomes;
    error = wait_for_acquire(lock, request, {}, true, outcomes);
    if (error == 0) grants.push_back(outcomes.front().grant);
  }
  finish_turn();
  return error;
}

int Client::release_each(const std::vector<lock_grant>& grants) {
  Call lock(*this);
  int error = 0;
  std::vector<RequestId> releases;
  for (const lock_grant& grant : grants) {
    if (const auto asked = machine_.release(read_clocks(), RequestId{grant.id})) {
      await(releases.emplace_back(*asked), 1);
    } else if (error == 0) {
      error = error_of(asked.error());
    }
  }
  for (const RequestId release : releases) {
    if (error == 0) error = wait_for_answer(lock, release);
    waiters_.erase(release);
  }
  finish_turn();
  return error;
}

bool Client::pause(Duration time, const int* stop) {
  Call lock(*this);
  return !wait(lock, after(time), [&] { return stopped(stop); });
}

}  // namespace liblock
