// Clusters whose members change, over the ideal ring: foundings, changes, disks [safety rules 27 to
// 45].
#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <vector>

#include "lockd/members/member_change.h"
#include "lockd/replica/member_advice.h"
#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;

const MemberSet& set_in_force(World& world, std::uint32_t node) {
  const MembersStatus status = world.replica(node).members();
  REQUIRE(status.in_force != nullptr);
  return *status.in_force;
}

std::vector<std::uint32_t> members_of(const MemberSet& set) {
  std::vector<std::uint32_t> ids;
  ids.reserve(set.members.size());
  for (const Member& member : set.members) ids.push_back(base::value(member.id));
  return ids;
}

std::vector<std::uint32_t> ring_nodes(World& world, std::uint32_t node) {
  std::vector<std::uint32_t> ids;
  for (const NodeId id : world.replica(node).ring_nodes()) ids.push_back(base::value(id));
  return ids;
}

std::string advice_at(World& world, std::uint32_t node) {
  return advice_on_members(world.now(world[node]), world.replica(node), {});
}

MemberWish wish(MemberWish::Kind kind, std::uint32_t node, std::uint8_t votes = 1) {
  MemberWish wish;
  wish.kind = kind;
  wish.node = NodeId{node};
  wish.votes = votes;
  wish.address = "192.0.2." + std::to_string(node) + ":5500";
  wish.by = "root on node 1";
  return wish;
}

// Asks a node for a change, as a person would. The text says what came of it.
ChangePlan ask(World& world, std::uint32_t node, const MemberWish& wish) {
  Replica& replica = world.replica(node);
  REQUIRE(replica.table() != nullptr);
  const MembersStatus status = replica.members();
  ChangePlan plan = plan_change(wish, *replica.table()->membership(), status.disks, status.done);
  if (plan.outcome == ChangePlan::Outcome::possible) {
    static std::uint64_t ids = 1000;
    plan.set->id = ++ids;
    REQUIRE(replica.submit(world.now(world[node]), ChangeMembers{*plan.set}).has_value());
  }
  return plan;
}

// Three members, all active, and the wait after the founding is over.
struct Founded : World {
  Founded() : World(3) {
    start_all();
    carry_changes();
    REQUIRE(replica(1).table() != nullptr);
  }
};

TEST_CASE("who would found a cluster alone listens for its own first [safety rule 27]") {
  World world(1, [](ReplicaConfig& config) { config.listen_first = 2s; });
  world[1].disk->lease_max = 2s;  // As "lockd init" leaves it.
  world.start_all();
  world.carry_changes();
  SUBCASE("nobody is there") {
    CHECK(phase(world, 1) != ReplicaPhase::active);
    const NodeId alone[] = {NodeId{1}};
    CHECK(advice_on_members(world.now(world[1]), world.replica(1), alone) == "");
    world.run(3s);
    world.carry_changes();
    CHECK(phase(world, 1) == ReplicaPhase::active);
  }
  SUBCASE("its cluster is there") {
    Notice notice;
    notice.sender = {NodeId{2}, base::Incarnation{7}};
    notice.reads = notice.in_use = kNewestFormat;
    notice.founded = {9, NodeId{1}, 9};
    notice.epoch = 5;
    notice.done = true;
    notice.members = {{NodeId{1}, ""}, {NodeId{2}, ""}};
    world.replica(1).handle_notice(world.now(world[1]), notice);
    world.run(10s);
    world.carry_changes();
    CHECK(phase(world, 1) != ReplicaPhase::active);
    CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2});
  }
}

// A cluster of the nodes 1 to `size` that hears another one with the same uuid.
struct BesideAnother : World {
  BesideAnother(std::uint32_t size, bool unconfirmed)
      : World(size,
              [unconfirmed](ReplicaConfig& config) { config.founding_unconfirmed = unconfirmed; }) {
    start_all();
    carry_changes();
    REQUIRE(phase(*this, 1) == ReplicaPhase::active);
  }

  // The last of the members sends it.
  void hear(const std::vector<std::uint32_t>& members, std::uint32_t version, bool active = true) {
    Notice notice;
    notice.sender = {NodeId{members.back()}, base::Incarnation{7}};
    notice.reads = notice.in_use = kNewestFormat;
    notice.founded = {99, NodeId{members.front()}, 99};
    notice.epoch = 5;
    notice.version = version;
    notice.done = active;
    for (const std::uint32_t node : members) notice.members.push_back({NodeId{node}, ""});
    replica(1).handle_notice(now((*this)[1]), notice);
    carry_changes();
  }

  bool says(const std::string& text) {
    return advice_on_other_cluster(now((*this)[1]), replica(1)).find(text) != std::string::npos;
  }
};

TEST_CASE("a cluster that was founded by accident stops granting for good [safety rule 27]") {
  BesideAnother world(1, true);
  SUBCASE("the original has grown from this node") {
    world.hear({1, 2, 3}, 6);
  }
  SUBCASE("the original has never changed, and keeps this node out of its ring") {
    world.hear({2, 3}, 1);
  }
  SUBCASE("the original has removed this node") {
    world.hear({2}, 4);
  }
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
  CHECK(world.says("two clusters have the same uuid"));
  CHECK(world.says("This node has stopped granting locks"));
  world.crash(1);
  world.start_all();
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
}

TEST_CASE("a cluster that was founded on purpose never yields, and warns [safety rule 27]") {
  BesideAnother world(1, false);
  world.hear({1, 2, 3}, 6);
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(world.says("two clusters have the same uuid"));
  world.run(6s);
  CHECK_FALSE(world.says("two clusters"));
}

TEST_CASE("no cluster yields to one that has lost its majority [safety rule 27]") {
  BesideAnother world(1, true);
  world.hear({1, 2, 3}, 6, false);
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(world.says("two clusters have the same uuid"));
}

TEST_CASE("the original cluster does not yield to an accidental one [safety rule 27]") {
  BesideAnother world(3, true);
  SUBCASE("a member has founded it") {
    world.hear({3}, 1);
  }
  SUBCASE("it has grown since") {
    world.hear({4, 5, 6, 7, 3}, 9);
  }
  SUBCASE("a stranger has founded and changed it") {
    world.hear({4}, 2);
  }
  SUBCASE("nothing tells the two apart") {
    world.hear({4, 5, 6}, 1);
  }
  CHECK_FALSE(world.replica(1).status(world.now(world[1])).removed);
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(world.says("two clusters have the same uuid"));
}

TEST_CASE("all who are listed found a cluster, and know its members [safety rule 27]") {
  World world(3);
  world.start_all();
  world.carry_changes();
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    CHECK(phase(world, node) == ReplicaPhase::active);
    CHECK(members_of(set_in_force(world, node)) == std::vector<std::uint32_t>{1, 2, 3});
    CHECK(set_in_force(world, node).version == 1);
    CHECK(world.replica(node).members().done);
    CHECK(world[node].disk->set->id == set_in_force(world, 1).id);
  }
}

TEST_CASE("a majority of the list founds nothing, and says who is missing [safety rule 27]") {
  World world(3);
  world.start(1);
  world.start(2);
  world.install({1, 2});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
  CHECK(world.replica(1).status(world.now(world[1])).not_founded);
  world.start(3);
  world.install({1, 2, 3});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::active);
}

TEST_CASE("who was founded goes on with a majority") {
  Founded world;
  world.crash(3);
  world.install({1, 2});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::active);
  world.install({1});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
}

TEST_CASE("a member is added, loads the table, and gets its vote by itself") {
  Founded world;
  TestSession session = open(world, 1);
  const RequestId lock = acquire(world, 1, session, "kept");
  world.settle();
  const std::optional<Token> token = granted(world[1], session, lock);
  REQUIRE(token.has_value());

  world.add(4, {1, 4});
  CHECK(ask(world, 2, wish(MemberWish::Kind::add, 4)).outcome == ChangePlan::Outcome::possible);
  world.carry_changes();
  CHECK(members_of(set_in_force(world, 1)) == std::vector<std::uint32_t>{1, 2, 3, 4});
  CHECK(set_in_force(world, 1).find(NodeId{4})->joining);
  CHECK(majority_of(set_in_force(world, 1)) == 2);
  CHECK(ring_nodes(world, 3) == std::vector<std::uint32_t>{1, 2, 3, 4});

  world.start(4);
  world.install({1, 2, 3, 4});
  world.carry_changes();
  CHECK(phase(world, 4) == ReplicaPhase::active);
  CHECK_FALSE(set_in_force(world, 4).find(NodeId{4})->joining);
  CHECK(majority_of(set_in_force(world, 1)) == 3);
  CHECK(set_in_force(world, 1).version == 3);
  CHECK(world.replica(4).table()->find_lock(session.id, lock)->token == *token);
}

TEST_CASE("a node that is to be let in does not come before that is decided") {
  Founded world;
  world.add(4, {1, 4});
  CHECK(ask(world, 1, wish(MemberWish::Kind::add, 4)).outcome == ChangePlan::Outcome::possible);
  world.settle();
  REQUIRE(world.replica(1).members().wanted != nullptr);
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2, 3});
  world.carry_changes();
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2, 3, 4});
}

TEST_CASE("a notice from before a node was let in does not keep it out, though its disk is slow") {
  Founded world;
  const Notice before = world.replica(1).notice();
  REQUIRE(before.done);
  world.add(4, {1, 4});
  world.start(4);
  world.replica(4).handle_notice(world.now(world[4]), before);
  CHECK(ring_nodes(world, 4) == std::vector<std::uint32_t>{4});
  ask(world, 1, wish(MemberWish::Kind::add, 4));
  world.carry_changes();
  world[4].disk_stuck = true;
  world.install({1, 2, 3, 4});
  world.settle();
  REQUIRE(world.replica(4).table() != nullptr);
  world.install({1, 2, 3, 4});
  CHECK(ring_nodes(world, 4) == std::vector<std::uint32_t>{1, 2, 3, 4});
}

TEST_CASE("a removed node that a stale member still lets in stays until an epoch has begun") {
  Founded world;
  const Notice stale = world.replica(2).notice();
  ask(world, 1, wish(MemberWish::Kind::remove, 3));
  world.carry_changes();
  world.install({1});
  world.settle();
  REQUIRE(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2});
  world.replica(1).handle_notice(world.now(world[1]), stale);
  world[2].disk_stuck = true;
  world.install({1, 2});
  world.settle();
  REQUIRE(phase(world, 1) != ReplicaPhase::active);
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2, 3});

  world[2].disk_stuck = false;
  world.install({1, 2});
  world.carry_changes();
  world.install({1});
  world.settle();
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2});
}

TEST_CASE("a removed member is left out when the change is over, and its record says so") {
  Founded world;
  CHECK(ask(world, 1, wish(MemberWish::Kind::remove, 3)).outcome == ChangePlan::Outcome::possible);
  world.carry_changes();
  CHECK(members_of(set_in_force(world, 1)) == std::vector<std::uint32_t>{1, 2});
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2});
  CHECK(ring_nodes(world, 3) == std::vector<std::uint32_t>{3});
  CHECK(world[3].disk->role == RecordRole::removed);
  world.install({3});
  world.install({1, 2});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(phase(world, 3) == ReplicaPhase::inactive);
  CHECK(world.replica(3).status(world.now(world[3])).removed);
}

TEST_CASE("a removed node with a new disk waits to be added again [safety rule 37]") {
  Founded world;
  ask(world, 1, wish(MemberWish::Kind::remove, 3));
  world.carry_changes();
  world.crash(3);
  world.new_disk(3, RecordRole::amnesiac);
  world.start(3);
  world.install({1, 2, 3});
  world.carry_changes();
  CHECK(world[3].disk->role == RecordRole::amnesiac);
  CHECK_FALSE(world.replica(3).status(world.now(world[3])).removed);
  CHECK(ask(world, 1, wish(MemberWish::Kind::add, 3)).outcome == ChangePlan::Outcome::possible);
  world.carry_changes();
  world.install({1, 2, 3});
  world.carry_changes();
  CHECK(phase(world, 3) == ReplicaPhase::active);
  CHECK(world[3].disk->role == RecordRole::voter);
}

TEST_CASE(
    "a new disk has no vote before its change, and the old one has none after it [safety rule "
    "40]") {
  Founded world;
  world.crash(2);
  const std::optional<Record> old_disk = world[2].disk;
  world.new_disk(2, RecordRole::amnesiac);
  world.start(2);
  world.install({1, 2, 3});
  world.carry_changes();
  CHECK(phase(world, 2) == ReplicaPhase::active);
  CHECK(world.replica(2).status(world.now(world[2])).amnesiac);
  CHECK(world.replica(1).status(world.now(world[1])).votes_present == 2);
  world.install({1, 2});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::inactive);

  world.install({1, 2, 3});
  world.carry_changes();
  CHECK(ask(world, 1, wish(MemberWish::Kind::replace, 2)).outcome == ChangePlan::Outcome::possible);
  world.carry_changes();
  CHECK_FALSE(world.replica(2).status(world.now(world[2])).amnesiac);
  world.install({1, 2});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::active);

  world.crash(2);
  world[2].disk = old_disk;
  world.start(2);
  world.install({1, 2});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
}

TEST_CASE("a change is done when a majority has on disk that it was active [safety rule 36]") {
  Founded world;
  world.power = [](Host& host) {
    host.disk_stuck = host.config.self == base::NodeId{2} && host.writing->record.attempts.empty();
    return !host.disk_stuck;
  };
  CHECK(ask(world, 1, wish(MemberWish::Kind::remove, 3)).outcome == ChangePlan::Outcome::possible);
  world.carry_changes();
  CHECK(members_of(set_in_force(world, 1)) == std::vector<std::uint32_t>{1, 2});
  CHECK_FALSE(world.replica(1).members().done);
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2, 3});
  CHECK(ask(world, 1, wish(MemberWish::Kind::remove, 2)).outcome == ChangePlan::Outcome::under_way);
  world.power = {};
  for (auto& [id, host] : world.hosts()) host.disk_stuck = false;
  world.carry_changes();
  CHECK(world.replica(1).members().done);
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2});
}

TEST_CASE("the locks of a removed member are free when its clients have stopped [safety rule 38]") {
  Founded world;
  TestSession there = open(world, 3);
  const RequestId lock = acquire(world, 3, there, "k");
  world.settle();
  REQUIRE(granted(world[3], there, lock).has_value());
  TestSession here = open(world, 1);
  const RequestId waits = acquire(world, 1, here, "k");
  world.settle();

  CHECK(ask(world, 1, wish(MemberWish::Kind::remove, 3)).outcome == ChangePlan::Outcome::possible);
  world.carry_changes();
  world.install({3});
  world.install({1, 2});
  world.carry_changes();
  const Duration promised = world.replica(3).lease_left(world.now(world[3]));
  REQUIRE(promised > 100ms);
  world.run(promised - 50ms);
  CHECK_FALSE(granted(world[1], here, waits).has_value());
  world.run(world[1].config.wait_for(world[1].config.lease) + 200ms);
  CHECK(granted(world[1], here, waits).has_value());
}

TEST_CASE(
    "of two changes from one version the first wins, and the other is dropped [safety rule 34]") {
  Founded world;
  const MembersStatus status = world.replica(1).members();
  const Membership& membership = *world.replica(1).table()->membership();
  for (const std::uint32_t node : {1U, 2U}) {
    const auto votes = static_cast<std::uint8_t>(node + 1);
    ChangePlan plan = plan_change(wish(MemberWish::Kind::set_votes, node, votes), membership,
                                  status.disks, status.done);
    REQUIRE(plan.outcome == ChangePlan::Outcome::possible);
    plan.set->id = 50 + node;
    REQUIRE(world.replica(node).submit(world.now(world[node]), ChangeMembers{*plan.set}));
  }
  world.carry_changes();
  CHECK(set_in_force(world, 3).id == 51);
  CHECK(set_in_force(world, 3).version == 2);
  CHECK(set_in_force(world, 3).members[1].votes == 1);
}

TEST_CASE("the format rises when the last node is updated, and no lock is lost [safety rule 45]") {
  World world(3, [](ReplicaConfig& config) { config.reads = kOldestFormat; });
  world.start_all();
  world.settle();
  TestSession session = open(world, 1);
  const RequestId lock = acquire(world, 1, session, "k");
  world.settle();
  const std::optional<Token> token = granted(world[1], session, lock);
  REQUIRE(token.has_value());
  for (const std::uint32_t node : {2U, 3U, 1U}) {
    CHECK(set_in_force(world, 2).format == kOldestFormat);
    world.crash(node);
    std::vector<std::uint32_t> others;
    for (const std::uint32_t other : {1U, 2U, 3U}) {
      if (other != node) others.push_back(other);
    }
    world.install(others);
    world.carry_changes();
    CHECK(phase(world, others.front()) == ReplicaPhase::active);
    world[node].config.reads = kNewestFormat;
    world.start(node);
    world.install({1, 2, 3});
    world.carry_changes();
    for (const std::uint32_t one : {1U, 2U, 3U}) CHECK(phase(world, one) == ReplicaPhase::active);
  }
  CHECK(set_in_force(world, 1).version == 2);
  CHECK(set_in_force(world, 1).format == kNewestFormat);
  CHECK(world.replica(3).table()->find_lock(session.id, lock)->token == *token);
}

TEST_CASE("one member holds the format until it confirms the update [safety rule 107]") {
  World world(3, [](ReplicaConfig& config) { config.reads = kOldestFormat; });
  world.start_all();
  world.carry_changes();
  for (const std::uint32_t node : {2U, 3U, 1U}) {
    world.crash(node);
    world[node].config.reads = kNewestFormat;
    world.start(node);
    world.replica(node).set_format_hold(node == 2);
    world.install({1, 2, 3});
    world.carry_changes();
  }
  world.install({1, 3});
  world.install({2});
  world.carry_changes();
  world.install({1, 2, 3});
  world.carry_changes();
  CHECK(set_in_force(world, 1).format == kOldestFormat);

  world.replica(2).confirm_update();
  world.carry_changes();
  CHECK(set_in_force(world, 1).format == kNewestFormat);
}

TEST_CASE("an update that is confirmed before its hold is in the member set raises the format") {
  World world(3, [](ReplicaConfig& config) { config.reads = kOldestFormat; });
  world.start_all();
  world.carry_changes();
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    world.crash(node);
    world[node].config.reads = kNewestFormat;
    world.start(node);
    world.replica(node).set_format_hold(node == 3);
    world.install({1, 2, 3});
    if (node == 3) world.replica(3).confirm_update();
    world.carry_changes();
  }
  CHECK(set_in_force(world, 1).format == kNewestFormat);
}

TEST_CASE("the last release founds a cluster with this one, in its own format") {
  for (const std::uint32_t old : {1U, 3U}) {
    World world(3);
    world[old].config.reads = kOldestFormat;
    world.found();
    world.carry_changes();
    CHECK(set_in_force(world, 2).format == kOldestFormat);
  }
}

TEST_CASE("a node that cannot read the format stays outside until it is updated [safety rule 45]") {
  Founded world;
  world.crash(3);
  world[3].config.reads = kOldestFormat;
  world.start(3);
  world.install({1, 2, 3});
  world.carry_changes();
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(advice_at(world, 3).contains("update it on this node"));
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2});

  world.crash(3);
  world[3].config.reads = kNewestFormat;
  world.start(3);
  world.replica(1).handle_notice(world.now(world[1]), world.replica(3).notice());
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2, 3});
}

// To `node`, the EXCHANGE of `old` looks like that of version 0.10.0.
void show_as_outdated(World& world, std::uint32_t node, std::uint32_t old) {
  world[node].damage = [store = world[old].disk->store](Buffer& payload) {
    std::optional<RingMessage> message = decode_ring_message(payload);
    auto* told = std::get_if<ExchangeWithSets>(&message->body);
    if (told == nullptr || told->exchange.sets->store != store) return;
    told->exchange.sets->reads = kOldestFormat - 1;
    told->exchange.sets->program = "0.10.0";
    payload = encode(*message);
  };
}

TEST_CASE("a majority leaves an outdated node out, names it, and goes on [safety rule 143]") {
  Founded world;
  const Notice delayed = world.replica(3).notice();
  const Record before = *world[1].disk;
  for (const std::uint32_t node : {1U, 2U}) show_as_outdated(world, node, 3);
  world.install({1, 2, 3});
  world.run(1s);
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
  CHECK(world[1].disk == before);
  world.replica(1).handle_notice(world.now(world[1]), delayed);
  for (const std::uint32_t node : {1U, 2U})
    CHECK(ring_nodes(world, node) == std::vector<std::uint32_t>{1, 2});

  world.install({1, 2});
  world.settle();
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(advice_at(world, 1) ==
        "node 3 (version 0.10.0) uses a cluster format below 13, which this version no longer "
        "supports. Stop lockd there, update it, run \"lockd init --migrate --config FILE\", and "
        "start it again");

  world.crash(3);
  world.start(3);
  world.replica(1).handle_notice(world.now(world[1]), world.replica(3).notice());
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1, 2, 3});
  CHECK(advice_at(world, 1).empty());
}

TEST_CASE("no cluster is founded with an outdated node [safety rule 143]") {
  World world(2);
  show_as_outdated(world, 1, 2);
  world.start_all();
  world.run(1s);
  CHECK(world[1].disk->attempts.empty());
  CHECK(ring_nodes(world, 1) == std::vector<std::uint32_t>{1});
  world.install({1});
  world.settle();
  CHECK(advice_at(world, 1).starts_with("node 2 (version 0.10.0) uses"));
}

TEST_CASE("a node does not refute an epoch whose round it has declined [safety rule 143]") {
  Founded world;
  world.run(100ms);
  show_as_outdated(world, 3, 1);
  world.power = [](Host& host) {
    host.disk_stuck = host.writing->record.attempts.empty();  // No record says "active".
    return !host.disk_stuck;
  };
  world.install({1, 2, 3});
  world.order(1);
  SUBCASE("it declines in the regular configuration") {}
  SUBCASE("it declines in the transitional configuration") {
    world[3].frozen = true;
  }
  world.settle();
  TestSession holder = open(world, 1);
  const RequestId held = acquire(world, 1, holder, "k");
  world.settle();
  REQUIRE(granted(world[1], holder, held).has_value());
  const Duration relied_until =
      world.true_time() + world.replica(1).lease_left(world.now(world[1]));

  // Node 3 still has the table from before that grant.
  world.crash(2);
  world.power = {};
  world[2].disk_stuck = world[3].frozen = false;
  world.start(2);
  world.install({2, 3});
  while (world.true_time() < relied_until) {
    world.run(20ms);
    const State* table = world.replica(3).table();
    REQUIRE((table == nullptr || table->cold().has_value()));
  }
  world.run(1s);
  CHECK(phase(world, 3) == ReplicaPhase::active);
}

TEST_CASE("a held node never reports less than the oldest format [safety rule 143]") {
  World world(1);
  auto inherited = std::make_shared<MemberSet>();
  inherited->format = kOldestFormat - 1;
  world[1].config.inherited = inherited;
  world.start(1);
  world.replica(1).set_format_hold(true);
  world.install({1}, {{1, {0, 0}}});
  world.settle();
  CHECK(set_in_force(world, 1).format == kOldestFormat);
}

// The nodes of a cluster have been updated, and the last one has just entered the ring.
struct JustUpdated : World {
  JustUpdated() : World(3, [](ReplicaConfig& config) { config.reads = kOldestFormat; }) {
    start_all();
    for (const std::uint32_t node : {1U, 2U, 3U}) {
      settle();
      crash(node);
      (*this)[node].config.reads = kNewestFormat;
      start(node);
      install({1, 2, 3});
    }
  }

  // This fails if the replicas never stop asking for new rings.
  void run_with_ring_changes(Duration span) {
    for (; span > 0s; span -= 100ms) {
      run(100ms);
      carry_changes();
    }
  }

  bool has_risen() {
    return (*this)[1].disk->set->format == kNewestFormat && replica(1).members().done;
  }
};

TEST_CASE("a rise of the format is retried wherever a partition interrupted it") {
  bool had_risen = false;
  for (int turns = 0; !had_risen; ++turns) {
    CAPTURE(turns);
    REQUIRE(turns < 40);
    JustUpdated world;
    for (int i = 0; i < turns; ++i) {
      if (world.replica(1).poll_new_ring()) world.install({1, 2, 3});
      world.turn();
    }
    had_risen = world.has_risen();

    // Each node delivers its last messages alone.
    world.order(1);
    const World::Parting alone{.all = world[1].ring->stable};
    for (const std::uint32_t node : {1U, 2U, 3U}) world.install({node}, {{node, alone}});
    world.install({1, 2, 3});
    world.run_with_ring_changes(1s);
    TestSession session = open(world, 2);
    const RequestId request = acquire(world, 2, session, "a");
    world.run_with_ring_changes(1s);
    CHECK(world.has_risen());
    CHECK(granted(world[2], session, request).has_value());
  }
}

TEST_CASE("a disk that does not write delays neither the rise of the format nor any grant") {
  JustUpdated world;
  world[2].disk_stuck = true;
  world.run_with_ring_changes(1s);
  CHECK(world.has_risen());
  CHECK(phase(world, 1) == ReplicaPhase::active);
}

}  // namespace
}  // namespace lockd::test
