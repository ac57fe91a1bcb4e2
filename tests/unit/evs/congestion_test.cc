// A member whose application is behind stops the senders, and keeps the ring [safety rule 120].
#include <doctest/doctest.h>

#include <chrono>
#include <string>

#include "evs/windows.h"
#include "tests/unit/evs/formed_ring.h"

namespace evs {
namespace {

TEST_CASE("a congested member holds back all messages until it has caught up [safety rule 120]") {
  for (const Number sender : {1U, 3U}) {
    TestRing ring(3);
    form(ring);
    const std::size_t changes = ring.changes(1).size();
    ring.node(3).set_congested(true);
    REQUIRE(ring.multicast(sender, Service::safe, "late"));
    ring.run_for(std::chrono::milliseconds(200));
    CHECK_FALSE(ring.delivered(1, "late"));
    ring.node(3).set_congested(false);
    CHECK(ring.run_until([&] { return ring.delivered(1, "late"); }));
    CHECK(ring.changes(1).size() == changes);
  }
}

TEST_CASE("congestion does not affect a ring of one") {
  TestRing ring(1);
  form(ring);
  ring.node(1).set_congested(true);
  REQUIRE(ring.multicast(1, Service::safe, "alone"));
  CHECK(ring.run_until([&] { return ring.delivered(1, "alone"); }));
}

TEST_CASE("the windows of a distant ring double, unless the packets make its rotation longer") {
  using std::chrono::milliseconds;
  Config config;
  config.window_growth = 8;
  const auto window_after = [&](Duration time_per_packet) {
    Windows windows(config);
    for (int visit = 0; visit < 30; ++visit) {
      const std::uint32_t packets = windows.personal();
      windows.after_visit(packets, 0, milliseconds(30) + packets * time_per_packet,
                          milliseconds(30));
    }
    return windows.personal();
  };
  CHECK(window_after(std::chrono::microseconds(10)) == 8 * config.personal_window);
  CHECK(window_after(milliseconds(1)) == config.personal_window);
}

TEST_CASE("enlarged windows shrink before a slow link makes the token time out") {
  using std::chrono::milliseconds;
  Config config;
  config.window_growth = 8;
  Windows windows(config);
  for (int visit = 0; visit < 1000; ++visit)
    windows.after_visit(windows.personal(), 0, milliseconds(1));
  REQUIRE(windows.personal() == 8 * config.personal_window);
  windows.after_visit(0, 0, config.token_timeout * 2 / 3);  // An idle ring holds the token.
  REQUIRE(windows.personal() == 8 * config.personal_window);

  SUBCASE("after one long rotation") {
    windows.after_visit(std::uint64_t{2} * config.personal_window, 0, config.token_timeout * 2 / 3);
  }
  SUBCASE("in the ring that follows a lost token") {
    windows.begin_ring();
  }
  CHECK(windows.personal() == config.personal_window);
}

TEST_CASE("windows shrink while packets queue, ignore a pause, and recover on a longer path") {
  using std::chrono::milliseconds;
  Config config;
  config.window_growth = 1;
  Windows windows(config);
  const auto rotate = [&](int visits, Duration path, Duration time_per_packet) {
    for (int visit = 0; visit < visits; ++visit)
      windows.after_visit(windows.personal(), 0, path + windows.personal() * time_per_packet);
    return windows.personal();
  };
  rotate(1, milliseconds(1), {});
  CHECK(rotate(1, milliseconds(100), {}) == config.personal_window);
  rotate(1, milliseconds(1), {});
  CHECK(rotate(2, milliseconds(1), milliseconds(3)) == 12);
  CHECK(rotate(2000, milliseconds(70), {}) == config.personal_window);
}

}  // namespace
}  // namespace evs
