// How the table outlives its daemons, and how a cluster without one waits.
#include <doctest/doctest.h>

#include "lockd/replica/saved_table.h"
#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;
using Nodes = std::vector<std::uint32_t>;

// A session at node 1 holds the lock "a". Leases may last 15 s.
struct Restarting : World {
  explicit Restarting(std::size_t nodes = 3, Format reads = kNewestFormat)
      : World(nodes, [=](ReplicaConfig& config) {
          config.reads = reads;
          config.lease_limit = 15s;
        }) {
    for (auto& [id, host] : hosts())
      host.wall_offset = base::TokenClock::kOrigin + std::chrono::years(1);
    start_all();
    run(100ms);
    holder = open(*this, 1);
    lock = acquire(*this, 1, holder, "a");
    run(40ms);
    REQUIRE(granted((*this)[1], holder, lock));
  }

  void stop_each(const Nodes& nodes) {
    for (const std::uint32_t node : nodes) stop(node);
  }

  void crash_each(const Nodes& nodes) {
    for (const std::uint32_t node : nodes) crash(node);
  }

  void form(const Nodes& nodes) {
    for (const std::uint32_t node : nodes) {
      if (!(*this)[node].up) start(node);
    }
    install(nodes);
    run(100ms);
  }

  // The nodes write the attempt of a new ring, but its ACTIVATE is not ordered.
  void attempt(const Nodes& nodes) {
    install(nodes);
    order(nodes.front());
    for (const std::uint32_t node : nodes) deliver(node);
    for (const std::uint32_t node : nodes) write(node);
  }

  void announce(const Nodes& nodes) {
    for (const std::uint32_t node : nodes) replica(node).announce_stop();
    settle();
  }

  bool has_lock(std::uint32_t node) {
    const State* table = replica(node).table();
    return table != nullptr && !table->cold() && table->find_lock(holder.id, lock).has_value();
  }

  bool is_cold(std::uint32_t node) {
    return replica(node).table() != nullptr && replica(node).table()->cold().has_value();
  }

  ColdStart cold_start(std::uint32_t node) {
    return replica(node).cold_start(now((*this)[node])).value();
  }

  TestSession holder;
  RequestId lock{};
};

TEST_CASE("a restart of all daemons keeps the table, and its waits begin again [safety rule 113]") {
  for (const std::size_t count : {1U, 2U, 3U, 5U}) {
    Restarting world(count);
    for (int round = 0; round < 2; ++round) {
      for (std::uint32_t node = 1; node <= count; ++node) world.stop(node);
      world.pass(1min);
      world.start_all();
      world.run(1900ms);
      CHECK(world.has_lock(1));
      CHECK(world.replica(1).wait_left(world.now(world[1]), world.holder.id) < 200ms);
    }
    world.run(300ms);
    CHECK_FALSE(world.has_lock(1));
  }
}

TEST_CASE("a stop applies the commands that others may have reported [safety rule 109]") {
  Restarting world;
  TestSession other = open(world, 3, 2);
  const RequestId lock = acquire(world, 3, other, "b");
  world.order(3);
  world.deliver(3);
  REQUIRE(granted(world[3], other, lock));
  world.stop_each({1, 2, 3});
  world.form({1, 2});
  CHECK(world.replica(1).table()->find_lock(other.id, lock));
}

TEST_CASE("saved tables of one epoch may differ [safety rule 109]") {
  Restarting world;
  world.stop(1);
  REQUIRE(world.replica(2).submit(world.now(world[2]), NodeStopping{}));
  world.order(2);
  world.stop_each({2, 3});
  world.form({1, 2, 3});
  for (const std::uint32_t node : {1U, 2U, 3U}) CHECK(world.has_lock(node));
}

TEST_CASE("a stop during an activation refutes the attempt [safety rule 110]") {
  Restarting world;
  world.attempt({1, 2, 3});
  REQUIRE(world[1].disk->attempts.size() == 1);
  world.stop_each({1, 2, 3});
  world.form({1, 2, 3});
  CHECK(world.has_lock(1));
}

TEST_CASE("a stop refutes no attempt of an earlier daemon [safety rule 110]") {
  Restarting world;
  world.attempt({1, 2});
  world[2].disk_stuck = true;
  world.run(100ms);
  REQUIRE(world.has_lock(2));
  world.replica(2).announce_stop();
  world.crash(1);

  // The record of node 2 does not say that the epoch was active.
  const Record record = *world[2].disk;
  REQUIRE(record.attempts.size() == 1);
  world[2].saved = world.replica(2).save();
  world.crash(2);
  world.start(2);
  world.stop(2);
  CHECK(world[2].disk->attempts == record.attempts);
}

TEST_CASE("nothing is saved if the last record cannot be written [safety rule 110]") {
  Restarting world;
  world.power = [](Host& host) {
    host.replica->handle_record_written({}, std::exchange(host.writing, {})->id, false);
    return false;
  };
  world.stop(1);
  CHECK_FALSE(world[1].saved);
}

TEST_CASE(
    "a saved table that is damaged or does not match the record is refused [safety rule 111]") {
  Restarting world;
  const Record earlier = *world[1].disk;
  world.stop(1);
  const Buffer file = *world[1].saved;
  const auto loads = [&](base::Bytes bytes, const Record& record) {
    return decode_saved_table(bytes, record, world[1].config.state_limits).has_value();
  };
  CHECK(loads(file, *world[1].disk));
  CHECK_FALSE(loads(file, earlier));
  CHECK_FALSE(loads(file, *world[2].disk));
  for (std::size_t at = 0; at < file.size(); ++at) {
    Buffer damaged = file;
    damaged[at] ^= std::byte{1};
    REQUIRE_FALSE(loads(damaged, *world[1].disk));
    REQUIRE_FALSE(loads(base::Bytes(file).first(at), *world[1].disk));
  }
}

TEST_CASE("a daemon leaves the table out only if each majority has a holder [safety rule 112]") {
  Restarting world;
  SUBCASE("the first of three that stop together relies on the others") {
    world.announce({1, 2, 3});
    CHECK_FALSE(world.replica(1).must_finish());
    CHECK(world.replica(2).must_finish());
    CHECK(world.replica(3).must_finish());
    world.stop_each({1, 2, 3});
    CHECK(world[1].saved->size() < 64);
    world.form({1, 3});
    CHECK(world.has_lock(1));
  }
  SUBCASE("the decision ends with its ring") {
    world.announce({1});
    world.install({1, 2});
    CHECK(world.replica(1).must_finish());
  }
  SUBCASE("a node that is loading does not count") {
    world.crash(3);
    world.start(3);
    world.replica(1).announce_stop();
    world.install({1, 2, 3});
    const auto is_loading = [&] { return phase(world, 3) == ReplicaPhase::loading; };
    for (int turns = 0; turns < 10 && !is_loading(); ++turns) world.turn();
    world.turn();
    REQUIRE(is_loading());
    CHECK(world.replica(1).must_finish());
  }
}

TEST_CASE("half of the votes keep the table for the others [safety rule 112]") {
  for (const Nodes& all : {Nodes{1, 2}, Nodes{1, 2, 3, 4}}) {
    Restarting world(all.size());
    const Nodes half(all.begin(), all.begin() + std::ssize(all) / 2);
    world.announce(half);
    for (const std::uint32_t node : half) CHECK_FALSE(world.replica(node).must_finish());
    world.announce({all.back()});
    CHECK(world.replica(all.back()).must_finish());
    world.stop_each(all);
    world.form(all);
    CHECK(world.has_lock(1));
  }
}

TEST_CASE("nobody is answered from a table between two steps of a departure [safety rule 145]") {
  World world(3, [](ReplicaConfig& config) { config.records_per_step = 1; });
  world.start_all();
  world.run(100ms);
  for (std::uint64_t number = 1; number <= 8; ++number) open(world, 3, number);
  world.crash(3);
  world.install({1, 2});
  for (int turns = 0; turns < 10 && !world.replica(1).is_busy(); ++turns) {
    world.rotate();
    world.order(1);
    for (const std::uint32_t node : {1U, 2U}) {
      world.deliver(node);
      world.write(node);
    }
  }
  for (int rotations = 0; rotations < 3; ++rotations) world.rotate();
  REQUIRE(world.replica(1).is_busy());
  CHECK(world.replica(1).table() == nullptr);
  world.settle();
  REQUIRE(world.replica(1).table() != nullptr);
  CHECK(world.replica(1).statistics().orphans_marked >= 8);
}

TEST_CASE("a saved table needs a majority that vouches for its origin [safety rule 113]") {
  Restarting world;
  const Record first = *world[1].disk;
  const Record second = *world[2].disk;
  for (int rings = 0; rings < 4; ++rings) world.form({1, 2, 3});
  world.stop_each({1, 2, 3});
  world[1].disk = first;
  world[2].disk = second;
  SUBCASE("the others were restored") {}
  SUBCASE("they were restarted once more") {
    for (const std::uint32_t node : {1U, 2U}) {
      world.start(node);
      world.stop(node);
    }
  }
  SUBCASE("they have started cold, and vouch for another table") {
    world.form({1, 2});
    world.run(9s);
    REQUIRE(world.is_cold(1));
    world.stop_each({1, 2});
  }
  world.form({1, 2, 3});
  CHECK(world.is_cold(3));
}

TEST_CASE("a saved table of an earlier epoch is not the donor [safety rule 113]") {
  Restarting world;
  world.stop(1);
  world.form({2, 3});
  world.announce({2});
  world[2].saved = world.replica(2).save();
  world.crash_each({2, 3});
  world.form({1, 2, 3});
  CHECK(world.is_cold(1));
}

TEST_CASE("tokens increase even if a saved table is restored with its disk [safety rule 113]") {
  Restarting world(1);
  const auto next_token = [&](std::uint64_t number) {
    world.form({1});
    TestSession session = open(world, 1, number);
    const RequestId lock = acquire(world, 1, session, std::to_string(number));
    world.run(40ms);
    return granted(world[1], session, lock).value();
  };
  world.stop(1);
  const std::pair snapshot(world[1].disk, world[1].saved);
  const Token before = next_token(2);
  world.crash(1);
  world.pass(10s);
  std::tie(world[1].disk, world[1].saved) = snapshot;
  CHECK(next_token(3) > before);
}

TEST_CASE("a majority without a table waits for the absent node [safety rule 114]") {
  Restarting world;
  world.crash_each({1, 2});
  const Record before = *world[1].disk;
  Duration wait = kDefaultTableWait;
  SUBCASE("by default") {}
  SUBCASE("for longer than the leases, if it is configured") {
    world[1].config.table_wait = world[2].config.table_wait = wait = 1min;
  }
  world.form({1, 2});
  world.run(wait - 1s);
  CHECK(world.cold_start(1).awaited == std::vector{NodeId{3}});
  CHECK(world.cold_start(1).table_wait_left <= 1s);
  CHECK(world[1].disk == before);
  CHECK(world.replica(1).disks_delaying_epoch(world.now(world[1])).empty());
  world.form({1, 2, 3});
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK_FALSE(world.is_cold(1));
}

TEST_CASE("the cold wait counts from the first ring without a donor [safety rule 115]") {
  Restarting world;
  world.crash_each({1, 2, 3});
  world.form({1, 2});
  world.run(5s);
  SUBCASE("a node joins") {
    world.form({1, 2, 3});
    CHECK(world.cold_start(1).left < 10s);
    world.run(9s);
    CHECK(world.is_cold(1));
    world.run(1500ms);
    CHECK_FALSE(world.is_cold(1));
  }
  SUBCASE("an epoch was active in between") {
    world.install({1});
    world.form({2, 3});
    world.run(20s);
    world.crash_each({2, 3});
    world.form({1, 2, 3});
    CHECK(world.cold_start(1).left > 14s);
  }
}

TEST_CASE("an administrator ends only the cold start that was shown [safety rule 117]") {
  Restarting world;
  world.crash_each({1, 2, 3});
  world.form({1, 2});
  const RingId earlier = world.cold_start(2).ring;
  SUBCASE("while the table is awaited") {
    world.form({1, 2});
  }
  SUBCASE("while the leases expire") {
    world.form({1, 2, 3});
  }
  CHECK_FALSE(world.replica(2).end_cold_start(world.now(world[2]), earlier));
  CHECK(world.replica(2).end_cold_start(world.now(world[2]), world.cold_start(2).ring));
  world.run(100ms);
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK_FALSE(world.is_cold(1));

  world.crash_each({1, 2});
  if (world[3].up) world.crash(3);
  world.form({1, 2, 3});
  CHECK(world.cold_start(2).left > 14s);
}

TEST_CASE("a stop without a quorum is recorded in the next epoch [safety rule 116]") {
  Restarting world(5);
  world.crash_each({1, 2, 3});
  world.form({4, 5});
  world.announce({4});
  world.stop(4);
  bool is_stopped = true;
  SUBCASE("the other node keeps running") {}
  SUBCASE("the other node restarts") {
    world.stop(5);
    world.start(5);
    const auto file = world.replica(5).save();
    CHECK(decode_saved_table(*file, *world[5].disk, {})->unrecorded_stops.size() == 1);
    return;
  }
  SUBCASE("the node returns, and fails") {
    world.form({4, 5});
    world.crash(4);
    is_stopped = false;
  }
  world.form({1, 2, 5});
  CHECK(world.replica(5).table()->failures().stopped().contains(NodeId{4}) == is_stopped);
}

TEST_CASE("the hold of the format outlasts the node that has set it [safety rule 107]") {
  Restarting world(3, kOldestFormat);
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    world.crash(node);
    world[node].config.reads = kNewestFormat;
    world.start(node);
    world.replica(node).set_format_hold(node == 1);
    world.form({1, 2, 3});
    world.carry_changes();
  }
  world.replica(1).set_format_hold(false);
  world.carry_changes();
  CHECK(world.replica(2).holds_format());
  CHECK(world.replica(2).known_format() == kOldestFormat);

  world.replica(3).set_format_hold(true);
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    CHECK(world.replica(2).known_format() == kOldestFormat);
    world.replica(node).confirm_update();
    world.carry_changes();
  }
  CHECK(world.replica(2).known_format() == kNewestFormat);
  CHECK_FALSE(world.replica(2).holds_format());
}

}  // namespace
}  // namespace lockd::test
