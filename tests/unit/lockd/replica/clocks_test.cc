// How fencing tokens follow the wall clock, and how nodes share their clock drift.
#include <doctest/doctest.h>

#include "lockd/record/legacy.h"
#include "lockd/record/set_record.h"
#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;
using std::chrono::years;

constexpr base::WallTime kToday = base::TokenClock::kOrigin + years(1);

struct Timed : World {
  Timed() : World(3) {
    for (auto& [id, host] : hosts()) host.wall_offset = kToday;
    start_all();
    run(100ms);
  }

  std::uint64_t clock() const {
    return base::TokenClock().ceiling(kToday + std::chrono::floor<base::WallTime>(true_time()));
  }

  std::uint64_t token(std::uint32_t node) {
    TestSession session = open(*this, node, ++opened);
    const RequestId lock = acquire(*this, node, session, std::to_string(opened));
    run(40ms);
    return base::value(granted((*this)[node], session, lock).value());
  }

  void crash_all() {
    for (const std::uint32_t node : {1U, 2U, 3U}) crash(node);
  }

  void cold_start() {
    crash_all();
    pass(100ms);
    start_all();
    run(2200ms);
  }

  std::uint64_t opened = 0;
};

TEST_CASE("frequent ring changes reserve no tokens beyond the clock [safety rule 78]") {
  Timed world;
  world.cold_start();
  for (int change = 0; change < 30; ++change) {
    world.install({1, 2, 3});
    world.run(60ms);
    CHECK(world[1].disk->token_ceiling <= world.clock());
  }
}

TEST_CASE("tokens increase after all records are rolled back [safety rule 79]") {
  Timed world;
  CHECK(world.token(1) < 10);  // As "lockd init --fresh" promises.
  const std::vector snapshots = {world[1].disk, world[2].disk, world[3].disk};
  for (int restore = 0; restore < 3; ++restore) {
    world.cold_start();
    const std::uint64_t last = world.token(1);
    for (const std::uint32_t node : {1U, 2U, 3U}) world[node].disk = snapshots[node - 1];
    world.cold_start();
    CHECK(world.token(2) > last);
  }
}

TEST_CASE("tokens increase when a rolled-back node meets an outdated table [safety rule 79]") {
  Timed world;
  const auto snapshot = world[1].disk;
  world.install({2});
  for (int change = 0; change < 3; ++change) {
    world.install({1, 3});
    world.run(100ms);
  }
  const std::uint64_t last = world.token(3);
  world.crash(1);
  world.crash(3);
  world[1].disk = snapshot;
  world.start(1);
  world.install({1, 2});
  world.run(3s);
  CHECK(world.token(2) > last);
}

TEST_CASE("wrong clocks neither lower nor exhaust tokens, nor stop grants [safety rule 79]") {
  for (const int error : {-57, -1, 1, 110, 300, 100'000}) {
    for (const std::uint32_t wrong_clocks : {1U, 3U}) {
      CAPTURE(error);
      Timed world;
      world.cold_start();
      const std::uint64_t before = world.token(1);
      for (std::uint32_t node = 1; node <= wrong_clocks; ++node)
        world[node].wall_offset += years(error);
      world.cold_start();
      const std::uint64_t during = world.token(1);
      CHECK(during > before);
      CHECK(during < (wrong_clocks == 1 ? world.clock() : base::kClockTokensMax));

      for (auto& [id, host] : world.hosts()) host.wall_offset = kToday;
      world.cold_start();
      const std::uint64_t after = world.token(1);
      CHECK(after > during);
      CHECK((world.replica(1).status(world.now(world[1])).tokens_ahead_seconds > 0) ==
            (after > world.clock()));
    }
  }
}

TEST_CASE("a recovery adds headroom unless the old tokens stayed below the clock") {
  constexpr std::uint64_t kHeadroom = std::uint64_t{1} << 32U;
  Record old = *Timed()[1].disk;
  old.token_ceiling = 1000;
  CHECK(recovered_legacy(old, {2000, 1s}).token_ceiling == 2000);
  CHECK(recovered_legacy(old, {0, 1s}).token_ceiling == 1000 + kHeadroom);
  CHECK(recovered_legacy(old, {0, 1s}).lease == 2s);
}

TEST_CASE("the largest drift counts, also in a cold start without its node [safety rule 81]") {
  for (const bool cold : {false, true}) {
    Timed world;
    world[3].config.clock_drift_ppm = 100'000;
    world.cold_start();
    world.run(1s);
    CHECK(world.replica(1).extra_margin() > 400ms);
    TestSession holder = open(world, 3);
    acquire(world, 3, holder, "a");
    world.run(40ms);
    world.crash(3);
    for (std::uint32_t node = 1; cold && node <= 2; ++node) {
      world.crash(node);
      world[node].disk = decode_set_record(encode_set_record(*world[node].disk, {})).value().record;
      CHECK(world[node].disk->lease_max == 2s);
      world.start(node);
    }
    world.install({1, 2});
    world.run(2100ms);  // No session opens while the absent node is awaited.
    TestSession waiter = open(world, 1);
    const RequestId lock = acquire(world, 1, waiter, "a");
    world.run(300ms);
    CHECK_FALSE(granted(world[1], waiter, lock));
    world.run(200ms);
    CHECK(granted(world[1], waiter, lock));
  }
}

TEST_CASE("a clock claim beyond the limits is malformed") {
  const auto decodes = [](const ClockClaim& claim) {
    return decode_ring_message(encode(RingMessage{{}, claim})).has_value();
  };
  CHECK(decodes({base::kClockTokensMax - 1, kDriftPpmMax}));
  CHECK_FALSE(decodes({base::kClockTokensMax, 0}));
  CHECK_FALSE(decodes({0, kDriftPpmMax + 1}));
}

}  // namespace
}  // namespace lockd::test
