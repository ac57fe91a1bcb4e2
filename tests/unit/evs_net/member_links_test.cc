// Members on loopback with several links and changing nodes, and what they know of each link.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "evs/net/link_health.h"
#include "evs/net/member.h"
#include "tests/unit/evs_net/loop.h"
#include "tests/unit/evs_net/sealing.h"

namespace {

// How a link is judged.

using base::NodeId;
using evs::net::LinkHealth;
using std::chrono::seconds;

constexpr NodeId kOther{2};

struct Watched {
  LinkHealth health;
  base::Duration now = seconds(100);

  Watched() { health.set_nodes(now, {kOther}); }

  // So many seconds, in which something comes by these links.
  void pass(int count, bool first, bool second) {
    for (int i = 0; i < count; ++i) {
      now += seconds(1);
      if (first) health.hear(now, kOther, 0);
      if (second) health.hear(now, kOther, 1);
      health.judge(now);
    }
  }
};

TEST_CASE_FIXTURE(Watched,
                  "a link is broken when only the other one brings something for a while") {
  pass(5, true, true);
  CHECK(health.broken(kOther) == 0);
  pass(3, true, false);
  CHECK(health.broken(kOther) == 0);
  pass(1, true, false);
  CHECK(health.broken(kOther) == 2);
  pass(1, true, true);
  CHECK(health.broken(kOther) == 0);
  pass(4, false, true);
  CHECK(health.broken(kOther) == 1);
}

TEST_CASE_FIXTURE(Watched, "of a node that is not heard at all no link is called broken") {
  pass(100, false, false);
  CHECK(health.broken(kOther) == 0);
  pass(1, true, false);
  CHECK(health.broken(kOther) == 0);  // It gets the time to be heard by both.
  pass(4, true, false);
  CHECK(health.broken(kOther) == 2);
  pass(100, false, false);
  CHECK(health.broken(kOther) == 2);
}

TEST_CASE_FIXTURE(Watched, "who has one link only is not judged") {
  health.set_nodes(now, {});
  pass(9, true, false);
  CHECK(health.broken(kOther) == 0);
}

// Members on loopback with two links, and with addresses that change while they run.

using evs::net::Member;
using evs::net::MemberConfig;
using evs::net::NodeAddresses;
using evs::net::Refusal;

struct LinkedNode : Member::Listener {
  LinkedNode(Loop& loop, std::uint32_t id, const std::vector<NodeAddresses>& nodes) {
    MemberConfig config;
    config.keys = sealing::cluster_key();
    config.ring.self = NodeId{id};
    for (const NodeAddresses& node : nodes) config.ring.nodes.push_back(node.id);
    config.nodes = nodes;
    auto created = Member::create(loop.loop, config, *this);
    REQUIRE_MESSAGE(created.has_value(), (created ? "" : created.error()));
    member = std::move(*created);
  }

  void on_event(base::Instant, evs::Event&& event) override {
    if (std::get_if<evs::Delivery>(&event) != nullptr) ++delivered;
  }
  void on_progress(base::Instant) override {}
  void on_notice(base::Instant, NodeId, base::Bytes) override { ++notices; }

  base::RingId ring() const { return member->node().regular().id; }
  std::size_t companions() const { return member->node().regular().members.size(); }

  std::unique_ptr<Member> member;
  int delivered = 0;
  int notices = 0;
};

struct Two {
  Loop loop;
  std::vector<std::string> at = free_addresses(8);
  std::vector<NodeAddresses> nodes = {{NodeId{1}, {at[0], at[2]}}, {NodeId{2}, {at[1], at[3]}}};
  std::unique_ptr<LinkedNode> one;
  std::unique_ptr<LinkedNode> two;

  void start(const std::vector<NodeAddresses>& of_one, const std::vector<NodeAddresses>& of_two) {
    one = std::make_unique<LinkedNode>(loop, 1, of_one);
    two = std::make_unique<LinkedNode>(loop, 2, of_two);
    REQUIRE(loop.run_until([&] { return one->companions() == 2 && two->companions() == 2; }));
  }

  void exchange() {
    const int before = one->delivered;
    REQUIRE(two->member->multicast(evs::Service::safe, base::bytes_of("hello")));
    REQUIRE(loop.run_until([&] { return one->delivered > before; }));
  }
};

TEST_CASE_FIXTURE(Two, "over two links each message comes once, and its copy is no attack") {
  start(nodes, nodes);
  for (int i = 0; i < 20; ++i) exchange();
  CHECK(one->delivered == 20);
  CHECK(one->member->statistics().by_both > 20);
  CHECK(one->member->refused(Refusal::replayed) == 0);
  CHECK(one->member->broken_link(NodeId{2}) == 0);
  CHECK(one->notices == 0);
}

TEST_CASE_FIXTURE(Two, "with either link dead the ring goes on, and the dead one is named") {
  // Nobody listens at at[6] and at[7].
  for (const std::size_t dead : {std::size_t{0}, std::size_t{1}}) {
    CAPTURE(dead);
    std::vector<NodeAddresses> of_one = nodes;
    std::vector<NodeAddresses> of_two = nodes;
    of_one[1].addresses[dead] = at[6];
    of_two[0].addresses[dead] = at[7];
    start(of_one, of_two);
    exchange();
    CHECK(loop.run_until([&] {
      return one->member->broken_link(NodeId{2}) == dead + 1 &&
             two->member->broken_link(NodeId{1}) == dead + 1;
    }));
    exchange();
    one.reset();
    two.reset();
  }
}

TEST_CASE_FIXTURE(Two, "a node moves to other addresses, and the ring stays as it is") {
  const std::vector<NodeAddresses> before = {{NodeId{1}, {at[0]}}, {NodeId{2}, {at[1]}}};
  start(before, before);
  const base::RingId ring = one->ring();
  const std::vector<std::vector<std::string>> moves = {
      {at[4]}, {at[4], at[5]}, {at[5], at[4]}, {at[5]}, {at[1]}};
  for (const std::vector<std::string>& to : moves) {
    std::vector<NodeAddresses> after = {{NodeId{1}, {at[0], at[2]}}, {NodeId{2}, to}};
    // The node itself first: what comes to its former address is read too.
    REQUIRE(two->member->set_nodes(after).has_value());
    exchange();
    REQUIRE(one->member->set_nodes(after).has_value());
    exchange();
  }
  CHECK(one->ring() == ring);
  CHECK(two->ring() == ring);
}

TEST_CASE_FIXTURE(Two, "an address that can not be bound is refused, and the old one stays") {
  start(nodes, nodes);
  std::vector<NodeAddresses> taken = nodes;
  taken[0].addresses = {at[1]};
  taken[1].addresses = {at[4]};
  const auto refused = one->member->set_nodes(taken);
  REQUIRE_FALSE(refused.has_value());
  CHECK(refused.error().find("is in use") != std::string::npos);
  CHECK(one->member->wrong_own_address(at[1], 0).find("is in use") != std::string::npos);
  CHECK(one->member->wrong_own_address("192.0.2.1:7", 0).find("does not belong to this machine") !=
        std::string::npos);
  CHECK(one->member->wrong_own_address(at[5], 0).empty());
  exchange();
}

TEST_CASE_FIXTURE(Two, "an address that this machine does not have stops neither start nor ring") {
  for (const std::size_t absent : {std::size_t{0}, std::size_t{1}}) {
    CAPTURE(absent);
    std::vector<NodeAddresses> of_one = nodes;
    of_one[0].addresses[absent] = "192.0.2.1:7777";
    std::vector<NodeAddresses> of_two = nodes;
    of_two[0].addresses[absent] = at[6];  // Nobody is there.
    start(of_one, of_two);
    exchange();
    CHECK(one->member->link_trouble().find("192.0.2.1:7777") != std::string::npos);
    CHECK(two->member->link_trouble().empty());
    one.reset();
    two.reset();
  }
}

TEST_CASE_FIXTURE(Two, "a node that does not know its own address is refused") {
  MemberConfig config;
  config.keys = sealing::cluster_key();
  config.ring.self = NodeId{1};
  config.ring.nodes = {NodeId{1}};
  config.nodes = {{NodeId{1}, {""}}};
  struct : Member::Listener {
    void on_event(base::Instant, evs::Event&&) override {}
    void on_progress(base::Instant) override {}
  } nobody;
  const auto refused = Member::create(loop.loop, config, nobody);
  REQUIRE_FALSE(refused.has_value());
  CHECK(refused.error().find("has no address") != std::string::npos);
}

TEST_CASE_FIXTURE(Two, "a node whose address is not known so far is met when it is") {
  std::vector<NodeAddresses> some = nodes;
  some[1].addresses = {""};
  one = std::make_unique<LinkedNode>(loop, 1, some);
  two = std::make_unique<LinkedNode>(loop, 2, nodes);
  REQUIRE(one->member->set_nodes(nodes).has_value());
  CHECK(loop.run_until([&] { return one->companions() == 2 && two->companions() == 2; }));
}

// Members on loopback whose configured nodes change while they run, and what they tell each other
// outside the ring.

struct Node : Member::Listener {
  // Knows itself alone.
  Node(Loop& loop, std::uint32_t id, const std::string& address) {
    MemberConfig config;
    config.keys = sealing::cluster_key();
    config.ring.self = NodeId{id};
    config.ring.nodes = {NodeId{id}};
    config.nodes = {{NodeId{id}, {address}}};
    auto created = Member::create(loop.loop, config, *this);
    REQUIRE_MESSAGE(created.has_value(), (created ? "" : created.error()));
    member = std::move(*created);
  }

  void on_event(base::Instant, evs::Event&& event) override {
    if (const auto* delivery = std::get_if<evs::Delivery>(&event)) {
      delivered.push_back(base::text_of(delivery->payload));
    }
  }
  void on_progress(base::Instant) override {}
  void on_notice(base::Instant, NodeId from, base::Bytes text) override {
    notices.push_back(base::to_string(from) + " " + base::text_of(text));
  }

  std::size_t companions() const { return member->node().regular().members.size(); }

  std::unique_ptr<Member> member;
  std::vector<std::string> delivered;
  std::vector<std::string> notices;
};

struct Three {
  Loop loop;
  std::vector<std::string> addresses = free_addresses(3);
  std::vector<std::unique_ptr<Node>> nodes;

  Three() {
    for (std::uint32_t id = 1; id <= 3; ++id) {
      nodes.push_back(std::make_unique<Node>(loop, id, addresses[id - 1]));
    }
  }

  void configure(std::uint32_t node, const std::vector<std::uint32_t>& ids) {
    std::vector<NodeAddresses> all;
    all.reserve(ids.size());
    for (const std::uint32_t id : ids) all.push_back({NodeId{id}, {addresses[id - 1]}});
    REQUIRE(nodes[node - 1]->member->set_nodes(all).has_value());
  }
};

TEST_CASE_FIXTURE(Three, "nodes that are configured with each other later form a ring, and part") {
  for (const std::uint32_t node : {1U, 2U, 3U}) configure(node, {1, 2, 3});
  REQUIRE(loop.run_until([&] {
    return std::ranges::all_of(nodes, [](const auto& node) { return node->companions() == 3; });
  }));
  REQUIRE(nodes[2]->member->multicast(evs::Service::safe, base::bytes_of("hello")));
  REQUIRE(loop.run_until([&] { return !nodes[0]->delivered.empty(); }));

  configure(1, {1, 3});
  configure(3, {1, 3});
  configure(2, {2});
  REQUIRE(loop.run_until([&] {
    return nodes[0]->companions() == 2 && nodes[2]->companions() == 2 &&
           nodes[1]->companions() == 1;
  }));
  REQUIRE(nodes[2]->member->multicast(evs::Service::safe, base::bytes_of("again")));
  REQUIRE(loop.run_until([&] { return nodes[0]->delivered.size() == 2; }));
  CHECK(nodes[1]->delivered.size() == 1);
}

TEST_CASE_FIXTURE(Three, "a ring that is to form anew does, with the same members") {
  configure(1, {1, 2});
  configure(2, {1, 2});
  REQUIRE(
      loop.run_until([&] { return nodes[0]->companions() == 2 && nodes[1]->companions() == 2; }));
  const base::RingId before = nodes[0]->member->node().regular().id;
  nodes[0]->member->form_anew();
  CHECK(loop.run_until([&] {
    const evs::Configuration& now = nodes[1]->member->node().regular();
    return now.id != before && now.members.size() == 2;
  }));
}

TEST_CASE_FIXTURE(Three, "a notice reaches who is not configured, if he has the key") {
  nodes[0]->member->notify({addresses[1], "no address", "[::1]:7"}, base::bytes_of("who is there"));
  REQUIRE(loop.run_until([&] { return !nodes[1]->notices.empty(); }));
  CHECK(nodes[1]->notices == std::vector<std::string>{"1 who is there"});
  CHECK(nodes[1]->companions() == 1);
}

TEST_CASE_FIXTURE(Three, "nodes without a usable address are refused, and the others stay") {
  const auto wrong = nodes[0]->member->set_nodes({{NodeId{1}, {addresses[0]}}, {NodeId{2}, {"x"}}});
  REQUIRE_FALSE(wrong.has_value());
  CHECK(wrong.error().find("node 2") != std::string::npos);
  CHECK(nodes[0]->member->node().config().nodes.size() == 1);
}

}  // namespace
