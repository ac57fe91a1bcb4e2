// What a slow disk may delay: an orderly stop, and an epoch that needs its vote, but nothing else.
#include <doctest/doctest.h>

#include <chrono>
#include <vector>

#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;

// An active cluster in which a program on node 1 holds a lock.
struct DiskWorld : World {
  explicit DiskWorld(std::size_t nodes) : World(nodes) {
    start_all();
    run(1s);
    TestSession session = open(*this, 1);
    const RequestId request = acquire(*this, 1, session, "job");
    run(100ms);
    REQUIRE(granted((*this)[1], session, request).has_value());
  }

  Instant time_at(std::uint32_t node) { return now((*this)[node]); }
  void prepare_stop(std::uint32_t node) { replica(node).prepare_stop(time_at(node)); }
  bool may_stop(std::uint32_t node) { return replica(node).may_stop(time_at(node)); }
  bool has_lease(std::uint32_t node) { return replica(node).lease_left(time_at(node)) > 0s; }

  // The disk of `node` takes `span` for its next write.
  void write_after(std::uint32_t node, Duration span) {
    (*this)[node].disk_stuck = true;
    for (int i = 0; i < 1000 && !(*this)[node].writing; ++i) run(20ms);
    REQUIRE((*this)[node].writing.has_value());
    run(span);
    (*this)[node].disk_stuck = false;
    write(node);
    (*this)[node].disk_stuck = true;
    settle();
  }
};

const std::vector<NodeId> kOnlyNodeTwo{NodeId{2}};

}  // namespace

TEST_CASE("a stop waits while the other nodes need a slow disk for their majority") {
  DiskWorld world(3);
  world.prepare_stop(3);
  for (int i = 0; i < 5; ++i) {
    world.write_after(2, 2s);
    REQUIRE_FALSE(world.may_stop(3));
    CHECK(world.has_lease(1));
    CHECK(world.has_lease(3));
  }
  CHECK(world.replica(3).disks_delaying_stop() == kOnlyNodeTwo);

  world[2].disk_stuck = false;
  world.run(3s);
  REQUIRE(world.may_stop(3));
  world.crash(3);
  world.install({1, 2});
  world.run(3s);
  CHECK(world.has_lease(1));
}

TEST_CASE("a stop does not wait for a disk that is within the limit") {
  DiskWorld world(3);
  world.prepare_stop(3);
  CHECK_FALSE(world.may_stop(3));
  world.write_after(2, 400ms);
  CHECK(world.may_stop(3));
}

TEST_CASE("a stop does not wait for a slow disk that the majority does not need") {
  for (const auto& [nodes, stopping] : {std::pair{3U, 2U}, std::pair{5U, 3U}}) {
    DiskWorld world(nodes);
    world[2].disk_stuck = true;
    world.prepare_stop(stopping);
    world.settle();
    CHECK(world.may_stop(stopping));
  }
}

TEST_CASE("a stop does not wait if waiting saves no lock") {
  SUBCASE("the others are no majority anyway") {
    DiskWorld world(2);
    world[1].disk_stuck = true;
    world.prepare_stop(2);
    CHECK(world.may_stop(2));
  }
  SUBCASE("no program has a session") {
    World world(3);
    world.start_all();
    world.run(1s);
    world[2].disk_stuck = true;
    world.replica(3).prepare_stop(world.now(world[3]));
    CHECK(world.replica(3).may_stop(world.now(world[3])));
  }
  SUBCASE("there has been no epoch for a whole lease") {
    DiskWorld world(3);
    world[1].disk_stuck = world[2].disk_stuck = true;
    world.install({1, 2, 3});
    world.prepare_stop(3);
    world.run(1s);
    CHECK_FALSE(world.may_stop(3));
    world.run(1100ms);
    CHECK(world.may_stop(3));
  }
}

TEST_CASE("two nodes that stop together do not count on each other's disks") {
  DiskWorld world(5);
  world[2].disk_stuck = true;
  world.prepare_stop(4);
  world.prepare_stop(5);
  world.run(5s);
  CHECK(world.may_stop(4) != world.may_stop(5));
}

TEST_CASE("a stop that waits does not keep the cluster from reserving tokens") {
  DiskWorld world(3);
  world[2].disk_stuck = true;
  const std::uint64_t before = world.replica(1).statistics().ceilings_raised;
  world.prepare_stop(3);
  world.run(1s);
  CHECK(world.replica(1).statistics().ceilings_raised == before + 1);
  CHECK_FALSE(world.may_stop(3));
}

TEST_CASE("a stop tests the disks again in a new ring") {
  DiskWorld world(3);
  world[2].disk_stuck = true;
  world.prepare_stop(3);
  world.run(100ms);
  world[2].disk_stuck = false;
  world.install({1, 2, 3});
  world.run(100ms);
  CHECK(world.may_stop(3));
}

TEST_CASE("an epoch that waits for a slow disk names its node") {
  DiskWorld world(3);
  world[2].disk_stuck = true;
  world.crash(3);
  world.install({1, 2});
  world.run(400ms);
  CHECK(world.replica(1).disks_delaying_epoch(world.time_at(1)).empty());
  world.run(200ms);
  CHECK(world.replica(1).disks_delaying_epoch(world.time_at(1)) == kOnlyNodeTwo);
  world[2].disk_stuck = false;
  world.run(100ms);
  CHECK(world.replica(1).disks_delaying_epoch(world.time_at(1)).empty());
}

TEST_CASE("an epoch does not wait for a slow disk that its majority does not need") {
  for (const std::uint32_t slow : {1U, 2U, 3U}) {
    CAPTURE(slow);
    DiskWorld world(3);
    world[slow].disk_stuck = true;
    world.install({1, 2, 3});
    world.settle();
    for (const std::uint32_t node : {1U, 2U, 3U}) {
      CHECK(phase(world, node) == ReplicaPhase::active);
      CHECK_FALSE(world.replica(node).status(world.time_at(node)).observer);
    }
  }
}

TEST_CASE("a node is shown without a vote only while its record is overdue") {
  DiskWorld world(3);
  world[2].disk_stuck = true;
  world.install({1, 2, 3});
  world.run(1s);
  CHECK(world.replica(2).status(world.time_at(2)).observer);
  world[2].disk_stuck = false;
  world.run(100ms);
  CHECK_FALSE(world.replica(2).status(world.time_at(2)).observer);
}

}  // namespace lockd::test
