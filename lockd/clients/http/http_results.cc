#include "lockd/clients/http/http_results.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/mutant.h"
#include "lockd/clients/locks/refusal_advice.h"
#include "lockd/replica/table_report.h"

namespace lockd {
namespace {

using liblock::protocol::HttpAnswer;
using liblock::protocol::HttpError;
using liblock::protocol::HttpResult;

HttpResult result_of_status(RequestId lock, Status status) {
  const auto failure = [lock](HttpError error, const char* advice) {
    return HttpResult{.lock = lock, .error = error, .advice = advice};
  };
  switch (status) {
    case Status::busy:
      return {lock, HttpResult::State::busy};
    case Status::done:
      return {lock, HttpResult::State::kept};
    case Status::storing:
      return {lock, HttpResult::State::waiting};
    case Status::not_stored:
      return failure(HttpError::unavailable, unstored_hold_advice(true));
    case Status::released:
      return {lock, HttpResult::State::released};
    case Status::different:
      return failure(HttpError::conflict,
                     "this number was used with other arguments; give each request a new number");
    case Status::no_such_lock:
      return failure(HttpError::conflict,
                     "no granted lock has this number; wait for the grant before you send keep");
    case Status::too_many_requests:
      return failure(HttpError::limit,
                     "this number is more than 1024 above \"acknowledged\"; acknowledge the "
                     "earlier results, and repeat the operation");
    case Status::too_many_locks:
      return failure(HttpError::limit,
                     "this session or its caller has too many locks or minimum holds; release "
                     "some locks");
    case Status::in_use:
      return failure(HttpError::conflict,
                     "the barrier already exists with different settings; all participants must "
                     "use the same ones");
    case Status::full:
    case Status::too_many_arrivals:
      return failure(HttpError::limit,
                     "too many participants are at barriers; release the arrivals that have "
                     "finished, and see \"lockctl ls --barriers\"");
    case Status::not_permitted:
      return failure(HttpError::denied,
                     "this caller may not take the lock; see \"lockctl rules\" and \"lockctl ls "
                     "--lockspaces\"");
    default:
      return failure(HttpError::invalid,
                     "the arguments do not go together; a semaphore cannot be shared, and a "
                     "minimum hold needs an exclusive lock");
  }
}

HttpResult present_state(const State& table, SessionId session, RequestId lock) {
  if (const auto view = table.find_lock(session, lock)) {
    if (!view->granted) return {lock, HttpResult::State::waiting};
    return {lock, HttpResult::State::granted, view->token, view->notified != dlm::Mode::nl};
  }
  const HttpRequest* request = table.http_sessions().find(session)->find(lock);
  if (request != nullptr && request->is_arrival()) {
    const barrier::Standing standing = table.barriers().standing_of(request->participant).at(0);
    if (standing.kind == barrier::Standing::Kind::arrived)
      return {lock, HttpResult::State::waiting};
    return {lock, HttpResult::State::granted, Token{base::value(standing.key.generation)}};
  }
  if (request != nullptr) return result_of_status(lock, *request->ended);
  const bool is_forgotten = lock <= table.find(session)->acknowledged;
  return result_of_status(lock, is_forgotten ? Status::released : Status::too_many_locks);
}

// A later request that has to wait must not hide the outcome of the hold.
HttpResult event_of(const State& table, SessionId session, RequestId lock) {
  const HttpRequest& request = *table.http_sessions().find(session)->find(lock);
  HttpResult present = present_state(table, session, lock);
  if (!request.reports_hold || request.hold_status == Status::storing) return present;
  HttpResult result = result_of_status(lock, request.hold_status);
  result.wanted = present.wanted;
  return result;
}

// Whether a program or a minimum hold has the lock. liblock/client/busy_check.h has the same rule
// for clients, which cannot read the table.
bool is_job_taken(const State& table, const HttpOperation& once) {
  constexpr std::size_t kLocksPerList = 64;
  const dlm::ResourceName name{base::bytes_of(once.lockspace), base::bytes_of(once.resource)};
  const auto resource = table.locks().find(name);
  if (!resource) return false;
  bool taken = false;
  const auto look = [&](const dlm::LockView& lock) {
    if (table.minimum_holds().find(lock.lock.session) != nullptr) taken = true;
    const Session* holder = table.find(lock.lock.session);
    if (holder == nullptr || holder->kind() == SessionKind::cache || !lock.granted ||
        lock.mode == dlm::Mode::nl)
      return;
    if (holder->kind() == SessionKind::failure)
      return;  // Nobody runs the job under a retained lock.
    if (lock.orphan || !holder->has_lost_client()) taken = true;
  };
  // Null locks can be numerous, so this looks at the oldest and newest holders, and at the head of
  // the queue.
  table.locks().visit_locks(name, 0, kLocksPerList, look);
  table.locks().visit_locks(name, resource->holders - std::min(resource->holders, kLocksPerList),
                            2 * kLocksPerList, look);
  return taken;
}

}  // namespace

std::optional<HttpResult> http_result(const State& table, const Session& session,
                                      const HttpOperation& operation, Status applied) {
  if (session.lease_state.revoked && operation.kind != HttpOperation::Kind::release) {
    return HttpResult{.lock = operation.lock,
                      .error = HttpError::gone,
                      .advice = revocation_of(table, session.id)};
  }
  if (applied == Status::storing) {
    const HttpRequest* request = table.http_sessions().find(session.id)->find(operation.lock);
    if (request == nullptr) return result_of_status(operation.lock, Status::no_such_lock);
    const bool has_event =
        request->reports_hold && operation.kind == HttpOperation::Kind::keep_async;
    if (request->hold_status == Status::storing && !has_event) return std::nullopt;
    return result_of_status(operation.lock, request->hold_status);
  }
  if (applied == Status::too_late) return present_state(table, session.id, operation.lock);
  if (!operation.starts_request() || applied == Status::different ||
      applied == Status::too_many_requests) {
    return result_of_status(operation.lock, applied);
  }
  HttpResult result = present_state(table, session.id, operation.lock);
  result.repeated = applied == Status::already_answered;
  if (result.state == HttpResult::State::waiting && operation.wait != HttpOperation::Wait::queue &&
      !MUTANT("http_try_reported_as_waiting")) {
    return std::nullopt;
  }
  if (result.state == HttpResult::State::busy && operation.wait == HttpOperation::Wait::once &&
      !is_job_taken(table, operation) && !MUTANT("http_once_skips_for_old_lease")) {
    result.state = HttpResult::State::retry;
  }
  return result;
}

// This node may not have applied the arrival yet, unless its number is acknowledged.
std::optional<HttpAnswer> http_outcome(const State& table, const Session& session,
                                       const liblock::protocol::HttpPoll& poll) {
  const HttpRequest* request = table.http_sessions().find(session.id)->find(poll.lock);
  if (request == nullptr && poll.lock > session.acknowledged) return std::nullopt;
  if (request == nullptr || !request->is_arrival()) {
    return HttpAnswer{
        .error = HttpError::conflict,
        .advice = "no arrival has this number; read the outcome before you release it"};
  }
  const barrier::Standing standing = table.barriers().standing_of(request->participant).at(0);
  if (standing.kind == barrier::Standing::Kind::arrived) return std::nullopt;
  const barrier::Outcome& outcome = *table.barriers().find_outcome(standing.key);
  const auto& members = outcome.members;
  const auto own =
      std::ranges::lower_bound(members, request->participant, {}, &barrier::Member::session);
  liblock::protocol::HttpOutcomePage page{outcome.ending,
                                          static_cast<std::uint32_t>(members.size()),
                                          static_cast<std::uint32_t>(own - members.begin())};
  for (std::size_t i = poll.first_value.value_or(0);
       i < members.size() && page.values.size() < liblock::protocol::kHttpValuesMax; ++i)
    page.values.push_back({base::text_of(members[i].value)});
  return HttpAnswer{.outcome = std::move(page)};
}

std::vector<HttpResult> http_events(const State& table, const liblock::protocol::HttpPoll& poll) {
  const SessionId session = poll.key.session;
  std::vector<HttpResult> results;
  if (poll.lock != RequestId{}) {
    const HttpResult result = present_state(table, session, poll.lock);
    if (result.state != HttpResult::State::waiting) results.push_back(result);
    return results;
  }
  const auto& events = table.http_sessions().find(session)->events;
  for (auto event = events.upper_bound(poll.after);
       event != events.end() && results.size() < liblock::protocol::kHttpEventsMax; ++event) {
    results.emplace_back(event_of(table, session, event->second)).event = event->first;
  }
  return results;
}

}  // namespace lockd
