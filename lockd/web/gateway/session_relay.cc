#include "lockd/web/gateway/session_relay.h"

#include <algorithm>
#include <type_traits>
#include <utility>

namespace lockd::web::gateway {
namespace {

using protocol::HttpAnswer;
using protocol::HttpError;
using RelayOutcome = decltype(Reply::outcome);

std::size_t commands_of(const SessionCall& call) {
  if (const auto* operate = std::get_if<Operate>(&call)) return operate->operations.size();
  const bool is_urgent = std::holds_alternative<RenewSession>(call) || is_poll(call);
  return is_urgent ? 0 : 1;
}

protocol::Request message_of(std::uint64_t call, const OpenSession& open) {
  return protocol::HttpOpen{call, open.lease_ms.value_or(SessionRelay::kDefaultLeaseMs),
                            !open.lease_ms, open.label, open.address};
}

protocol::Request message_of(std::uint64_t call, const RenewSession& renew) {
  return protocol::HttpRenew{{call, renew.key}};
}

protocol::Request message_of(std::uint64_t call, const CloseSession& close) {
  return protocol::HttpClose{{call, close.key}, close.lost};
}

protocol::Request message_of(std::uint64_t call, const PollEvents& poll) {
  return protocol::HttpPoll{{call, poll.key}, poll.after};
}

protocol::Request message_of(std::uint64_t call, const ReadOutcome& read,
                             std::size_t first_value = 0) {
  return protocol::HttpPoll{
      {call, read.key}, 0, read.arrival, static_cast<std::uint32_t>(first_value)};
}

protocol::Request message_of(std::uint64_t call, const Operate& operate, bool keeps_async) {
  protocol::HttpOperate message{{call, operate.key}, operate.acknowledged, {}};
  for (const auto& operation : operate.operations) {
    const auto* valid = std::get_if<HttpOperation>(&operation);
    if (valid == nullptr) continue;
    message.operations.push_back(*valid);
    if (valid->keeps() && keeps_async)
      message.operations.back().kind = HttpOperation::Kind::keep_async;
  }
  return message;
}

RelayOutcome outcome_of(const OpenSession& open, HttpAnswer& answer) {
  return SessionOpened{answer.key, answer.lease, time_for(open.clock, answer.valid_for)};
}

RelayOutcome outcome_of(const RenewSession& renew, HttpAnswer& answer) {
  return SessionRenewed{time_for(renew.clock, answer.valid_for), answer.last_event};
}

RelayOutcome outcome_of(const CloseSession&, HttpAnswer&) {
  return SessionClosed{};
}

RelayOutcome outcome_of(const PollEvents&, HttpAnswer& answer) {
  return Events{std::move(answer.results)};
}

RelayOutcome outcome_of(const ReadOutcome&, HttpAnswer&) {
  return daemon_is_unreachable("its response is malformed");
}

RelayOutcome outcome_of(const Operate& operate, HttpAnswer& answer) {
  std::vector<HttpResult>& results = answer.results;
  for (std::size_t i = 0; i < operate.operations.size() && i <= results.size(); ++i) {
    if (const auto* invalid = std::get_if<HttpResult>(&operate.operations[i]))
      results.insert(results.begin() + static_cast<std::ptrdiff_t>(i), *invalid);
  }
  if (results.size() != operate.operations.size())
    return daemon_is_unreachable("its response is malformed");
  if (!operate.is_single) return Results{std::move(results)};
  const HttpResult& result = results.front();
  if (result.error != HttpError::none) return refusal_of(result.error, result.advice);
  return result;
}

}  // namespace

void SessionRelay::start(Instant now, CallId id, const Call& call) {
  const auto& session_call = std::get<SessionCall>(call);
  last_use_ = now.boot;
  calls_.emplace(id, Pending{session_call, now.boot + kCallTimeMax});
  timers_.emplace(now.boot + kCallTimeMax, id);
  (commands_of(session_call) == 0 ? urgent_ : queued_).insert(id);
}

void SessionRelay::abandon(Instant, CallId id) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  const bool polls = is_poll(found->second.call) && !urgent_.contains(id);
  if (polls || found->second.waiting) link_.send(protocol::HttpCancel{base::value(id)});
  forget(id);
}

void SessionRelay::send_queued(std::set<CallId>& queue) {
  while (!queue.empty() && link_.is_ready()) {
    const CallId id = *queue.begin();
    const SessionCall& call = calls_.at(id).call;
    const std::size_t commands = commands_of(call);
    if (commands_ + commands > protocol::kHttpCommandsMax) return;
    if (commands > 0) commands_by_call_.emplace(id, commands);
    commands_ += commands;
    queue.erase(id);
    const auto message = [&]<typename One>(const One& one) {
      if constexpr (std::is_same_v<One, Operate>) {
        return message_of(base::value(id), one,
                          one.keeps_async && link_.knows(base::feature::stored_holds));
      } else {
        return message_of(base::value(id), one);
      }
    };
    link_.send(std::visit(message, call));
  }
}

void SessionRelay::handle_bytes(Instant now, base::Bytes bytes) {
  for (HttpAnswer& answer : link_.receive(now, bytes)) on_answer(std::move(answer));
}

void SessionRelay::on_answer(HttpAnswer answer) {
  const CallId id{answer.call};
  if (const auto sent = commands_by_call_.extract(id)) commands_ -= sent.mapped();
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  if (answer.error != HttpError::none) return finish(id, refusal_of(answer.error, answer.advice));
  Pending& pending = found->second;
  if (answer.outcome && std::holds_alternative<ReadOutcome>(pending.call))
    return on_page(id, std::move(*answer.outcome));
  Outcome outcome =
      std::visit([&](const auto& one) { return outcome_of(one, answer); }, pending.call);
  const auto* single = std::get_if<HttpResult>(&outcome);
  if (single == nullptr || single->state != HttpResult::State::waiting || !single->repeated)
    return finish(id, std::move(outcome));
  pending.waiting = *single;
  link_.send(
      protocol::HttpPoll{{answer.call, std::get<Operate>(pending.call).key}, 0, single->lock});
}

void SessionRelay::on_page(CallId id, protocol::HttpOutcomePage page) {
  if (page.ending != protocol::BarrierEnding::released) return finish(id, refusal_of(page.ending));
  Pending& pending = calls_.at(id);
  Passed& passed = pending.passed;
  passed.index = page.index;
  for (auto& value : page.values) passed.values.push_back(std::move(value.text));
  if (passed.values.size() >= page.participants) return finish(id, std::move(passed));
  link_.send(
      message_of(base::value(id), std::get<ReadOutcome>(pending.call), passed.values.size()));
}

void SessionRelay::finish(CallId id, Outcome outcome) {
  replies_.push_back({id, std::move(outcome)});
  forget(id);
}

void SessionRelay::forget(CallId id) {
  timers_.erase({calls_.at(id).due, id});
  calls_.erase(id);
  urgent_.erase(id);
  queued_.erase(id);
}

void SessionRelay::time_out(Instant now, CallId id) {
  const Pending& pending = calls_.at(id);
  if (pending.waiting) {
    replies_.push_back({id, *pending.waiting});
  } else if (std::holds_alternative<PollEvents>(pending.call)) {
    replies_.push_back({id, Events{}});
  } else if (const auto* read = std::get_if<ReadOutcome>(&pending.call)) {
    replies_.push_back({id, HttpResult{read->arrival, HttpResult::State::waiting}});
  } else {
    replies_.push_back({id, daemon_is_unreachable("it does not respond")});
  }
  abandon(now, id);
}

void SessionRelay::handle_unreachable(Instant, const std::string& reason) {
  is_connected_ = false;
  link_.fail(daemon_is_unreachable(reason));
}

void SessionRelay::handle_disconnected(Instant now) {
  handle_unreachable(now, "the connection has ended");
}

void SessionRelay::advance(Instant now) {
  link_.handle_timeout(now);
  while (!calls_.empty() && link_.failure()) finish(calls_.begin()->first, *link_.failure());
  while (!timers_.empty() && timers_.begin()->first <= now.boot)
    time_out(now, timers_.begin()->second);
  send_queued(urgent_);
  send_queued(queued_);
  static_assert(kCallTimeMax < kChannelLinger);
  if (link_.failure() || now.boot >= last_use_ + kChannelLinger)
    phase_ = is_connected_ ? Phase::closing : Phase::closed;
}

std::optional<Duration> SessionRelay::next_timeout() const {
  if (phase_ != Phase::open) return std::nullopt;
  if (timers_.empty()) return link_.next_timeout();
  return std::min(link_.next_timeout(), timers_.begin()->first);
}

}  // namespace lockd::web::gateway
