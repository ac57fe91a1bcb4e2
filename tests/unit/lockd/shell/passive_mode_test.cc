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

}  // namespace
}  // namespace lockd
