// One simulated lockd-web: the product's gateway, with the driver that lockd/web/locks/ would be.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "lockd/web/gateway/gateway.h"
#include "tests/sim/http_exchange.h"
#include "tests/sim/program_host.h"
#include "tests/sim/virtual_clock.h"

namespace sim {

class HttpServer {
 public:
  // It receives nothing if the server is down, or dies before it replies.
  using Responder = std::function<void(const std::optional<HttpOutcome>&)>;

  HttpServer(std::size_t index, const VirtualClock& clock, ProgramHost& host)
      : index_(index), clock_(clock), host_(host) {}

  gateway::CallId start(const HttpCall& call, const Responder& respond);
  void abandon(gateway::CallId id);

  // The daemon or the agent has sent bytes, or has ended the connection.
  void receive(std::uint64_t connection, base::Bytes bytes, bool ends);

  void kill(Duration until);
  void freeze(Duration until);

 private:
  static constexpr std::size_t kCallsMax = 10'000;

  // Gives the gateway an input as soon as the process runs, and then takes its output.
  void handle(Duration at, const std::function<void(Instant)>& input);
  void run();
  void flush(Instant now);
  void connect(Instant now, gateway::SessionNumber number);
  void set_timer();

  std::size_t index_;
  VirtualClock clock_;
  ProgramHost& host_;
  std::optional<gateway::Gateway> gateway_{std::in_place, gateway::protocol::Instance{}, kCallsMax};
  std::map<gateway::SessionNumber, std::uint64_t> connections_;
  std::map<gateway::CallId, Responder> calls_;
  std::vector<std::function<void(Instant)>> inputs_;
  std::uint64_t calls_started_ = 0;
  Duration down_until_{};
  Duration frozen_until_{};
  Duration timer_{};
};

}  // namespace sim
