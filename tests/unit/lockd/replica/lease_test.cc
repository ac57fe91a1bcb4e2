#include <doctest/doctest.h>
#include <algorithm>
#include <chrono>

#include "lockd/replica/lease.h"
#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using base::Duration;

Instant at(Duration boot, Duration raw) {
  return {boot, raw};
}
Instant at(Duration both) {
  return {both, both};
}
RingId leased_ring(std::uint64_t n) {
  return {n, base::NodeId{1}, n};
}
Mark mark(std::uint64_t session, std::uint64_t generation, std::uint64_t n) {
  return {SessionId{session}, Generation{generation}, leased_ring(n)};
}

ReplicaConfig config() {
  ReplicaConfig config;
  config.lease = 2s;
  config.lease_margin = 200ms;
  config.clock_drift_ppm = 1000;
  return config;
}

TEST_CASE("a lease runs from the release that all have heard, less the margin") {
  Lease lease(config());
  CHECK(lease.left(at(5s)) == 0s);
  CHECK(lease.renew(at(10s)));
  CHECK(lease.left(at(10s)) == 1800ms);
  CHECK(lease.left(at(11s)) == 800ms);
  CHECK(lease.left(at(12s)) == 0s);
}

TEST_CASE("a holder trusts the clock that has run further") {
  Lease lease(config());
  lease.renew(at(10s));
  CHECK(lease.left(at(11s, 10s)) == 800ms);
  CHECK(lease.left(at(10s, 11s)) == 800ms);
}

TEST_CASE("an older release moves no lease back") {
  Lease lease(config());
  lease.renew(at(10s));
  CHECK_FALSE(lease.renew(at(9s)));
  CHECK(lease.left(at(10s)) == 1800ms);
}

TEST_CASE("the wait covers the lease on clocks that drift apart") {
  ReplicaConfig c = config();
  CHECK(c.wait_for(2s) >= Duration(2s) * 1001 / 999);
  CHECK(c.wait_for(2s) <= Duration(2s) * 1001 / 999 + 2ns);
  c.clock_drift_ppm = 100'000;
  CHECK(c.wait_for(2s) >= Duration(2s) * 11 / 9);
  CHECK(c.wait_for(24h) >= Duration(24h) * 11 / 9);
  CHECK(c.wait_for(0s) == 0s);
}

TEST_CASE("a wait is over when both clocks say so") {
  OrphanWaits waits;
  waits.add(mark(1, 1, 1), at(10s), 2s);
  CHECK(waits.take_due(at(12s, 11s), 0s, 10).empty());
  CHECK(waits.take_due(at(11s, 12s), 0s, 10).empty());
  CHECK(waits.take_due(at(12s, 12s), 0s, 10).size() == 1);
}

TEST_CASE(
    "a mark keeps the stamp it first got, and another mark of the session has its own [safety rule "
    "9]") {
  OrphanWaits waits;
  waits.add(mark(1, 1, 1), at(10s), 2s);
  waits.add(mark(1, 1, 1), at(11s), 2s);
  waits.add(mark(1, 2, 1), at(13s), 2s);
  CHECK(waits.take_due(at(12s), 0s, 10) == std::vector{mark(1, 1, 1)});
  CHECK(waits.take_due(at(14s), 0s, 10).empty());
  CHECK(waits.take_due(at(15s), 0s, 10) == std::vector{mark(1, 2, 1)});
}

TEST_CASE(
    "marks that are due are given once, at most as many as asked for, and again after a retry") {
  OrphanWaits waits;
  for (std::uint64_t i = 1; i <= 5; ++i) {
    waits.add(mark(i, 1, 1), at(10s), 2s);
  }
  CHECK(waits.take_due(at(20s), 0s, 3).size() == 3);
  CHECK(waits.taken() == 3);
  CHECK(waits.take_due(at(20s), 0s, 3).size() == 2);
  CHECK(waits.take_due(at(20s), 0s, 3).empty());
  waits.retry();
  CHECK(waits.take_due(at(20s), 0s, 9).size() == 5);
  CHECK(waits.remove(SessionId{2}));
  CHECK_FALSE(waits.remove(SessionId{2}));
  CHECK(waits.taken() == 4);
}

TEST_CASE("a time-out is asked for when the slower clock will be there") {
  OrphanWaits waits;
  CHECK_FALSE(waits.next_due(at(0s), 0s).has_value());
  waits.add(mark(1, 1, 1), at(10s), 2s);
  CHECK(waits.next_due(at(11s, 10s), 0s) == 13s);
  CHECK(waits.next_due(at(30s), 0s) == 30s);
}

TEST_CASE("a short wait ends before a long one that began earlier") {
  OrphanWaits waits;
  waits.add(mark(1, 1, 1), at(10s), 15s);
  waits.add(mark(2, 1, 1), at(11s), 2s);
  CHECK(waits.next_due(at(11s), 20ms) == 13020ms);
  CHECK(waits.take_due(at(14s), 20ms, 10) == std::vector{mark(2, 1, 1)});
  waits.set_length(mark(1, 1, 1), 20s);
  CHECK(waits.take_due(at(29s), 20ms, 10).empty());
  CHECK(waits.take_due(at(31s), 20ms, 10) == std::vector{mark(1, 1, 1)});
}

TEST_CASE("the last token of each ring is kept with the ring, and never moves back") {
  RingStamps stamps;
  CHECK_FALSE(stamps.last_token(leased_ring(1)).has_value());
  stamps.installed(leased_ring(1), at(1s));
  stamps.token(leased_ring(1), at(5s));
  stamps.token(leased_ring(1), at(4s));
  stamps.installed(leased_ring(2), at(6s));
  stamps.token(leased_ring(1), at(9s));
  CHECK(stamps.last_token(leased_ring(1)) == at(5s));
  CHECK(stamps.install(leased_ring(1)) == at(1s));
  CHECK(stamps.last_token(leased_ring(2)) == at(6s));
}

TEST_CASE("rings are forgotten in the end, so that a node in a flapping network does not grow") {
  RingStamps stamps;
  for (std::uint64_t i = 1; i <= RingStamps::kRingsMax + 1; ++i) {
    stamps.installed(leased_ring(i), at(1s));
  }
  CHECK_FALSE(stamps.last_token(leased_ring(1)).has_value());
  CHECK(stamps.last_token(leased_ring(2)).has_value());
}

}  // namespace
}  // namespace lockd

// Leases, waits, and the exits of orphans.
namespace lockd::test {
namespace {

using namespace std::chrono_literals;

struct Three : World {
  // Node 2's clocks run fast by `rate` parts in a million, those of node 1 slow.
  explicit Three(std::int64_t rate = 0) : World(3) {
    (*this)[1].boot_rate = (*this)[1].raw_rate = -rate;
    (*this)[2].boot_rate = (*this)[2].raw_rate = rate;
    start_all();
    settle();
    holder = open(*this, 1);
    waiter = open(*this, 2);
    run(100ms);
    held = acquire(*this, 1, holder, "k");
    settle();
    REQUIRE(granted((*this)[1], holder, held).has_value());
    waiting = acquire(*this, 2, waiter, "k");
    settle();
    REQUIRE_FALSE(granted((*this)[2], waiter, waiting).has_value());
  }

  // Runs on until node 2 is told its grant; how long that took.
  Duration until_granted(Duration limit) {
    const Duration begin = true_time();
    while (!granted((*this)[2], waiter, waiting) && true_time() - begin < limit) {
      run(5ms, 5ms);
    }
    return true_time() - begin;
  }

  TestSession holder;
  TestSession waiter;
  RequestId held{};
  RequestId waiting{};
};

TEST_CASE(
    "the locks of a departed node are freed after the wait, counted from the last token with it") {
  Three world;
  const Instant last = world[2].evidence.last_receipt;
  world.pass(700ms);
  world.crash(1);
  world.install({2, 3});
  world.settle();
  world.until_granted(5s);
  const Duration waited = base::elapsed_at_least(last, world.now(world[2]));
  CHECK(waited >= world[2].config.wait_for(2s));
  CHECK(waited <= world[2].config.wait_for(2s) + 100ms);
  CHECK(world.replica(2).statistics().orphans_marked == 1);
  CHECK(world.replica(2).statistics().orphans_expired == 1);
}

TEST_CASE(
    "the last promise of a cut-off holder is over before its lock goes on, whoever has the faster "
    "clock") {
  for (const std::int64_t rate : {-900, 0, 900}) {
    Three world(rate);
    world[1].frozen = true;
    world.install({2, 3});
    const Instant deadline = *world.replica(1).lease_deadline();
    world.until_granted(5s);
    REQUIRE(granted(world[2], world.waiter, world.waiting).has_value());
    CHECK(world.now(world[1]).boot > deadline.boot + world[1].config.lease_margin);
  }
}

TEST_CASE(
    "a persistent lock of a departed node is freed, also if its session is closed once more") {
  World world(3);
  world.start_all();
  world.settle();
  const TestSession session = open(world, 1);
  const Request request{session.id, session.generation, RequestId{1}, {}};
  REQUIRE(world.replica(1).submit(
      {}, Acquire{request, "default", "k", dlm::Mode::ex, base::lock_flag::persistent, {}, 0}));
  world.settle();
  REQUIRE(world.replica(1).submit({}, Close{session.id, session.generation}));
  world.settle();
  world.crash(1);
  world.install({2, 3});
  world.settle();
  REQUIRE(world.replica(2).table()->counts().orphans == 1);
  REQUIRE(world.replica(2).submit({}, Close{session.id, session.generation}));
  world.settle();
  world.run(5s);
  CHECK(world.replica(2).table()->counts().orphans == 0);
  CHECK(world.replica(2).table()->counts().locks == 0);
}

TEST_CASE(
    "the wait survives changes of ring: a later ring does not begin it anew [safety rule 4]") {
  Three world;
  const Duration cut = world.true_time();
  world.crash(1);
  world.install({2, 3});
  for (int i = 0; i < 10; ++i) {
    world.run(150ms);
    world.install({2, 3});
  }
  world.until_granted(5s);
  CHECK(world.true_time() - cut <= 2300ms);
}

TEST_CASE(
    "the wait survives the last witness: a newcomer counts from its own install [safety rule 8]") {
  Three world;
  world.crash(1);
  world.install({2, 3});
  world.run(500ms);
  world.start(1);
  world.install({1, 2, 3});
  world.run(500ms);
  CHECK(world.replica(1).statistics().snapshots_loaded == 1);
  const Duration install = world.true_time();
  world.crash(3);
  world.install({1, 2});
  world.run(10ms);
  world[2].frozen = false;
  const State* table = world.replica(1).table();
  REQUIRE(table != nullptr);
  CHECK(table->orphans().size() == 1);
  world.until_granted(5s);
  CHECK(granted(world[2], world.waiter, world.waiting).has_value());
  CHECK(world.true_time() - install < 2100ms);
}

TEST_CASE("a client that resumes in time keeps its locks, and an EXPIRE of the old mark misses") {
  Three world;
  world.install({2, 3});
  world.settle();
  CHECK(world.replica(2).statistics().orphans_marked == 1);
  world.run(500ms);
  world.install({1, 2, 3});
  world.settle();
  CHECK(world.replica(1).statistics().snapshots_loaded == 1);

  Resume resume;
  resume.session = world.holder.id;
  resume.generation = Generation{base::value(world.holder.generation) + 1};
  resume.secret.bits.fill(std::byte{1});
  resume.instance.bits.fill(std::byte{2});
  REQUIRE(world.replica(1).submit(world.now(world[1]), resume).has_value());
  world.run(100ms);
  const std::optional<Resumed> resumed = last_told<Resumed>(world[1]);
  REQUIRE(resumed.has_value());
  CHECK(resumed->outcome == Resumed::Outcome::resumed);
  CHECK(world.replica(2).statistics().orphans_resumed == 1);
  CHECK(world.replica(1).lease_left(world.now(world[1]), world.holder.id, resume.generation) > 1s);
  world.run(5s);
  CHECK_FALSE(granted(world[2], world.waiter, world.waiting).has_value());
  CHECK(world.replica(2).statistics().orphans_expired == 0);
}

TEST_CASE("a node that comes back renews nothing for what is orphaned [safety rule 6]") {
  Three world;
  world.install({2, 3});
  world.settle();
  world.install({1, 2, 3});
  world.run(100ms);
  CHECK(world.replica(1).lease_left(world.now(world[1])) > 1s);
  CHECK(world.replica(1).lease_left(world.now(world[1]), world.holder.id,
                                    world.holder.generation) == 0s);
}

TEST_CASE("a session its daemon hung up on waits as long as any orphan [safety rule 10]") {
  Three world;
  const Duration hung_up = world.true_time();
  REQUIRE(world.replica(1)
              .submit(world.now(world[1]), Detached{world.holder.id, world.holder.generation})
              .has_value());
  world.settle();
  CHECK(world.replica(3).statistics().orphans_marked == 1);
  world.until_granted(5s);
  CHECK(world.true_time() - hung_up >= 2s);
}

TEST_CASE("a mark of the same ring but of a later attachment has its own wait [safety rule 9]") {
  Three world;
  REQUIRE(world.replica(1)
              .submit(world.now(world[1]), Detached{world.holder.id, world.holder.generation})
              .has_value());
  world.run(1500ms);
  Resume resume;
  resume.session = world.holder.id;
  resume.generation = Generation{base::value(world.holder.generation) + 1};
  resume.secret.bits.fill(std::byte{1});
  resume.instance.bits.fill(std::byte{2});
  REQUIRE(world.replica(1).submit(world.now(world[1]), resume).has_value());
  world.run(100ms);
  const Duration cut = world.true_time();
  world.crash(1);
  world.install({2, 3});
  world.until_granted(5s);
  CHECK(world.true_time() - cut >= 1900ms);
}

TEST_CASE("a lease grows only in a ring whose ACTIVATE was delivered [safety rule 4]") {
  Three world;
  const std::optional<Instant> before = world.replica(2).lease_deadline();
  for (const std::uint32_t node : {2u, 3u}) {
    world[node].disk_stuck = true;
  }
  world.install({2, 3});
  world.run(1s);
  CHECK(world.replica(2).lease_deadline() == before);
  for (const std::uint32_t node : {2u, 3u}) {
    world[node].disk_stuck = false;
  }
  world.run(100ms);
  CHECK(world.replica(2).lease_left(world.now(world[2])) > 1s);
}

TEST_CASE("the tokens of a ring count before its ACTIVATE is delivered [safety rule 4]") {
  Three world;
  for (auto& [node, host] : world.hosts()) host.disk_stuck = true;
  world.install({1, 2, 3});
  world.run(1s);
  const Instant last_token = world[2].evidence.last_receipt;
  for (const std::uint32_t node : {1u, 2u, 3u}) {
    world[node].disk_stuck = false;
    world.write(node);
  }
  // Only node 1 delivers the ACTIVATE in the regular configuration, so only it can renew its lease.
  for (int step = 0; step < 2; ++step) {
    world.order(1);
    world.deliver(1);
  }
  REQUIRE(phase(world, 1) == ReplicaPhase::active);
  world[1].frozen = true;
  world.install({2, 3});
  world.until_granted(5s);
  REQUIRE(granted(world[2], world.waiter, world.waiting).has_value());
  CHECK(base::elapsed_at_least(last_token, world.now(world[2])) >= world[2].config.wait_for(2s));
}

TEST_CASE("while the clocks of a node disagree its lease is not renewed") {
  Three world;
  world.replica(1).set_clocks_agree(false);
  const std::optional<Instant> before = world.replica(1).lease_deadline();
  world.run(1s);
  CHECK(world.replica(1).lease_deadline() == before);
  world.run(2s);
  CHECK(world.replica(1).lease_left(world.now(world[1])) == 0s);
  world.replica(1).set_clocks_agree(true);
  world.run(100ms);
  CHECK(world.replica(1).lease_left(world.now(world[1])) > 1s);
}

TEST_CASE(
    "no grant is told on a lapsed lease, and it is told when the lease lives again [safety rule "
    "3]") {
  Three world;
  const RequestId lock = acquire(world, 1, world.holder, "l");
  world.order(1);
  world.pass(3s);
  world.deliver(1);
  CHECK_FALSE(granted(world[1], world.holder, lock).has_value());
  world.rotate();
  world.rotate();
  world.attend(world[1]);
  CHECK(granted(world[1], world.holder, lock).has_value());
  CHECK(world.replica(1).statistics().held_told > 0);
}

TEST_CASE("many orphans expire in bounded steps, on an idle ring too [safety rule 59]") {
  World world(3, [](ReplicaConfig& config) {
    config.housekeeping_under_way = 2;
    config.state_limits.purge_step = 3;
  });
  world.start_all();
  world.settle();
  for (std::uint64_t i = 1; i <= 9; ++i) {
    TestSession session = open(world, 1, i);
    for (int k = 0; k < 5; ++k) {
      acquire(world, 1, session, "k" + std::to_string(i) + std::to_string(k));
    }
    world.settle();
  }
  CHECK(world.replica(2).table()->counts().locks == 45);
  world.crash(1);
  world.install({2, 3});
  world.run(3s);
  CHECK(world.replica(2).statistics().orphans_expired == 9);
  CHECK(world.replica(2).table()->counts().locks == 0);
  CHECK(world.replica(2).table()->counts().sessions == 0);
  CHECK_FALSE(world.replica(2).table()->purge_pending());
}

TEST_CASE(
    "fencing tokens grow over ring changes and restarts, and are told only below the ceiling") {
  World world(3, [](ReplicaConfig& config) { config.token_range = 8; });
  world.start_all();
  world.settle();
  std::vector<Token> tokens;
  const auto take = [&](std::uint32_t node, std::uint64_t number, int count) {
    TestSession session = open(world, node, number);
    for (int i = 0; i < count; ++i) {
      const RequestId lock =
          acquire(world, node, session, "k" + std::to_string(number) + "." + std::to_string(i));
      world.run(40ms);
      REQUIRE(granted(world[node], session, lock).has_value());
      tokens.push_back(*granted(world[node], session, lock));
      CHECK(world[1].disk->token_ceiling >= base::value(tokens.back()));
    }
  };
  take(1, 1, 20);
  CHECK(world.replica(1).statistics().ceilings_raised > 0);
  world.install({1, 2});
  world.settle();
  take(1, 2, 20);
  for (const std::uint32_t node : {1u, 2u, 3u}) {
    world.crash(node);
  }
  world.start_all();
  world.run(3s);
  take(3, 1, 5);
  CHECK(std::is_sorted(tokens.begin(), tokens.end()));
  CHECK(std::adjacent_find(tokens.begin(), tokens.end()) == tokens.end());
}

TEST_CASE(
    "no token is told while less than a majority has written the ceiling above it [safety rule "
    "14]") {
  World world(3, [](ReplicaConfig& config) { config.token_range = 8; });
  world.start_all();
  world.settle();
  TestSession session = open(world, 1);
  for (const std::uint32_t node : {1u, 2u}) {
    world[node].disk_stuck = true;
  }
  std::vector<RequestId> locks;
  for (int i = 0; i < 12; ++i) {
    locks.push_back(acquire(world, 1, session, "k" + std::to_string(i)));
  }
  world.run(200ms);
  std::size_t told = 0;
  for (const RequestId lock : locks) {
    const std::optional<Token> token = granted(world[1], session, lock);
    told += token ? 1 : 0;
    CHECK((!token || base::value(*token) <= 8));
  }
  CHECK(told < locks.size());
  world[2].disk_stuck = false;
  world.run(200ms);
  for (const RequestId lock : locks) {
    CHECK(granted(world[1], session, lock).has_value());
  }
}

}  // namespace
}  // namespace lockd::test
