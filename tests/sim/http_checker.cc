#include "tests/sim/http_checker.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace sim {

// ---- The order ----

void HttpChecker::ordered(const Applied& applied) {
  if (!applied.http) return;
  now_ = applied.at;
  // A cold start can give an id to another session if no client has heard of it.
  for (const auto& [id, daemon] : applied.attached) sessions_.erase(id);
  if (applied.http->opened) sessions_[*applied.http->opened] = {applied.place.epoch};
  for (const OrderedEnd& end : applied.ended) {
    if (sessions_.contains(end.session)) sessions_[end.session].ended = now_;
  }
  if (applied.revoke && applied.revoke->outcome == OrderedRevoke::Outcome::revoked &&
      sessions_.contains(applied.revoke->lock.session)) {
    TrueTime& revoked = sessions_[applied.revoke->lock.session].revoked;
    revoked = std::min(revoked, now_);
  }
  if (const auto lock = applied.http->executed) {
    Request& request = requests_[*lock];
    if (std::exchange(request.executed, true)) report("AMO", *lock, "is executed a second time");
    if (request.reported_over) report("LEAK", *lock, "is executed after its end was reported");
  }
  for (const dlm::LockName lock : applied.http->hold_events) {
    Request& request = requests_[lock];
    if (std::exchange(request.has_hold_event, true)) continue;
    sessions_[lock.session].events.push_back(lock.acquired_by);
    request.event = sessions_[lock.session].events.size();
  }
  for (const OrderedEffect& ordered : applied.effects) {
    if (requests_.contains(ordered.effect.lock))
      follow(sessions_[ordered.effect.lock.session], ordered.effect);
  }
  if (applied.place.epoch >= last_cold_) follow_holders(applied.http->taken);
}

void HttpChecker::follow(Session& session, const dlm::Effect& effect) {
  using Kind = dlm::Effect::Kind;
  Request& request = requests_.at(effect.lock);
  if (effect.kind == Kind::blocks || (effect.kind == Kind::granted && request.live)) {
    session.events.push_back(effect.lock.acquired_by);
    request.event = session.events.size();
  }
  if (effect.kind == Kind::blocks && !request.wanted_by) request.wanted_by = request.event;
  if (effect.kind == Kind::granted) request.token = effect.token;
  if (effect.kind == Kind::granted || effect.kind == Kind::queued) request.live = true;
  if (effect.kind != Kind::released && effect.kind != Kind::cancelled) return;
  request.live = false;
  const bool is_failed_try =
      request.asked.wait != HttpOperation::Wait::queue && request.token == base::Token{};
  if (!request.given_up && !is_failed_try && session.ended == kNotYet)
    report("PLACE", effect.lock, "is removed although its client still wants it");
}

void HttpChecker::follow_holders(const std::set<std::string>& taken) {
  for (auto& [resource, period] : last_taken_) {
    if (period.until == kNotYet && !taken.contains(resource)) period.until = now_;
  }
  for (const std::string& resource : taken) {
    if (last_taken_[resource].until != kNotYet) last_taken_[resource] = {now_, kNotYet};
  }
}

// ---- Clients ----

void HttpChecker::client_asks(base::SessionId session, const HttpOperation& lock) {
  requests_[{session, lock.lock}].asked = lock;
}

void HttpChecker::client_lost(TrueTime now, base::SessionId session, TrueTime renewed) {
  now_ = now;
  if (renewed >= undisturbed_from_ && sessions_[session].revoked == kNotYet)
    report("NFE", {session, {}}, "is lost although nothing has failed since its last renewal");
}

// ---- Replies ----

void HttpChecker::replied(TrueTime now, TrueTime began, const HttpCall& call,
                          const HttpOutcome& outcome) {
  now_ = now;
  if (!call.session() || is_refusal(outcome, gateway::Error::unavailable)) return;
  const base::SessionId id = *call.session();
  if (is_refusal(outcome, gateway::Error::gone)) {
    if (!call.is_foreign) check_gone(id);
    return;
  }
  if (call.is_foreign) return report("OWNER", {id, {}}, "accepts another caller or secret");
  // A poll is not ordered, so its server may be behind.
  if (const auto* events = std::get_if<gateway::Events>(&outcome))
    return check_events(std::get<gateway::PollEvents>(call.body), events->events);
  if (sessions_[id].ended < began) report("GONE", {id, {}}, "accepts a call after its end");
  if (sessions_[id].revoked < began && std::holds_alternative<gateway::SessionRenewed>(outcome))
    report("GONE", {id, {}}, "is renewed after its revocation");
  const auto* operate = std::get_if<gateway::Operate>(&call.body);
  if (operate == nullptr) return;
  const std::vector<HttpResult> results = results_in(*operate, outcome);
  if (results.size() != operate->operations.size())
    return report("RES", {id, {}}, "does not get one result for each operation");
  for (std::size_t i = 0; i < results.size(); ++i)
    check_result(began, id, std::get<HttpOperation>(operate->operations[i]), results[i]);
}

void HttpChecker::check_gone(base::SessionId id) {
  const Session& session = sessions_[id];
  if (session.ended == kNotYet && session.revoked == kNotYet && session.epoch >= last_cold_)
    report("GONE", {id, {}}, "is reported as gone, but it is open");
}

void HttpChecker::check_result(TrueTime began, base::SessionId id, const HttpOperation& operation,
                               const HttpResult& result) {
  using State = HttpResult::State;
  const dlm::LockName lock{id, operation.lock};
  Request& request = requests_[lock];
  if (result.lock != operation.lock) return report("RES", lock, "gets the result of another");
  if (result.error == HttpError::gone) return check_gone(id);
  if (operation.kind == HttpOperation::Kind::keep) return;
  const bool differs = operation.takes_lock() && operation != request.asked;
  if (result.error == HttpError::conflict) {
    if (!differs) report("RES", lock, "conflicts with itself");
    return;
  }
  const State state = result.error == HttpError::none ? result.state : State::released;
  if (differs && state != State::released) report("RES", lock, "accepts other arguments");
  if (state == State::granted) return check_grant(lock, result);
  if (state == State::waiting) {
    if (!request.executed || operation.wait != HttpOperation::Wait::queue)
      report("RES", lock, "is reported as waiting, but it is a try or was never queued");
    return;
  }
  request.reported_over = true;
  if (request.live) report("LEAK", lock, "is reported as ended, but it is in the table");
  if (operation.wait == HttpOperation::Wait::once) check_once(began, lock, state);
}

void HttpChecker::check_grant(dlm::LockName lock, const HttpResult& result) {
  const Request& request = requests_[lock];
  if (result.token != request.token || result.token == base::Token{})
    report("RES", lock, "has another token in the order");
  if (result.wanted && !request.wanted_by) report("RES", lock, "is wanted by nobody");
}

void HttpChecker::check_once(TrueTime began, dlm::LockName lock, HttpResult::State state) {
  if (sessions_[lock.session].epoch < last_cold_) return;  // last_taken_ is of another table.
  const Period taken = last_taken_[requests_[lock].asked.resource];
  if (state == HttpResult::State::busy && taken.until < began)
    report("ONCE", lock, "is skipped, but no program had the lock during the call");
  if (state == HttpResult::State::retry && taken.from < began && taken.until == kNotYet)
    report("ONCE", lock, "is not skipped, but a program had the lock throughout the call");
}

void HttpChecker::check_events(const gateway::PollEvents& poll,
                               const std::vector<HttpResult>& events) {
  const base::SessionId id = poll.key.session;
  const std::vector<base::RequestId>& in_order = sessions_[id].events;
  std::uint64_t number = poll.after;
  for (const HttpResult& event : events) {
    const dlm::LockName lock{id, event.lock};
    if (event.event <= number || event.event > in_order.size() ||
        in_order[event.event - 1] != event.lock) {
      return report("EVENT", lock, "has an event with another number than in the order");
    }
    while (++number < event.event) {
      const dlm::LockName skipped{id, in_order[number - 1]};
      if (requests_[skipped].live && requests_[skipped].event == number)
        report("EVENT", skipped, "has an event that a server leaves out");
    }
    if (event.error != HttpError::none || event.state == HttpResult::State::kept) {
      if (!requests_[lock].has_hold_event) report("EVENT", lock, "has no outcome of a hold yet");
      continue;
    }
    check_grant(lock, event);
    const auto wanted_by = requests_[lock].wanted_by;
    if (wanted_by && *wanted_by <= number && !event.wanted)
      report("EVENT", lock, "is wanted, but its event does not say so");
  }
}

void HttpChecker::report(const char* property, dlm::LockName about, const std::string& what) {
  if (violation_) return;
  std::string subject = "session " + std::to_string(base::value(about.session));
  if (about.acquired_by != base::RequestId{})
    subject = "request " + std::to_string(base::value(about.acquired_by)) + " of " + subject;
  const std::string time = std::to_string(now_ / std::chrono::microseconds(1));
  violation_ = {std::string("http ") + property, "at " + time + " us: " + subject + " " + what};
}

}  // namespace sim
