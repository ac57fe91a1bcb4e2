#include "liblock/reports/cached.h"

#include <doctest/doctest.h>

#include <optional>

namespace liblock::reports {
namespace {

using namespace std::chrono_literals;

struct SteppedClock : std::chrono::steady_clock {
  static inline time_point current;
  static time_point now() { return current; }
};

// How long an answer is kept that took two seconds.
SteppedClock::duration lifetime_of_slow(std::optional<int> answer, bool costly) {
  Cached<std::optional<int>, SteppedClock> cache;
  int questions = 0;
  const auto ask = [&] {
    if (++questions == 1) SteppedClock::current += 2s;
    return answer;
  };
  const auto get = [&] { return costly ? cache.get_costly(ask) : cache.get(ask); };
  CHECK(*get() == answer);
  const auto answered = SteppedClock::now();
  while (questions == 1) {
    SteppedClock::current += 100ms;
    get();
  }
  return SteppedClock::now() - answered;
}

TEST_CASE("an answer that a paused daemon gave late is kept for less than a second") {
  CHECK(lifetime_of_slow(1, false) == 900ms);
  CHECK(lifetime_of_slow(std::nullopt, false) == 900ms);
}

TEST_CASE("a costly answer takes a tenth of the time, but a time-out is not kept longer") {
  CHECK(lifetime_of_slow(1, true) == 18s);
  CHECK(lifetime_of_slow(std::nullopt, true) == 900ms);
}

}  // namespace
}  // namespace liblock::reports
