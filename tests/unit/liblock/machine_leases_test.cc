// How the client asks for its lease, renews it, and learns of a revocation.
#include <doctest/doctest.h>

#include "tests/unit/liblock/machine_wire.h"

namespace liblock_test {
namespace {

TEST_CASE("a client asks for no lock until it has its lease") {
  Wire wire(with_lease(15s));
  wire.open();
  const RequestId request = wire.acquire("a");
  CHECK_FALSE(wire.machine.ready());
  CHECK(wire.all_sent<protocol::Acquire>().empty());
  wire.say(protocol::LeaseGranted{15s, 13s, wire.note(15s)});
  CHECK(wire.machine.granted_lease() == 15s);
  CHECK(wire.only_sent<protocol::Acquire>().request == request);
}

TEST_CASE("a long lease is in jeopardy as soon as a short one, and lasts longer") {
  Wire wire(with_lease(15s));
  wire.open();
  wire.say(protocol::LeaseGranted{15s, 13s, wire.note(15s)});
  const RequestId lock = wire.hold("a", 5);
  wire.pass(900ms);
  CHECK_FALSE(wire.machine.in_jeopardy(wire.now));
  wire.pass(200ms);
  CHECK(wire.machine.in_jeopardy(wire.now));
  wire.pass(1s);
  CHECK_FALSE(wire.machine.has_lease(wire.now));
  CHECK(wire.machine.valid_for(wire.now, lock) == 12900ms);
}

TEST_CASE("a loss is reported in time although the timer's clock is slow [safety rule 108]") {
  Wire wire(with_lease(600s));
  wire.open();
  wire.say(protocol::LeaseGranted{600s, 598s, wire.note(600s)});
  wire.hold("a", 5);
  const Duration deadline = wire.now.raw + 600s;
  while (wire.events.empty()) {
    const Duration sleep = std::max(wire.machine.next_timeout().value() - wire.now.boot, 0ns);
    wire.now = {wire.now.boot + sleep, wire.now.raw + sleep * 10 / 9};
    wire.tick();
  }
  CHECK(std::holds_alternative<GrantLost>(wire.events.front()));
  CHECK(wire.now.raw >= deadline);
  CHECK(wire.now.raw < deadline + 1ms);
}

TEST_CASE("a lease that the cluster refuses disables the client") {
  Wire wire(with_lease(15s));
  wire.open();
  wire.say(protocol::Refused{protocol::Refusal::limit, "raise lease_max_ms"});
  CHECK(wire.only_event<Disabled>().advice == "raise lease_max_ms");
}

TEST_CASE("a client refuses a daemon before protocol 12, and sends it no request") {
  for (const bool query_only : {false, true}) {
    ClientConfig config;
    config.query_only = query_only;
    Wire wire(config);
    REQUIRE(wire.machine.query(wire.now, protocol::StatusQuery{}).has_value());
    wire.connect();
    wire.clear();
    wire.welcome(false, 7, base::kOldestProtocolVersion - 1);
    const auto disabled = wire.only_event<Disabled>();
    CHECK(disabled.refusal == protocol::Refusal::version);
    CHECK(disabled.advice.contains("client protocol 11"));
    CHECK(disabled.advice.contains("update lockd to version 0.11.0 or later"));
    CHECK(wire.sent.empty());
    CHECK_FALSE(wire.machine.ready());
    CHECK_FALSE(wire.machine.wants_connection());
  }
}

TEST_CASE("a daemon that was downgraded too far extends no lock, and frees none early") {
  Wire wire;
  wire.open();
  const RequestId lock = wire.hold("a", 5);
  wire.disconnect();
  wire.reconnect();
  const Duration left = wire.machine.valid_for(wire.now, lock);
  wire.clear();
  wire.welcome(true, 7, base::kOldestProtocolVersion - 1);
  CHECK(wire.only_event<Disabled>().refusal == protocol::Refusal::version);
  CHECK(wire.machine.valid_for(wire.now, lock) == left);
  // The daemon would take the end of the connection for the end of the session.
  for (const Duration time : {left, kMargin}) {
    CHECK(wire.machine.wants_connection());
    wire.pass(time);
    wire.tick();
  }
  CHECK(wire.all_events<GrantLost>().size() == 1);
  CHECK(wire.sent.empty());
  CHECK_FALSE(wire.machine.wants_connection());
}

TEST_CASE("a client near its deadline repeats a keep-alive that brought no time") {
  Wire wire;
  wire.open();
  const RequestId lock = wire.hold("a", 5);
  const auto sends_keepalive_after = [&](Duration time) {
    wire.clear();
    wire.pass(time);
    wire.tick();
    return !wire.all_sent<protocol::Keepalive>().empty();
  };
  REQUIRE(sends_keepalive_after(1500ms));
  wire.say(protocol::State{false, 1, wire.note(0s)});
  REQUIRE(sends_keepalive_after(50ms));
  wire.say(protocol::State{true, 1, wire.note()});
  CHECK(wire.machine.valid_for(wire.now, lock) == kLease);
  // Two more show the daemon that the new deadline has arrived in time [safety rule 102].
  for (int i = 0; i < 2; ++i) {
    REQUIRE(sends_keepalive_after(50ms));
    wire.say(protocol::State{true, 1, wire.note()});
  }
  CHECK_FALSE(sends_keepalive_after(400ms));
}

TEST_CASE("a revoked lock is held until its deadline, and the program learns the cause") {
  Wire wire;
  wire.open();
  const RequestId lock = wire.hold("a", 5);
  const std::string cause = "the lock was revoked by root on node 2";
  SUBCASE("from its daemon") {
    wire.say(protocol::Revoked{cause});
    CHECK(wire.machine.valid_for(wire.now, lock) == kLease);
    CHECK(wire.machine.wants_connection());
  }
  SUBCASE("after it was stopped beyond its deadline") {
    wire.pass(2 * kLease);
    wire.say(protocol::Revoked{cause});
  }
  SUBCASE("when it tries to resume") {
    wire.disconnect();
    wire.reconnect();
    wire.say(protocol::Refused{protocol::Refusal::session_lost, cause});
  }
  const auto revoked = wire.all_events<liblock::Revoked>().at(0);
  CHECK(revoked.cause == cause);
  CHECK(revoked.grants == std::vector{lock});
}

TEST_CASE("a client reports a lost lock, even after a reconnect") {
  Wire wire;
  wire.open();
  const RequestId lock = wire.hold("a", 5);
  wire.disconnect();
  wire.pass(kLease);
  wire.reconnect();
  wire.welcome(true);
  CHECK(wire.only_sent<protocol::LocksLost>() == protocol::LocksLost{1, {lock}});
}

}  // namespace
}  // namespace liblock_test
