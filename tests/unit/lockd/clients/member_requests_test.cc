// What people are answered who ask for a change of the members.
#include "lockd/clients/admin/member_requests.h"

#include <doctest/doctest.h>

#include <memory>
#include <string>

#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd::test {
namespace {

using liblock::protocol::ChangeMember;
using liblock::protocol::ChangeOutcome;
using liblock::protocol::MemberChange;

// Three members, and somebody who asks the first one.
struct Asked : World {
  Asked() : World(3, [](ReplicaConfig& config) { config.reads = kNewestFormat; }) {
    start_all();
    carry_changes();
    requests = std::make_unique<MemberRequests>(MemberRequestsConfig{}, (*this)[1].self, replica(1),
                                                no_ring, [this] { return ++drawn; });
  }

  ChangeOutcome ask(MemberChange change, std::uint32_t node) {
    ChangeMember wish;
    wish.change = change;
    wish.node = base::NodeId{node};
    wish.address = "192.0.2." + std::to_string(node) + ":5500";
    return requests->answer(now((*this)[1]), Peer{}, wish).outcome;
  }

  std::uint64_t drawn = 1000;
  RingQueriesConfig no_ring;
  std::unique_ptr<MemberRequests> requests;
};

TEST_CASE("who asks late hears that a node was added, though it has got its vote since") {
  Asked world;
  CHECK(world.ask(MemberChange::add, 4) == ChangeOutcome::under_way);
  CHECK(world.ask(MemberChange::add, 4) == ChangeOutcome::under_way);
  world.carry_changes();
  world.add(4, {1, 4});
  world.start(4);
  world.install({1, 2, 3, 4});
  world.carry_changes();
  REQUIRE(world.replica(1).members().in_force->version == 3);
  CHECK(world.ask(MemberChange::add, 4) == ChangeOutcome::done);
}

TEST_CASE("a node that removes itself answers that this is done") {
  Asked world;
  CHECK(world.ask(MemberChange::remove, 1) == ChangeOutcome::under_way);
  world.carry_changes();
  world.install({1});
  world.settle();
  CHECK(world.ask(MemberChange::remove, 1) == ChangeOutcome::done);
  CHECK(world.ask(MemberChange::remove, 2) == ChangeOutcome::refused);
}

TEST_CASE("members are told by name") {
  Asked world;
  const auto now = [&] { return world.now(world[1]); };
  const auto names = [&] { return world.requests->answer(liblock::protocol::NamesQuery{5}).names; };
  CHECK(names().empty());
  liblock::protocol::NameMember wish;
  wish.node = base::NodeId{2};
  wish.name = "db2";
  CHECK(world.requests->answer(now(), Peer{}, wish).outcome == ChangeOutcome::under_way);
  world.carry_changes();
  CHECK(world.requests->answer(now(), Peer{}, wish).outcome == ChangeOutcome::done);
  CHECK(names() == std::vector<liblock::protocol::NodeName>{{base::NodeId{2}, "db2"}});
  Peer somebody;
  somebody.uid = 1000;
  wish.name = "mine";
  CHECK(world.requests->answer(now(), somebody, wish).outcome == ChangeOutcome::refused);
}

TEST_CASE("lockctl can recognise a refusal for lack of a majority") {
  Asked world;
  world.crash(2);
  world.crash(3);
  world.install({1});
  world.settle();
  const auto now = world.now(world[1]);
  const auto answer = world.requests->answer(now, Peer{}, ChangeMember{});
  CHECK(answer.outcome == ChangeOutcome::refused);
  CHECK(answer.text.starts_with("no majority here"));
  CHECK(world.replica(1).table() == nullptr);
  CHECK(world.requests->answer(now, liblock::protocol::ClusterQuery{}).waits.empty());
}

TEST_CASE("a node of another cluster is not added") {
  Asked world;
  Notice notice;
  notice.sender = {base::NodeId{4}, base::Incarnation{1}};
  notice.reads = notice.in_use = kNewestFormat;
  notice.founded = {2, base::NodeId{4}, 9};
  world.replica(1).handle_notice(world.now(world[1]), notice);
  CHECK(world.ask(MemberChange::add, 4) == ChangeOutcome::refused);
  notice.founded = {};
  world.replica(1).handle_notice(world.now(world[1]), notice);
  CHECK(world.ask(MemberChange::add, 4) == ChangeOutcome::under_way);
}

}  // namespace
}  // namespace lockd::test
