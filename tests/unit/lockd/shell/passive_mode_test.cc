#include "lockd/shell/ring/passive_mode.h"

#include <doctest/doctest.h>

#include <chrono>

namespace lockd {
namespace {

TEST_CASE("a node is passive only while that is allowed and its clients are idle") {
  const auto at = [](int time) { return std::chrono::milliseconds(time); };
  PassiveMode mode{evs::Config()};
  CHECK_FALSE(mode.review(at(100), true));
  CHECK_FALSE(mode.review(at(115), true));
  CHECK(mode.review(at(116), true));
  CHECK(mode.on_traffic());
  CHECK_FALSE(mode.on_traffic());
  CHECK_FALSE(mode.review(at(200), true));
  CHECK(mode.review(at(216), true));
  CHECK_FALSE(mode.review(at(300), false));
}

TEST_CASE("clients wait until the node has caught up, or for a quarter of the token time-out") {
  const evs::Config ring;
  const base::Duration deadline = ring.token_timeout / 4;
  const base::Duration just_before = deadline - base::Duration(1);
  PassiveMode mode{ring};
  mode.review({}, true);
  mode.begin_wait({});
  CHECK_FALSE(mode.try_end_wait(just_before, true));
  CHECK_FALSE(mode.review(just_before, true));
  SUBCASE("the node catches up") {
    CHECK(mode.try_end_wait(just_before, false));
  }
  SUBCASE("the node stays behind") {
    CHECK(mode.try_end_wait(deadline, true));
  }
  CHECK_FALSE(mode.wait_deadline().has_value());
}

}  // namespace
}  // namespace lockd
