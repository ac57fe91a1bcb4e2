// Every state that commands can build also loads. The histories have tiny limits and clients that
// lie, and each command in them is followed by a snapshot.
#include <doctest/doctest.h>

#include <cstdint>
#include <cstdlib>
#include <vector>

#include "tests/unit/lockd/state/random_commands.h"

namespace lockd {
namespace {

// With nothing left to purge, each holder that blocks a request and wants to know has been told.
void check_nothing_is_forgotten(const State& state) {
  state.locks().visit_resources({}, 100, [&](const dlm::ResourceView& resource) {
    std::vector<dlm::LockView> locks;
    state.locks().visit_locks(resource.name, 0, 1000,
                              [&](const dlm::LockView& lock) { locks.push_back(lock); });
    for (const dlm::LockView& lock : locks) {
      if (!lock.granted || lock.waiting || (lock.flags & base::lock_flag::notify) == 0) continue;
      for (const dlm::LockView& other : locks) {
        if (other.granted || dlm::compatible(lock.mode, other.wants)) continue;
        REQUIRE(lock.notified != dlm::Mode::nl);
      }
    }
  });
}

void run_until_reloaded_each_time(
    std::uint64_t seed, Format first, Format last,
    void (*check_when_idle)(const State&) = check_nothing_is_forgotten, bool with_http = false) {
  CAPTURE(seed);
  CAPTURE(first);
  CAPTURE(last);
  base::Random random(seed);
  const StateLimits limits = tiny_limits(random);
  RandomCommands commands(random.fork());
  Bench steady(limits);
  Bench reloaded(limits);
  const bool cold = random.chance(1, 8);
  constexpr int kCommands = 400;
  for (int i = 0; i < kCommands; ++i) {
    CAPTURE(i);
    for (Bench* bench : {&steady, &reloaded}) {
      if (i == 0 && cold) bench->state.start_cold(ring(1), 1, {});
      if (i == 0 || i == kCommands / 2) bench->use(i == 0 ? first : last);
      if (bench->state.has(feature::session_leases))
        bench->state.set_lease_terms(
            {std::chrono::seconds(15), {{kOne.node, std::chrono::seconds(2)}}});
    }
    if (random.chance(1, 80)) {
      const Departure departure = commands.departure();
      steady.depart({departure});
      reloaded.depart({departure});
    } else {
      const RandomCommands::Sent sent = with_http && random.chance(1, 2)
                                            ? commands.next_http(steady.state)
                                            : commands.next(steady.state);
      steady.apply(sent.origin, sent.body);
      reloaded.apply(sent.origin, sent.body);
    }
    REQUIRE(steady.state.work() <= steady.state.work_bound());
    REQUIRE(steady.state.changes() == reloaded.state.changes());
    REQUIRE(reloaded.reload(limits));
    REQUIRE(steady.state.digest() == reloaded.state.digest());
    if (!steady.state.purge_pending()) check_when_idle(steady.state);
  }
}

TEST_CASE("every table that commands can build loads, and goes on like its original") {
  const char* wanted = std::getenv("RINGLOCK_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 60;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    run_until_reloaded_each_time(seed, 5, 5);
    run_until_reloaded_each_time(seed, 5, 6);
    run_until_reloaded_each_time(seed, 6, 6);
  }
}

TEST_CASE("every table with leases, revocations and minimum holds loads too") {
  for (std::uint64_t seed = 1; seed <= 100; ++seed)
    run_until_reloaded_each_time(seed, seed % 2 == 0 ? 11 : 12, 12, [](const State&) {});
}

TEST_CASE("a table that a PUBLISH of format 5 has taken beyond its limits loads") {
  StateLimits limits;
  limits.locks.locks = 3;
  limits.locks.locks_per_session = 2;
  Bench bench(limits);
  bench.use(5);
  Client client = bench.client(kOne, 1, 0);
  const Reply first = bench.acquire(client, "cached", dlm::Mode::pr);
  bench.apply(kOne, Release{client.request(client.next++), first.request, first.token,
                            base::lock_flag::keep, std::nullopt});
  bench.acquire(client, "a");
  bench.acquire(client, "b");
  const SessionId house = *bench.state.houses().begin();
  const dlm::LockView right = bench.state.locks_of(house, 1).at(0);
  const Token twice{base::value(right.token) + 1};
  const auto hold = [&](std::uint64_t id) {
    return Publish::Hold{client.session, client.generation, RequestId{id},
                         twice,          dlm::Mode::pr,     {}};
  };
  bench.apply(kOne, Publish{house, {{right.lock.acquired_by, {hold(100), hold(101)}}}});
  REQUIRE(bench.state.locks().count_of(client.session) == 4);
  CHECK(bench.reload(limits));
  CHECK(bench.acquire(client, "c").status == Status::too_many_locks);
}

TEST_CASE("every table with HTTP sessions loads") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed)
    run_until_reloaded_each_time(seed, kNewestFormat, kNewestFormat, check_nothing_is_forgotten,
                                 true);
}

}  // namespace
}  // namespace lockd
