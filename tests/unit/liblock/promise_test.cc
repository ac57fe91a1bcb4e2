// The library's side of the promise: it frees no lock before the deadline that it has told the
// program and the margin have passed, and it extends no lock that the table may not have.
#include <doctest/doctest.h>

#include "tests/unit/liblock/machine_wire.h"

namespace liblock_test {
namespace {

struct CachingWire : Wire {
  explicit CachingWire(ClientConfig config = {}) : Wire(std::move(config)) { open(); }

  RequestId hold_cached(const std::string& name) {
    const RequestId request = acquire(name);
    const protocol::GrantNotes notes = base::grant_note::under_right;
    say(protocol::Reply{request, Answer::granted, Mode::ex, Token{1}, notes, {}, note(), ""});
    CHECK(only_event<Granted>().notes == 0);
    clear();
    return request;
  }

  // The connection breaks, and the session is resumed a second later.
  void resume() {
    disconnect();
    reconnect();
    welcome(true);
  }

  void run_for(Duration time) {
    pass(time);
    tick();
  }
};

TEST_CASE("a cached lock keeps its deadline when the connection breaks [safety rule 67]") {
  CachingWire wire;
  const RequestId cached = wire.hold_cached("cached");
  const RequestId published = wire.hold_cached("published");
  wire.say(protocol::HoldSettled{published, true});
  wire.resume();
  CHECK(wire.all_events<GrantLost>().empty());
  CHECK(wire.all_sent<protocol::Release>().empty());
  CHECK(wire.only_sent<protocol::ConfirmHold>().acquire == cached);
  CHECK(wire.machine.valid_for(wire.now, published) == kLease);
  CHECK(wire.machine.valid_for(wire.now, cached) == kLease - 1s);
  CHECK(wire.machine.held_for(wire.now) == kLease - 1s);
  CHECK(wire.machine.in_jeopardy(wire.now));
  wire.clear();

  SUBCASE("a confirmation extends it") {
    wire.say(protocol::HoldSettled{cached, true});
    CHECK(wire.machine.valid_for(wire.now, cached) == kLease);
    CHECK_FALSE(wire.machine.in_jeopardy(wire.now));
  }
  SUBCASE("without one it is lost at that deadline, and the other lock stays") {
    wire.say(protocol::HoldSettled{cached, false});
    CHECK(wire.events.empty());
    wire.run_for(kLease - 1s);
    CHECK(wire.only_event<GrantLost>().request == cached);
    CHECK(wire.machine.valid_for(wire.now, published) > 0s);
  }
  SUBCASE("a release before that deadline is in time, although the table has no such lock") {
    const RequestId release = wire.machine.release(wire.now, cached).value();
    CHECK(wire.machine.held_for(wire.now) == kLease);
    wire.reply(release, Answer::not_held);
    CHECK(wire.only_event<Released>().in_time);
  }
}

TEST_CASE("a cached lock that did not reach the table gets no more time [safety rule 67]") {
  CachingWire wire;
  const RequestId cached = wire.hold_cached("cached");
  wire.say(protocol::HoldSettled{cached, false});
  wire.run_for(1s);
  wire.say(protocol::State{true, 1, wire.note()});
  CHECK(wire.machine.valid_for(wire.now, cached) == kLease - 1s);
}

TEST_CASE("a lost lock is released only after the margin, and in order [safety rule 13]") {
  CachingWire wire;
  const RequestId held = wire.hold("a", 1);
  wire.run_for(kLease);
  REQUIRE(wire.only_event<GrantLost>().request == held);
  wire.acquire("a");
  CHECK(wire.machine.next_timeout() == wire.now.boot + kMargin);

  // One clock alone does not end the wait.
  wire.now.boot += kMargin;
  wire.tick();
  CHECK(wire.all_sent<protocol::Release>().empty());
  CHECK(wire.all_sent<protocol::Acquire>().empty());
  wire.clear();
  wire.run_for(kMargin);
  REQUIRE(wire.sent.size() == 2);
  CHECK(std::get<protocol::Release>(wire.sent[0]).lock == held);
  CHECK(std::holds_alternative<protocol::Acquire>(wire.sent[1]));
}

TEST_CASE("a connection that is of no use stays open for the margin too [safety rule 11]") {
  CachingWire wire;
  wire.hold("a", 1);
  wire.say(protocol::EvsCredit{});
  wire.run_for(kLease);
  CHECK(wire.machine.wants_connection());
  wire.run_for(kMargin);
  CHECK_FALSE(wire.machine.wants_connection());
}

TEST_CASE("no promise is longer than the silence that the program allows itself") {
  ClientConfig config;
  config.silence_max = 500ms;
  CachingWire wire(config);
  wire.machine.begin_call(wire.now);
  CHECK(wire.machine.valid_for(wire.now, wire.hold("a", 1)) == 500ms);
}

}  // namespace
}  // namespace liblock_test
