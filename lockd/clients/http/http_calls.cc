#include "lockd/clients/http/http_calls.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "lockd/clients/connections/fair_share.h"
#include "lockd/clients/http/http_results.h"
#include "lockd/clients/sessions/session_leases.h"

namespace lockd {

namespace protocol = liblock::protocol;
using protocol::HttpAnswer;
using protocol::HttpError;

namespace {

// All calls of a gateway can be answered at the same moment.
constexpr std::size_t kGatewayUnwrittenBytesMax = std::size_t{8} * 1024 * 1024;

HttpAnswer http_failure(HttpError error, std::string advice) {
  return {.error = error, .advice = std::move(advice)};
}

HttpAnswer no_quorum() {
  return http_failure(HttpError::unavailable, "this node has no quorum; try another server");
}

}  // namespace

HttpCalls::HttpCalls(const SessionsConfig& config, Replica& replica, const Permissions& permissions,
                     Outbox& outbox, Connections& connections, const Answers& answers,
                     SessionsStatistics& statistics, std::function<Secret()> draw_secret)
    : config_(config),
      replica_(replica),
      permissions_(permissions),
      outbox_(outbox),
      connections_(connections),
      answers_(answers),
      statistics_(statistics),
      draw_secret_(std::move(draw_secret)) {}

// ---- Calls ----

HttpCalls::Call* HttpCalls::admit(Instant now, ConnectionId id, Message message,
                                  const HttpSessionKey& key, std::size_t commands) {
  Connection& connection = *connections_.find(id);
  Gateway& gateway = gateways_[id];
  const std::uint64_t number = std::visit([](const auto& one) { return one.call; }, message);
  if (!connection.wire.is_gateway() || !connection.is<stage::Querying>() ||
      gateway.calls.contains(number)) {
    ++statistics_.malformed;
    connections_.refuse(now, id, protocol::Refusal::malformed,
                        "a call on an HTTP session needs a new number, and a gateway's connection "
                        "for queries");
    return nullptr;
  }
  connection.wire.allow_unwritten(kGatewayUnwrittenBytesMax);
  const HttpTicket ticket{next_ticket_};
  Call call{ticket,
            id,
            number,
            {key, connection.wire.peer().caller.substr(base::kCallerPrefix.size())},
            std::move(message),
            std::vector<Outcome>(commands),
            commands};
  if (auto refused = refusal(now, call, gateway)) {
    refused->call = number;
    connections_.send(now, id, std::move(*refused));
    return nullptr;
  }
  next_ticket_ += std::max<std::size_t>(commands, 1);
  gateway.calls.emplace(number, ticket);
  (call.is_renewal() ? gateway.renewals : gateway.commands) += commands;
  if (commands == 0) due_.insert(ticket);
  return &calls_.emplace_hint(calls_.end(), ticket, std::move(call))->second;
}

std::optional<HttpAnswer> HttpCalls::refusal(Instant now, const Call& call,
                                             const Gateway& gateway) const {
  if (config_.witness)
    return http_failure(HttpError::unavailable, "this node is a witness; try another server");
  if (!has_read_table_ || replica_.lease_left(now) == base::Duration::zero()) return no_quorum();
  const bool opens = std::holds_alternative<protocol::HttpOpen>(call.message);
  if (!opens && may_read_table(now) && is_certainly_gone(call.credentials)) return gone(call);
  const bool has_room = call.is_renewal()
                            ? gateway.renewals < kRenewalsPerConnectionMax
                            : gateway.commands + call.unapplied <= protocol::kHttpCommandsMax &&
                                  is_within_share(kCallsMax, calls_.size(), gateway.calls.size());
  if (!has_room || calls_.size() >= kCallsMax ||
      outbox_.queues().queued_for_http() >= kQueuedCommandsMax)
    return http_failure(HttpError::unavailable, "this node is overloaded; try another server");
  return std::nullopt;
}

void HttpCalls::on(Instant now, ConnectionId id, const protocol::HttpOpen& open) {
  const Call* call = admit(now, id, open, {{}, draw_secret_().bits}, 1);
  if (call == nullptr) return;
  outbox_.submit(now, OpenHttp{call->ticket, call->credentials.key.secret, call->credentials.caller,
                               connections_.find(id)->wire.peer().uid, open.lease_ms, open.or_less,
                               open.label, open.address});
}

// A renewal never joins a command that is already on its way [safety rule 97].
void HttpCalls::on(Instant now, ConnectionId id, const protocol::HttpRenew& renew) {
  const Call* call = admit(now, id, renew, renew.key, 1);
  if (call == nullptr) return;
  ++statistics_.http_renewals;
  collected_.renewals.push_back({call->ticket, call->credentials});
  if (MUTANT("http_renewal_answered_early")) on(now, HttpApplied{{}, call->ticket, Status::done});
  if (now.boot >= next_renewal_ || collected_.renewals.size() == RenewHttp::kRenewalsMax)
    submit_renewals(now);
}

void HttpCalls::submit_renewals(Instant now) {
  outbox_.submit(now, std::exchange(collected_, {}));
  next_renewal_ = now.boot + kRenewalInterval;
}

void HttpCalls::on(Instant now, ConnectionId id, const protocol::HttpClose& close) {
  if (const Call* call = admit(now, id, close, close.key, 1))
    outbox_.submit(now, CloseHttp{call->ticket, call->credentials,
                                  close.lost || replica_.is_overdue(now, close.key.session)});
}

void HttpCalls::on(Instant now, ConnectionId id, const protocol::HttpOperate& operate) {
  Call* call = admit(now, id, operate, operate.key, operate.operations.size());
  if (call == nullptr) return;
  const bool is_overdue = replica_.is_overdue(now, operate.key.session);
  const State* table = replica_.last_table();
  const bool stores_holds = table != nullptr && table->has(base::feature::stored_holds);
  for (std::size_t i = 0; i < operate.operations.size(); ++i) {
    HttpOperation operation = operate.operations[i];
    if (operation.keeps() && !stores_holds) operation.kind = HttpOperation::Kind::keep;
    const auto denial = operation.starts_request()
                            ? permissions_.why_denied(id, operation.lockspace, operation.resource)
                            : std::nullopt;
    if (denial) {
      ++statistics_.requests_denied;
      call->outcomes[i].denial = denial->substr(0, protocol::HttpResult::kShortAdviceBytesMax);
    }
    const bool is_lost = operation.lost || is_overdue;
    outbox_.submit(
        now, OperateHttp{HttpTicket{base::value(call->ticket) + i}, call->credentials,
                         operate.acknowledged, std::move(operation), denial.has_value(), is_lost});
  }
}

void HttpCalls::on(Instant now, ConnectionId id, const protocol::HttpPoll& poll) {
  admit(now, id, poll, poll.key, 0);
}

void HttpCalls::on(Instant, ConnectionId id, const protocol::HttpCancel& cancel) {
  const auto& calls = gateways_[id].calls;
  const auto found = calls.find(cancel.call);
  if (found != calls.end() && calls_.at(found->second).outcomes.empty()) forget(found->second);
}

// ---- Progress ----

// An effect can come twice, or after its call has failed.
void HttpCalls::on(Instant, const HttpApplied& applied) {
  const auto next = calls_.upper_bound(applied.ticket);
  if (next == calls_.begin()) return;
  Call& call = std::prev(next)->second;
  const std::uint64_t index = base::value(applied.ticket) - base::value(call.ticket);
  if (index >= call.outcomes.size() || call.outcomes[index].status) return;
  call.outcomes[index].status = applied.status;
  if (applied.opened != SessionId{}) call.credentials.key.session = applied.opened;
  if (--call.unapplied == 0) due_.insert(call.ticket);
}

void HttpCalls::review() {
  if (MUTANT("http_poll_misses_loaded_table")) return;
  for (auto& [session, calls] : std::exchange(waiting_, {})) due_.merge(calls);
}

bool HttpCalls::may_read_table(Instant now) const {
  return answers_.may_tell(now) && replica_.tokens_reserved();
}

void HttpCalls::advance(Instant now) {
  for (const SessionId session : replica_.take_changed_http_sessions()) {
    if (auto calls = waiting_.extract(session)) due_.merge(calls.mapped());
  }
  if (!may_read_table(now)) {
    while (!calls_.empty() && replica_.lease_left(now) == base::Duration::zero())
      finish(now, calls_.begin()->second, no_quorum());
    return;
  }
  has_read_table_ = true;
  for (const HttpTicket ticket : std::exchange(due_, {})) {
    const Call& call = calls_.at(ticket);
    if (auto answer = answer_to(call)) {
      finish(now, call, std::move(*answer));
      continue;
    }
    std::set<HttpTicket>& waiting = waiting_[call.credentials.key.session];
    waiting.insert(ticket);
    if (call.outcomes.empty() && waiting.size() > kPollsPerSessionMax) {
      finish(now, call,
             http_failure(HttpError::limit,
                          "too many requests wait for this session; poll for its events instead"));
    }
  }
}

void HttpCalls::finish(Instant now, const Call& call, HttpAnswer answer) {
  for (const protocol::HttpResult& result : answer.results) {
    const bool is_grant = result.state == protocol::HttpResult::State::granted;
    statistics_.granted_told += is_grant && !result.repeated ? 1 : 0;
  }
  answer.call = call.number;
  connections_.send(now, call.connection, std::move(answer));
  forget(call.ticket);
}

void HttpCalls::forget(HttpTicket ticket) {
  const auto entry = calls_.extract(ticket);
  const Call& call = entry.mapped();
  Gateway& gateway = gateways_.at(call.connection);
  gateway.calls.erase(call.number);
  (call.is_renewal() ? gateway.renewals : gateway.commands) -= call.outcomes.size();
  due_.erase(ticket);
  const auto waiting = waiting_.find(call.credentials.key.session);
  if (waiting == waiting_.end()) return;
  waiting->second.erase(ticket);
  if (waiting->second.empty()) waiting_.erase(waiting);
}

void HttpCalls::sweep() {
  for (auto next = gateways_.begin(); next != gateways_.end();) {
    const auto gateway = next++;
    if (connections_.find(gateway->first) != nullptr) continue;
    while (!gateway->second.calls.empty()) forget(gateway->second.calls.begin()->second);
    gateways_.erase(gateway);
  }
}

void HttpCalls::handle_timeout(Instant now) {
  if (!collected_.renewals.empty() && now.boot >= next_renewal_) submit_renewals(now);
}

std::optional<base::Duration> HttpCalls::next_timeout() const {
  return collected_.renewals.empty() ? std::nullopt : std::optional(next_renewal_);
}

// ---- Answers ----

// Another node may have reported a session that this one has not applied yet. Ids come from the
// counter of the fencing tokens, so that is possible only for an id that it has not reached.
bool HttpCalls::is_certainly_gone(const HttpCredentials& credentials) const {
  const State& table = *replica_.table();
  const bool may_be_newer = base::value(credentials.key.session) >= table.next_token() &&
                            !MUTANT("http_new_session_reported_gone");
  return !may_be_newer && table.find_http(credentials) == nullptr;
}

HttpAnswer HttpCalls::gone(const Call& call) const {
  const State& table = *replica_.table();
  const Session* session = table.find_http(call.credentials);
  return http_failure(
      HttpError::gone,
      (session != nullptr ? revocation_of(table, session->id)
                          : "the session has ended, or has another caller or another secret") +
          "; stop using its locks, and open a new session");
}

std::optional<HttpAnswer> HttpCalls::answer_to(const Call& call) const {
  return std::visit([&](const auto& message) { return answer_to(call, message); }, call.message);
}

std::optional<HttpAnswer> HttpCalls::answer_to(const Call& call,
                                               const protocol::HttpOpen& open) const {
  const Status status = *call.outcomes.front().status;
  if (status == Status::invalid) {
    return http_failure(
        HttpError::unsupported,
        lease_limit_advice(std::chrono::milliseconds(open.lease_ms), replica_.leases().limit));
  }
  if (status == Status::full) {
    return http_failure(HttpError::limit,
                        "this caller has too many sessions; share a client, or raise the limit "
                        "with \"lockctl members set-sessions\"");
  }
  if (replica_.table()->find_http(call.credentials) == nullptr) return no_quorum();
  return answer_to(call, protocol::HttpRenew{});
}

std::optional<HttpAnswer> HttpCalls::answer_to(const Call& call, const protocol::HttpRenew&) const {
  const State& table = *replica_.table();
  const Session* session = table.find_http(call.credentials);
  if (session == nullptr || call.outcomes.front().status != Status::done) return gone(call);
  const base::Duration lease = table.lease_of(*session);
  const base::Duration margin = config_.node_lease - config_.lease;
  const auto& events = table.http_sessions().find(session->id)->events;
  return HttpAnswer{
      .key = call.credentials.key,
      .lease = lease,
      .valid_for = MUTANT("http_deadline_without_margin") ? lease : lease - std::min(lease, margin),
      .last_event = events.empty() ? 0 : events.rbegin()->first};
}

std::optional<HttpAnswer> HttpCalls::answer_to(const Call& call, const protocol::HttpClose&) const {
  return call.outcomes.front().status == Status::done ? HttpAnswer{} : gone(call);
}

std::optional<HttpAnswer> HttpCalls::answer_to(const Call& call,
                                               const protocol::HttpOperate& operate) const {
  const State& table = *replica_.table();
  const Session* session = table.find_http(call.credentials);
  if (session == nullptr) return gone(call);
  HttpAnswer answer;
  for (std::size_t i = 0; i < operate.operations.size(); ++i) {
    const Outcome& outcome = call.outcomes[i];
    auto result = http_result(table, *session, operate.operations[i], *outcome.status);
    if (!result) return std::nullopt;
    if (result->error == HttpError::denied && !outcome.denial.empty())
      result->advice = outcome.denial;
    answer.results.push_back(std::move(*result));
  }
  return answer;
}

std::optional<HttpAnswer> HttpCalls::answer_to(const Call& call,
                                               const protocol::HttpPoll& poll) const {
  const Session* session = replica_.table()->find_http(call.credentials);
  if (session == nullptr && !is_certainly_gone(call.credentials)) return std::nullopt;
  if (session == nullptr || session->lease_state.revoked) return gone(call);
  if (poll.first_value) return http_outcome(*replica_.table(), *session, poll);
  auto events = http_events(*replica_.table(), poll);
  if (events.empty()) return std::nullopt;
  return HttpAnswer{.results = std::move(events)};
}

}  // namespace lockd
