// The simulated HTTP servers, and the proxies between them and their clients. Until the run heals,
// requests and responses are lost, repeated, delayed and reordered, and servers die or freeze.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <memory>

#include "tests/sim/coverage.h"
#include "tests/sim/http_checker.h"
#include "tests/sim/http_server.h"
#include "tests/sim/lease_checker.h"
#include "tests/sim/run_options.h"

namespace sim {

// The parts of a run that the network and its clients share.
struct HttpContext {
  const RunOptions& options;
  ProgramHost& host;
  HttpChecker& checker;
  LockChecker& locks;
  LeaseChecker& leases;
  Coverage& coverage;
};

class HttpNetwork : private HttpContext {
 public:
  struct Attempt {
    HttpCall call;
    const VirtualClock& clock;  // That of the client.
    Duration time_out{};

    // This is called exactly once. A time-out or a broken connection appears as `unavailable`.
    std::function<void(const HttpOutcome&)> finish;
  };

  HttpNetwork(const HttpContext& context, base::Random random);

  void send(std::size_t server, Attempt attempt);

  HttpServer& server(std::size_t index) { return servers_[index]; }
  std::size_t servers() const { return servers_.size(); }
  bool has_late_requests() const { return host.now() <= last_arrival_; }

  // The highest token or session id that any server has reported.
  std::uint64_t highest_token() const { return highest_token_; }

 private:
  using AttemptPtr = std::shared_ptr<Attempt>;

  bool strikes(std::uint32_t per_thousand, const char* counter);
  Duration draw_delay();
  void forward(std::size_t server, const AttemptPtr& attempt, bool is_copy);
  void arrive(std::size_t server, const AttemptPtr& attempt, bool is_copy);
  void finish(Duration after, const AttemptPtr& attempt, const HttpOutcome& outcome);
  void break_connection(const AttemptPtr& attempt);
  void check(Duration began, const Attempt& attempt, const HttpOutcome& outcome);
  void schedule_fault();

  base::Random random_;
  std::deque<HttpServer> servers_;
  Duration last_arrival_{};
  std::uint64_t highest_token_ = 0;
};

}  // namespace sim
