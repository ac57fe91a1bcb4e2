#include <doctest/doctest.h>
#include <cstdio>
#include <numeric>

#include "base/histogram.h"

namespace base {
namespace {

using namespace std::chrono_literals;

TEST_CASE("each duration is counted once, in the step that it fits into") {
  Histogram times;
  times.add(0us);
  times.add(500us);
  times.add(501us);
  times.add(3600s);
  times.add(3601s);
  times.add(-1s);  // A clock that went back.
  CHECK(times.steps()[0] == 3);
  CHECK(times.steps()[1] == 1);
  CHECK(times.steps()[Histogram::kEnds.size() - 1] == 1);
  CHECK(times.steps().back() == 1);
  CHECK(std::accumulate(times.steps().begin(), times.steps().end(), std::uint64_t{0}) == 6);
  CHECK(times.sum() == 7'201'001'001);
}

}  // namespace
}  // namespace base
