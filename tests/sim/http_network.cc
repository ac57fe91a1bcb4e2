#include "tests/sim/http_network.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

namespace sim {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

HttpOutcome no_response() {
  return gateway::Refusal{gateway::Error::unavailable, "no response"};
}

std::vector<HttpResult> results_or_events(const HttpCall& call, const HttpOutcome& outcome) {
  if (const auto* events = std::get_if<gateway::Events>(&outcome)) return events->events;
  const auto* operate = std::get_if<gateway::Operate>(&call.body);
  return operate != nullptr ? results_in(*operate, outcome) : std::vector<HttpResult>();
}

std::string name_of_call(const HttpCall& call) {
  constexpr const char* kNames[] = {"open", "renew", "close", "operate", "poll"};
  return kNames[call.body.index()];
}

std::string name_of_result(const HttpResult& result) {
  constexpr const char* kStates[] = {"granted", "waiting", "busy", "retry", "kept", "released"};
  constexpr const char* kErrors[] = {"",     "invalid", "denied",      "conflict",
                                     "gone", "limit",   "unavailable", "unsupported"};
  if (result.error != HttpError::none) return kErrors[static_cast<std::size_t>(result.error)];
  return result.wanted ? "wanted" : kStates[static_cast<std::size_t>(result.state)];
}

std::string describe_exchange(const HttpCall& call, const HttpOutcome& outcome) {
  std::string text = name_of_call(call);
  if (call.session()) text += " session " + std::to_string(base::value(*call.session()));
  if (const auto* refusal = std::get_if<gateway::Refusal>(&outcome))
    text += ": " + refusal->message;
  for (const HttpResult& result : results_or_events(call, outcome))
    text += " " + std::to_string(base::value(result.lock)) + "=" + name_of_result(result);
  return text;
}

}  // namespace

HttpNetwork::HttpNetwork(const HttpContext& context, base::Random random)
    : HttpContext(context), random_(random) {
  for (std::size_t i = 0; i < options.nodes + options.agents; ++i)
    servers_.emplace_back(i, VirtualClock(random_, options.clocks, options.drift_ppm), host);
  if (options.http.server_fault_every > Duration(0)) schedule_fault();
}

void HttpNetwork::send(std::size_t server, Attempt attempt) {
  const auto shared = std::make_shared<Attempt>(std::move(attempt));
  finish(shared->time_out, shared, no_response());
  while (strikes(options.http.repetition, "http.repeated"))
    forward(random_.below(servers()), shared, true);
  if (strikes(options.http.loss, "http.request_lost")) return break_connection(shared);
  forward(server, shared, false);
}

bool HttpNetwork::strikes(std::uint32_t per_thousand, const char* counter) {
  if (host.now() >= options.faulty_time || !random_.chance(per_thousand, 1000)) return false;
  coverage.add(counter);
  return true;
}

Duration HttpNetwork::draw_delay() {
  if (strikes(options.http.lateness, "http.late"))
    return random_.between(milliseconds(1), options.lease);
  return random_.between(microseconds(10), microseconds(random_.chance(1, 2) ? 50 : 3000));
}

// A copy can outlive its request, its session and the table.
void HttpNetwork::forward(std::size_t server, const AttemptPtr& attempt, bool is_copy) {
  Duration at = host.now() + draw_delay();
  if (is_copy && strikes(300, "http.very_late")) {
    at = random_.between(host.now(), options.faulty_time + 2 * options.lease);
  } else if (is_copy && random_.chance(1, 2)) {
    at += random_.between(Duration(0), milliseconds(200));
  }
  last_arrival_ = std::max(last_arrival_, at);
  host.run_at(at, [=, this] { arrive(server, attempt, is_copy); });
}

// The client gets the first response, which may be that to a copy.
void HttpNetwork::arrive(std::size_t server, const AttemptPtr& attempt, bool is_copy) {
  const Duration began = host.now();
  const auto respond = [=, this](const std::optional<HttpOutcome>& outcome) {
    if (outcome) {
      host.trace("http", server, describe_exchange(attempt->call, *outcome));
      check(began, *attempt, *outcome);
      if (server >= options.nodes && std::holds_alternative<gateway::Results>(*outcome))
        coverage.add("http.beside_agent");
    }
    if (outcome && !strikes(options.http.loss, "http.response_lost")) {
      finish(draw_delay(), attempt, *outcome);
    } else if (!is_copy) {
      break_connection(attempt);
    }
  };
  const gateway::CallId id = servers_[server].start(attempt->call, respond);
  if (!is_copy) host.run_at(began + attempt->time_out, [=, this] { servers_[server].abandon(id); });
}

void HttpNetwork::finish(Duration after, const AttemptPtr& attempt, const HttpOutcome& outcome) {
  host.run_at(host.now() + after, [=] {
    if (attempt->finish) std::exchange(attempt->finish, nullptr)(outcome);
  });
}

// The client notices it at once, or only through TCP's keep-alive.
void HttpNetwork::break_connection(const AttemptPtr& attempt) {
  const Duration longest = random_.chance(1, 2) ? milliseconds(2) : options.lease;
  finish(random_.between(microseconds(10), longest), attempt, no_response());
}

// A promise counts from the arrival of the request, as it would for a client without any latency.
void HttpNetwork::check(Duration began, const Attempt& attempt, const HttpOutcome& outcome) {
  const HttpCall& call = attempt.call;
  const auto promise = [&](base::SessionId session, Duration valid_for) {
    highest_token_ = std::max(highest_token_, base::value(session));
    locks.lease_promised(host.now(), session,
                         attempt.clock.when_either(attempt.clock.at(began) + valid_for));
  };
  checker.replied(host.now(), began, call, outcome);
  if (const auto* opened = std::get_if<gateway::SessionOpened>(&outcome))
    promise(opened->key.session, opened->valid_for);
  if (const auto* renewed = std::get_if<gateway::SessionRenewed>(&outcome))
    promise(*call.session(), renewed->valid_for);

  const std::string counter = "http." + name_of_call(call);
  if (!std::holds_alternative<gateway::Refusal>(outcome)) coverage.add(counter);
  if (is_refusal(outcome, gateway::Error::unsupported)) coverage.add(counter + ".unsupported");
  if (is_refusal(outcome, gateway::Error::gone))
    coverage.add(call.is_foreign ? "http.foreign" : "http.gone");
  for (const HttpResult& result : results_or_events(call, outcome)) {
    highest_token_ = std::max(highest_token_, base::value(result.token));
    coverage.add(counter + "." + name_of_result(result));
  }
}

void HttpNetwork::schedule_fault() {
  const Duration at =
      host.now() + random_.between(Duration(0), 2 * options.http.server_fault_every);
  if (at >= options.faulty_time) return;
  host.run_at(at, [=, this] {
    const std::size_t server = random_.below(servers());
    const Duration until =
        std::min(at + random_.between(Duration(0), 3 * options.lease), options.faulty_time);
    if (random_.chance(1, 2)) {
      host.trace("http", server, "dies");
      coverage.add("http.server_killed");
      servers_[server].kill(until);
    } else {
      host.trace("http", server, "freezes");
      coverage.add("http.server_frozen");
      servers_[server].freeze(until);
    }
    schedule_fault();
  });
}

}  // namespace sim
