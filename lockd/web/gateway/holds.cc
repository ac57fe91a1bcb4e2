#include "lockd/web/gateway/holds.h"

namespace lockd::web::gateway {

Refusal hold_is_gone() {
  return {Error::gone,
          "this caller holds no lock with this id on this server; stop using the protected "
          "resource, and take the lock again"};
}

Holds::Hold* Holds::find(CallId call) {
  const auto found = holds_.find(call);
  return found == holds_.end() ? nullptr : &found->second;
}

Holds::Hold* Holds::find(RequestId request) {
  const auto found = by_request_.find(request);
  return found == by_request_.end() ? nullptr : find(found->second);
}

Holds::Hold* Holds::find(const std::string& secret) {
  const auto found = by_secret_.find(secret);
  return found == by_secret_.end() ? nullptr : find(found->second);
}

void Holds::start(Instant now, CallId call, const Take& take) {
  by_secret_.emplace(take.hold, call);
  acquire(now,
          holds_.emplace(call, Hold{call, take.hold, Waiting{take.lock, take.once, take.clock}})
              .first->second);
}

void Holds::acquire(Instant now, Hold& hold) {
  const auto request = machine_.acquire(now, std::get<Waiting>(hold.state).lock);
  if (!request) return refuse(now, hold, refusal_of(request.error()));
  hold.request = *request;
  by_request_.emplace(*request, hold.call);
}

void Holds::start(Instant now, CallId call, const Renew& renew) {
  Hold* hold = find(renew.hold);
  if (hold != nullptr && !hold->revocation.empty())
    return replies_.push_back(
        {call, Refusal{Error::gone, hold->revocation + "; stop using the protected resource"}});
  if (hold == nullptr || std::holds_alternative<Expiring>(hold->state))
    return replies_.push_back({call, hold_is_gone()});
  Renewed renewed;
  if (std::holds_alternative<Holding>(hold->state))
    renewed.valid_for = promise(now, *hold, renew.clock);
  replies_.push_back({call, renewed});
}

// The session's deadline never moves back, so the new promise covers all earlier ones.
Duration Holds::promise(Instant now, Hold& hold, ClientClock clock) {
  const Duration left = machine_.valid_for(now, hold.request);
  hold.state = Holding{{now, left + machine_.margin()}};
  hold.deadline = now + base::on_slewed_clock(left);
  return time_for(clock, left);
}

void Holds::start(Instant now, CallId call, const Keep& keep) {
  const Hold* hold = find(keep.hold);
  if (hold == nullptr || !std::holds_alternative<Holding>(hold->state))
    return replies_.push_back({call, hold_is_gone()});
  const auto operation = machine_.keep(now, {hold->request, keep.milliseconds});
  if (!operation) return replies_.push_back({call, refusal_of(operation.error())});
  keeps_.emplace(*operation, call);
}

// The reply waits for the cluster, so that the caller's next try elsewhere finds the lock free.
void Holds::start(Instant now, CallId call, const Release& release) {
  Hold* hold = find(release.hold);
  if (hold != nullptr && std::holds_alternative<Waiting>(hold->state)) {
    refuse(now, *hold,
           {Error::gone,
            "the request was cancelled because its id was released before the lock was granted"});
  } else if (hold != nullptr) {
    if (std::holds_alternative<Holding>(hold->state))
      replies_.push_back({hold->call, Ended{false}});
    if (const auto operation = remove(now, *hold, release.lost)) {
      releases_.emplace(*operation, call);
      on_release_(now, release.hold);
      return;
    }
  }
  replies_.push_back({call, Freed{false}});
}

void Holds::abandon(Instant now, CallId call) {
  Hold* hold = find(call);
  if (hold == nullptr) return;
  if (std::holds_alternative<Waiting>(hold->state)) {
    remove(now, *hold);
  } else if (std::holds_alternative<Holding>(hold->state)) {
    let_expire(now, *hold);
  }
}

// The caller may still rely on the lock [safety rule 76].
void Holds::let_expire(Instant now, Hold& hold) {
  const base::MinimumWait promised = std::get<Holding>(hold.state).promise;
  hold.state = Expiring{promised};
  timers_.emplace(promised.due(now), hold.call);
}

void Holds::refuse(Instant now, Hold& hold, const Refusal& refusal) {
  replies_.push_back({hold.call, refusal});
  remove(now, hold);
}

// Returns the release operation if the lock was held.
std::optional<RequestId> Holds::remove(Instant now, Hold& hold, bool lost) {
  std::optional<RequestId> operation;
  const bool is_requested = by_request_.erase(hold.request) > 0;
  if (!std::holds_alternative<Waiting>(hold.state)) {
    // The caller has counted from before its request, so its deadline is earlier [safety rule 102].
    const bool overdue = base::elapsed_at_most(hold.deadline, now) >= -machine_.margin();
    const base::LockFlags flags = lost || overdue ? base::lock_flag::lost : 0;
    if (const auto released = machine_.release(now, hold.request, flags)) operation = *released;
  } else if (is_requested) {
    machine_.forget(now, hold.request);
  }
  by_secret_.erase(hold.secret);
  holds_.erase(holds_.find(hold.call));
  return operation;
}

void Holds::refuse_pending(Instant now, const Refusal& refusal) {
  for (auto next = holds_.begin(); next != holds_.end();) {
    Hold& hold = (next++)->second;
    if (std::holds_alternative<Waiting>(hold.state)) refuse(now, hold, refusal);
  }
  for (const auto& [operation, call] : std::exchange(keeps_, {}))
    replies_.push_back({call, refusal});
  for (const auto& [operation, call] : std::exchange(releases_, {}))
    replies_.push_back({call, Freed{true}});
}

void Holds::on(Instant now, const Granted& granted) {
  Hold* hold = find(granted.request);
  if (hold == nullptr) return;
  const Duration valid_for = promise(now, *hold, std::get<Waiting>(hold->state).clock);
  replies_.push_back({hold->call, Held{hold->secret, granted.token, valid_for}, false});
}

void Holds::on(Instant, const liblock::Blocked& blocked) {
  const Hold* hold = find(blocked.request);
  if (hold != nullptr && std::holds_alternative<Holding>(hold->state))
    replies_.push_back({hold->call, Wanted{}, false});
}

void Holds::on(Instant now, const Failed& failed) {
  Hold* hold = find(failed.request);
  if (hold == nullptr) return;
  by_request_.erase(failed.request);
  if (failed.failure == Failure::busy && std::get<Waiting>(hold->state).once)
    return check_refused_job(now, *hold);
  refuse(now, *hold, refusal_of(failed.failure, failed.advice));
}

void Holds::skip_or_retry(Instant now, CallId call, const auto& answer) {
  Hold* job = find(call);
  if (job == nullptr) return;
  if (std::get<Waiting>(job->state).check.is_busy(answer))
    return refuse(now, *job, {Error::busy, "the job is running elsewhere, or has just run"});
  timers_.emplace(now.boot + BusyCheck::kRetryInterval, call);
}

void Holds::check_refused_job(Instant now, const Hold& hold) {
  const LockRequest& lock = std::get<Waiting>(hold.state).lock;
  const auto on_page = [this, call = hold.call](Instant then, const protocol::ShowPage& page) {
    if (page.refusal.empty()) return skip_or_retry(then, call, page);
    lookups_.status(then, [this, call](Instant later, const protocol::Status& status) {
      skip_or_retry(later, call, status);
    });
  };
  lookups_.show(now, {lock.lockspace, lock.resource}, on_page);
}

// The hold stays, because the session must not be closed within the margin.
void Holds::on(Instant now, const GrantLost& lost) {
  Hold* hold = find(lost.request);
  if (hold == nullptr || !std::holds_alternative<Holding>(hold->state)) return;
  replies_.push_back({hold->call, Ended{true, !hold->revocation.empty()}});
  let_expire(now, *hold);
}

// The caller's deadline comes before the gateway's, so it would never learn the reason from
// GrantLost.
void Holds::on(Instant now, const liblock::Revoked& revoked) {
  for (const RequestId request : revoked.grants) {
    if (Hold* hold = find(request)) hold->revocation = revoked.cause;
    on(now, GrantLost{request});
  }
}

void Holds::on(Instant, const Released& released) {
  if (const auto call = releases_.extract(released.operation))
    replies_.push_back({call.mapped(), Freed{true}});
}

void Holds::on(Instant, const Done& done) {
  const auto call = keeps_.extract(done.operation);
  if (!call) return;
  if (done.failure)
    return replies_.push_back({call.mapped(), refusal_of(*done.failure, done.advice)});
  replies_.push_back({call.mapped(), Kept{}});
}

void Holds::handle_timeout(Instant now) {
  while (!timers_.empty() && timers_.begin()->first <= now.boot) {
    Hold* hold = find(timers_.begin()->second);
    timers_.erase(timers_.begin());
    if (hold == nullptr) continue;
    const auto* expiring = std::get_if<Expiring>(&hold->state);
    if (expiring == nullptr) {
      acquire(now, *hold);
    } else if (expiring->promise.over(now)) {
      remove(now, *hold);
    } else {
      timers_.emplace(expiring->promise.due(now), hold->call);
    }
  }
}

std::optional<Duration> Holds::next_timeout() const {
  return timers_.empty() ? std::nullopt : std::optional(timers_.begin()->first);
}

}  // namespace lockd::web::gateway
