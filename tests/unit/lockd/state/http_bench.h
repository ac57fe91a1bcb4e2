// A table with one open HTTP session.
#pragma once

#include <doctest/doctest.h>

#include <chrono>

#include "tests/unit/lockd/http_operations.h"
#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {

// The table is replaced by its snapshot after each HTTP command.
struct HttpBench : Bench {
  explicit HttpBench(const StateLimits& limits = {}) : Bench(limits) {
    const std::chrono::seconds lease(2);
    state.set_lease_terms({std::chrono::seconds(15), {{kOne.node, lease}, {kTwo.node, lease}}});
    own = open_http();
  }

  HttpApplied run(Command::Body body, Processor from = kTwo) {
    const Effects effects = apply(from, std::move(body));
    REQUIRE(reload(state.limits()));
    return only<HttpApplied>(effects).at(0);
  }

  HttpApplied try_open(std::uint32_t lease_ms, bool or_less = false) {
    return run(OpenHttp{{}, secret(1).bits, "billing", 1000, lease_ms, or_less, "job", "::1"},
               kOne);
  }
  HttpCredentials open_http() { return {{try_open(5000).opened, secret(1).bits}, "billing"}; }

  Status renew(const HttpCredentials& by) { return run(RenewHttp{{{{}, by}}}).status; }
  Status operate(const HttpCredentials& by, const HttpOperation& operation) {
    return run(OperateHttp{{}, by, {}, operation}).status;
  }
  Status operate(const HttpOperation& operation, std::uint64_t acknowledged = 0) {
    return run(OperateHttp{{}, own, RequestId{acknowledged}, operation}).status;
  }

  Mark mark() const { return state.find(own.key.session)->mark().value(); }
  const HttpSession& details() const { return *state.http_sessions().find(own.key.session); }
  std::size_t locks() const { return state.locks().count_of(own.key.session); }

  HttpCredentials own;
};

}  // namespace lockd
