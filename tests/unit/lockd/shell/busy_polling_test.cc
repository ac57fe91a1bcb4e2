#include <doctest/doctest.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <chrono>
#include <utility>

#include "lockd/shell/busy_polling.h"

namespace lockd {
namespace {

// A daemon's loop in virtual time.
struct PollingLoop {
  // Waits for an input that comes after `gap`. Another program keeps the processor for
  // `yield_takes`. How long the daemon has polled.
  base::Duration turn(base::Duration gap,
                      base::Duration yield_takes = std::chrono::microseconds(1)) {
    const base::Duration begin = now;
    polling.poll([&] { return now; }, [&] { return now >= begin + gap; },
                 [&] { now += yield_takes; });
    return std::exchange(now, std::max(now, begin + gap)) - begin;
  }

  base::Duration turns(int count, base::Duration gap) {
    base::Duration polled{};
    for (int i = 0; i < count; ++i) polled += turn(gap);
    return polled;
  }

  BusyPolling polling;
  base::Duration now = std::chrono::hours(1);
};

constexpr base::Duration kShortGap = BusyPolling::kWindow / 4;

TEST_CASE("a daemon polls while inputs follow each other closely, and then for a moment") {
  PollingLoop loop;
  CHECK(loop.turns(BusyPolling::kQuickTurns, kShortGap) == base::Duration(0));
  CHECK(loop.turns(100, kShortGap) == 100 * kShortGap);
  CHECK(loop.turn(std::chrono::seconds(1)) == BusyPolling::kWindow);
  CHECK(loop.turns(100, std::chrono::milliseconds(1)) == base::Duration(0));
}

TEST_CASE("a daemon at rest does not poll for a token that passes") {
  PollingLoop loop;
  for (int rotation = 0; rotation < 100; ++rotation) {
    CHECK(loop.turn(std::chrono::milliseconds(100)) == base::Duration(0));
    CHECK(loop.turns(3, kShortGap) == base::Duration(0));
  }
}

TEST_CASE("a daemon mostly sleeps if its inputs come just too late for polling") {
  PollingLoop loop;
  const base::Duration gap = 3 * BusyPolling::kWindow / 2;
  CHECK(loop.turns(1000, gap) < 1000 * gap / 8);
}

TEST_CASE("a daemon does not poll while many clients speak at once") {
  PollingLoop loop;
  loop.turns(100, kShortGap);
  for (int i = 0; i < BusyPolling::kCrowd; ++i) loop.polling.count_client();
  CHECK(loop.turns(10, kShortGap) == base::Duration(0));
  loop.turns(BusyPolling::kPauseForCrowd / kShortGap, kShortGap);
  CHECK(loop.turn(kShortGap) == kShortGap);
}

TEST_CASE("a daemon gives way in a turn only while it polls, and not for long to a busy program") {
  PollingLoop loop;
  const auto gives_way = [&](base::Duration takes) {
    const base::Duration before = loop.now;
    loop.polling.give_way([&] { return loop.now; }, [&] { loop.now += takes; });
    return loop.now != before;
  };
  CHECK_FALSE(gives_way(kShortGap));
  loop.turns(100, kShortGap);
  CHECK(gives_way(kShortGap));
  CHECK(gives_way(2 * BusyPolling::kWaitsAtOnce));
  loop.turns(100, kShortGap);
  CHECK_FALSE(gives_way(kShortGap));
}

TEST_CASE("polling costs a daemon little of its time beside a program that never sleeps") {
  for (const int slice : {1, 3, 40}) {
    PollingLoop loop;
    const base::Duration end = loop.now + std::chrono::seconds(60);
    base::Duration waited{};
    while (loop.now < end) waited += loop.turn(kShortGap, std::chrono::milliseconds(slice));
    CHECK(waited > base::Duration(0));
    CHECK(waited < std::chrono::milliseconds(1500));
  }
}

}  // namespace
}  // namespace lockd
