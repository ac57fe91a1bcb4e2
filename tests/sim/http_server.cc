#include "tests/sim/http_server.h"

#include <algorithm>
#include <utility>

namespace sim {

gateway::CallId HttpServer::start(const HttpCall& call, const Responder& respond) {
  const gateway::CallId id{++calls_started_};
  handle(host_.now(), [=, this](Instant now) {
    if (host_.now() < down_until_) return respond(std::nullopt);
    calls_.emplace(id, respond);
    gateway_->start(now, id, call.caller, call.body);
  });
  return id;
}

void HttpServer::abandon(gateway::CallId id) {
  handle(host_.now(), [=, this](Instant now) {
    if (calls_.erase(id) != 0) gateway_->abandon(now, id);
  });
}

void HttpServer::receive(std::uint64_t connection, base::Bytes bytes, bool ends) {
  const auto find = [=, this] {
    return std::ranges::find_if(connections_, [&](auto& one) { return one.second == connection; });
  };
  if (!bytes.empty()) {
    handle(host_.now(), [=, this, copy = base::Buffer(bytes.begin(), bytes.end())](Instant now) {
      if (find() != connections_.end()) gateway_->handle_bytes(now, find()->first, copy);
    });
  }
  if (!ends) return;
  handle(host_.now(), [=, this](Instant now) {
    if (find() == connections_.end()) return;
    host_.disconnect_program(connection);
    gateway_->handle_disconnected(now, connections_.extract(find()).key());
  });
}

void HttpServer::kill(Duration until) {
  down_until_ = until;
  gateway_.emplace(gateway::protocol::Instance{}, kCallsMax);
  for (const auto& [number, connection] : std::exchange(connections_, {}))
    host_.disconnect_program(connection);
  for (const auto& [id, respond] : std::exchange(calls_, {})) respond(std::nullopt);
}

void HttpServer::handle(Duration at, const std::function<void(Instant)>& input) {
  host_.run_at(at, [=, this] {
    inputs_.push_back(input);
    run();
  });
}

void HttpServer::freeze(Duration until) {
  frozen_until_ = until;
  host_.run_at(until, [this] { run(); });
}

void HttpServer::run() {
  if (host_.now() < frozen_until_) return;
  const Instant now = clock_.at(host_.now());
  for (const auto& input : std::exchange(inputs_, {})) {
    input(now);
    flush(now);
  }
  set_timer();
}

// This follows DaemonSockets::flush().
void HttpServer::flush(Instant now) {
  while (const auto number = gateway_->poll_changed()) {
    const bool wanted = gateway_->wants_connection(*number);
    if (!connections_.contains(*number)) {
      if (wanted) connect(now, *number);
    } else if (!wanted) {
      host_.disconnect_program(connections_.extract(*number).mapped());
      gateway_->handle_disconnected(now, *number);
    } else if (auto bytes = gateway_->poll_transmit(*number)) {
      host_.send_from_program(connections_.at(*number), std::move(*bytes));
    }
  }
  while (const auto reply = gateway_->poll_reply()) {
    calls_.at(reply->call)(reply->outcome);
    calls_.erase(reply->call);
  }
}

void HttpServer::connect(Instant now, gateway::SessionNumber number) {
  const auto connection = host_.connect_program(index_);
  if (!connection) return gateway_->handle_unreachable(now, number, "it is down");
  connections_.emplace(number, *connection);
  gateway_->handle_connected(now, number);
}

void HttpServer::set_timer() {
  const auto due = gateway_->next_timeout();
  if (!due) return;
  const Duration at = std::max(clock_.when(*due), host_.now() + Duration(1));
  if (timer_ > host_.now() && timer_ <= at) return;
  timer_ = at;
  handle(at, [this](Instant now) { gateway_->handle_timeout(now); });
}

}  // namespace sim
