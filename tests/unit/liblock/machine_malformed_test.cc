
#include "tests/unit/liblock/machine_wire.h"

namespace {

// When a client hangs up on its daemon: the daemon frees its locks at once then.
using namespace liblock_test;

// What makes a connection useless, in the words of the daemon or of whoever answers in its place.
void say_nonsense(Wire& wire) {
  base::Buffer frame;
  base::ByteWriter(frame).bytes32(base::bytes_of("no message of ours"));
  wire.machine.handle_bytes(wire.now, frame);
  wire.drain();
}

TEST_CASE(
    "who relies on a lock keeps a connection that is of no use until the lock is lost [safety rule "
    "11]") {
  Wire wire;
  wire.open();
  const RequestId held = wire.hold("jobs", 1);
  const RequestId waiting = wire.acquire("other");
  wire.clear();
  bool comes_back = true;
  SUBCASE("bytes that are no message") {
    say_nonsense(wire);
  }
  SUBCASE("a stamp that was never sent") {
    wire.say(protocol::State{true, 1, {wire.now + 1s, kLease}});
  }
  SUBCASE("a refusal") {
    wire.say(protocol::Refused{protocol::Refusal::limit, "close some"});
  }
  SUBCASE("a refusal for good") {
    wire.say(protocol::Refused{protocol::Refusal::version, "update"});
    comes_back = false;
  }
  SUBCASE("a farewell") {
    wire.say(protocol::Lost{protocol::LostReason::shutdown});
  }
  CHECK(wire.machine.wants_connection());
  CHECK_FALSE(wire.machine.open());
  CHECK(wire.machine.in_jeopardy(wire.now));

  // Nothing more is believed, and nothing is said.
  wire.pass(kLease - 1ms);
  wire.say(protocol::State{true, 1, {wire.newest, 2 * kLease}});
  wire.tick();
  CHECK(wire.machine.valid_for(wire.now, held) == 1ms);
  CHECK(wire.machine.wants_connection());
  CHECK(wire.sent.empty());

  wire.clear();
  CHECK(*wire.machine.next_timeout() == wire.now.boot + 1ms);
  wire.pass(1ms);
  wire.tick();
  CHECK(wire.only_event<GrantLost>().request == held);
  CHECK(wire.machine.wants_connection());
  wire.await_margin();
  CHECK_FALSE(wire.machine.wants_connection());
  wire.disconnect();
  wire.pass(1s);
  wire.tick();
  CHECK(wire.machine.wants_connection() == comes_back);
  if (!comes_back) return;
  wire.clear();
  wire.connect();
  wire.say(protocol::Refused{protocol::Refusal::session_lost, ""});
  wire.disconnect();
  wire.reconnect();
  wire.welcome(false, 8);
  CHECK(wire.only_sent<protocol::Acquire>().request == waiting);
}

TEST_CASE("who relies on nothing hangs up at once [safety rule 11]") {
  Wire wire;
  wire.open();
  const RequestId held = wire.hold("jobs", 1);
  SUBCASE("before") {
    REQUIRE(wire.machine.release(wire.now, held).has_value());
    say_nonsense(wire);
  }
  SUBCASE("after") {
    say_nonsense(wire);
    CHECK(wire.machine.wants_connection());
    REQUIRE(wire.machine.release(wire.now, held).has_value());
  }
  SUBCASE("closed") {
    say_nonsense(wire);
    wire.machine.close(wire.now);
  }
  CHECK_FALSE(wire.machine.wants_connection());
}

TEST_CASE("a daemon that hangs up after nonsense is resumed, and the lock is held on") {
  Wire wire;
  wire.open();
  const RequestId held = wire.hold("jobs", 1);
  say_nonsense(wire);
  wire.disconnect();
  wire.reconnect();
  wire.welcome(true);
  CHECK(wire.machine.valid_for(wire.now, held) == kLease);
  CHECK(wire.all_events<GrantLost>().empty());
}

}  // namespace
