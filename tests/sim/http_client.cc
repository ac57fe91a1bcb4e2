#include "tests/sim/http_client.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace sim {

using std::chrono::milliseconds;

HttpClient::HttpClient(const HttpContext& context, HttpNetwork& network, Resources& resources,
                       base::Random random)
    : HttpContext(context), network_(network), resources_(resources), random_(random) {
  schedule_step();
  if (options.http.client_fault_every > Duration(0)) schedule_fault();
}

// The handler runs only if the session is still the same, and still valid. After a failure, the
// next attempt waits for the program's next step.
void HttpClient::send(const gateway::SessionCall& call, Duration time_out, const Handler& handler) {
  const std::size_t server = is_balanced_ ? random_.below(network_.servers()) : server_;
  const auto handle = [=, this, sent = host.now(),
                       dropped = sessions_dropped_](const HttpOutcome& outcome) {
    if (dropped != sessions_dropped_) return;
    if (is_refusal(outcome, gateway::Error::gone)) return lose_session();
    handler(sent, outcome);
    if (!std::holds_alternative<gateway::Refusal>(outcome)) return send_due();
    if (server == server_) server_ = (server + 1) % network_.servers();
  };
  const auto finish = [=, this](const HttpOutcome& outcome) {
    when_running([=] { handle(outcome); });
  };
  network_.send(server, {{caller_, call}, clock_, time_out, finish});
}

void HttpClient::send_and_forget(const HttpCall& call) {
  network_.send(random_.below(network_.servers()), {call, clock_, options.lease, nullptr});
}

void HttpClient::when_running(const std::function<void()>& action) {
  if (host.now() < paused_until_)
    return host.run_at(paused_until_, [=, this] { when_running(action); });
  if (session_ && host.now() >= session_->deadline) lose_session();
  action();
}

void HttpClient::send_due() {
  if (!session_) return;
  if (host.now() >= session_->renew_at) renew();
  send_operations();
  const auto expects_event = [](const auto& one) {
    const Request& request = one.second;
    return !request.releasing && (!request.token || (request.asked.notify && !request.wanted));
  };
  if (!session_->is_polling && std::ranges::any_of(session_->requests, expects_event)) poll();
}

// ---- The session ----

void HttpClient::open() {
  gateway::OpenSession call{std::nullopt, "simulated", "192.0.2.1", stated_clock_};
  if (random_.chance(2, 3)) {
    const Duration lease = random_.between(options.lease / 2, options.lease_max() * 9 / 8);
    call.lease_ms = static_cast<std::uint32_t>(lease / milliseconds(1));
  }
  is_opening_ = true;
  send(call, options.lease, [=, this](Duration sent, const HttpOutcome& outcome) {
    is_opening_ = false;
    const auto* opened = std::get_if<gateway::SessionOpened>(&outcome);
    if (opened == nullptr) return;
    leases.granted(host.now(), {milliseconds(call.lease_ms.value_or(15'000)), !call.lease_ms},
                   opened->lease);
    session_ = Session{opened->key, opened->lease};
    extend(sent, opened->valid_for);
    if (host.now() >= session_->deadline) return drop_session();
    if (!winding_down_) ask();
  });
}

void HttpClient::renew() {
  const bool is_repeat = session_->renew_at > session_->renewed + session_->lease / 3;
  if (is_repeat) server_ = (server_ + 1) % network_.servers();
  session_->renew_at = host.now() + options.lease / 10;
  const auto handle = [this](Duration sent, const HttpOutcome& outcome) {
    const auto* renewed = std::get_if<gateway::SessionRenewed>(&outcome);
    if (renewed == nullptr) {
      if (sent > session_->renewed) session_->renew_at = host.now();
      return;
    }
    extend(sent, renewed->valid_for);
    const std::uint64_t due = std::exchange(session_->announced_event, renewed->last_event);
    if (replaces_polls_ && due > session_->last_event) session_->is_polling = false;
  };
  send(gateway::RenewSession{session_->key, stated_clock_}, session_->lease, handle);
}

void HttpClient::extend(Duration sent, Duration valid_for) {
  const Duration deadline = clock_.when_either(clock_.at(sent) + valid_for);
  if (deadline <= session_->deadline) return;
  session_->deadline = deadline;
  session_->renewed = sent;
  session_->renew_at = sent + session_->lease / 3;
  locks.client_deadline(host.now(), session_->key.session, deadline);
}

// Some programs write once more with an old token, and some unlock. The locks of the others stay
// promised until the deadline and the margin have passed.
void HttpClient::lose_session() {
  coverage.add("http.session_lost");
  checker.client_lost(host.now(), session_->key.session, session_->renewed);
  gateway::Operate releases = new_batch();
  releases.is_single = false;
  for (auto& [number, request] : session_->requests) {
    if (request.token && !request.releasing) use(request);
    if (!random_.chance(1, 3)) continue;
    release(request);
    request.unanswered->lost = true;
    releases.operations.emplace_back(*request.unanswered);
  }
  if (!releases.operations.empty()) send_and_forget({caller_, releases});
  drop_session();
}

void HttpClient::drop_session() {
  for (const auto& [number, request] : session_->requests) {
    if (!request.token) locks.client_failed(host.now(), name_of(request));
  }
  session_.reset();
  ++sessions_dropped_;
}

// ---- Operations and events ----

gateway::Operate HttpClient::new_batch() const {
  std::uint64_t acknowledged = session_->last_number;
  for (const auto& [number, request] : session_->requests) {
    if (!request.has_result) acknowledged = std::min(acknowledged, base::value(number) - 1);
  }
  return {session_->key,
          base::RequestId{acknowledged},
          {},
          !uses_batches_,
          uses_batches_ && options.seed % 2 == 1};
}

// A client has one batch in flight, or one single operation for each request.
void HttpClient::send_operations() {
  const auto in_flight = [](const auto& one) { return one.second.in_flight; };
  if (uses_batches_ && std::ranges::any_of(session_->requests, in_flight)) return;
  std::vector<gateway::Operate> batches;
  for (auto& [number, request] : session_->requests) {
    if (!request.unanswered || std::exchange(request.in_flight, true)) continue;
    if (batches.empty() || !uses_batches_) batches.push_back(new_batch());
    batches.back().operations.emplace_back(*request.unanswered);
  }
  for (const gateway::Operate& batch : batches) {
    send(batch, random_.between(options.lease / 20, options.lease / 2),
         [=, this](Duration, const HttpOutcome& outcome) { on_results(batch, outcome); });
  }
}

void HttpClient::on_results(const gateway::Operate& batch, const HttpOutcome& outcome) {
  const std::vector<HttpResult> results = results_in(batch, outcome);
  for (std::size_t i = 0; i < batch.operations.size(); ++i) {
    const auto& operation = std::get<HttpOperation>(batch.operations[i]);
    session_->requests.at(operation.lock).in_flight = false;
    if (i >= results.size()) continue;
    if (results[i].error == HttpError::gone) return lose_session();
    on_result(operation, results[i]);
  }
}

void HttpClient::on_result(const HttpOperation& operation, const HttpResult& result) {
  Request& request = session_->requests.at(operation.lock);
  const auto is = [&](HttpResult::State state) {
    return result.error == HttpError::none && result.state == state;
  };
  request.has_result = true;
  if (is(HttpResult::State::waiting) && !uses_batches_) return;  // The repeat waits for the grant.
  if (request.unanswered == operation) request.unanswered.reset();
  if (is(HttpResult::State::granted)) return on_grant(result);
  if (is(HttpResult::State::kept)) return locks.client_kept(host.now(), name_of(request));
  if (is(HttpResult::State::waiting) || operation.kind == HttpOperation::Kind::keep) return;
  if (operation.kind == HttpOperation::Kind::release) {
    locks.client_released(host.now(), name_of(request));
  } else {
    locks.client_failed(host.now(), name_of(request));
  }
  session_->requests.erase(operation.lock);
}

void HttpClient::on_grant(const HttpResult& result) {
  const auto found = session_->requests.find(result.lock);
  if (found == session_->requests.end() || found->second.releasing) return;
  Request& request = found->second;
  request.wanted |= result.wanted;
  if (std::exchange(request.token, result.token)) return;
  coverage.add("http.grants");
  locks.client_ok(host.now(), name_of(request), result.token);
  begin_work(request);
}

void HttpClient::poll() {
  session_->is_polling = true;
  const auto handle = [this, number = ++session_->polls](Duration, const HttpOutcome& outcome) {
    if (number == session_->polls) session_->is_polling = false;
    const auto* events = std::get_if<gateway::Events>(&outcome);
    if (events == nullptr) return;
    for (const HttpResult& event : events->events) {
      session_->last_event = std::max(session_->last_event, event.event);
      if (event.error == HttpError::none && event.state == HttpResult::State::granted)
        on_grant(event);
    }
  };
  const Duration time_out = replaces_polls_ ? options.lease : std::chrono::seconds(30);
  send(gateway::PollEvents{session_->key, session_->last_event}, time_out, handle);
}

}  // namespace sim
