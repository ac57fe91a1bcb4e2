#include "lockd/clients/corosync/vote_quorum.h"

#include <doctest/doctest.h>

#include <memory>
#include <vector>

namespace lockd {
namespace {

// Nodes 1 to `count` with one vote each, whose messages are delivered at once.
class VotingNodes {
 public:
  using Action = liblock::protocol::CorosyncAction;
  using Outcome = liblock::protocol::NodeOutcome;
  static constexpr base::Duration kTimeout = std::chrono::seconds(2);

  VotingNodes(std::uint32_t count, const VoteQuorum::Settings& settings) {
    members.format = kNewestFormat;
    for (std::uint32_t id = 1; id <= count; ++id) {
      members.members.emplace_back().id = base::NodeId{id};
      nodes_.emplace_back(base::NodeId{id}, settings, kTimeout);
    }
  }

  VoteQuorum& operator[](std::uint32_t id) { return nodes_[id - 1]; }

  void begin_ring(const std::vector<std::uint32_t>& ids) {
    ring_ = ids;
    evs::Configuration ring;
    ring.kind = evs::ConfigurationKind::regular;
    ring.id.sequence = ++rings_;
    for (const std::uint32_t id : ids) ring.members.push_back({base::NodeId{id}, {}});
    for (const std::uint32_t id : ids) (*this)[id].on_configuration({}, ring);
  }

  // Forms a ring of these nodes, and returns their common answer.
  bool is_quorate(const std::vector<std::uint32_t>& ids) {
    begin_ring(ids);
    return settle();
  }

  bool settle() {
    for (const std::uint32_t sender : ring_) {
      while (const auto message = (*this)[sender].poll_multicast(1000)) {
        for (const std::uint32_t id : ring_)
          REQUIRE((*this)[id].on_delivery(base::NodeId{sender}, *message));
      }
    }
    const auto majority = 2 * ring_.size() > members.members.size() ? VoteQuorum::Majority::present
                                                                    : VoteQuorum::Majority::absent;
    for (const std::uint32_t id : ring_) {
      (*this)[id].review({}, majority, std::make_shared<MemberSet>(members));
      CHECK(((*this)[id].state() == (*this)[ring_.front()].state()));
    }
    return (*this)[ring_.front()].state().quorate;
  }

  Outcome expect(std::uint32_t votes) {
    const Outcome outcome = (*this)[ring_.front()].submit({0, Action::set_expected, votes});
    settle();
    return outcome;
  }

  MemberSet members;

 private:
  std::vector<VoteQuorum> nodes_;
  std::vector<std::uint32_t> ring_;
  std::uint64_t rings_ = 0;
};

TEST_CASE("two_node gives either node quorum, but only after the two have met") {
  VotingNodes nodes(2, {true, false, 0});
  CHECK_FALSE(nodes.is_quorate({1}));
  CHECK(nodes.is_quorate({1, 2}));
  CHECK(nodes.is_quorate({1}));
  CHECK(nodes.is_quorate({2}));
}

TEST_CASE("two_node needs exactly two members and no witness") {
  VotingNodes nodes(2, {true, false, 0});
  SUBCASE("a witness") {
    nodes.members.members[1].witness = true;
  }
  SUBCASE("a third node that is still joining") {
    nodes.members.members.emplace_back().joining = true;
  }
  CHECK(nodes.is_quorate({1, 2}));
  CHECK_FALSE(nodes.is_quorate({1}));
}

TEST_CASE("a node that is no member never has quorum") {
  VotingNodes nodes(3, {true, false, 0});
  CHECK(nodes.is_quorate({2, 3}));
  nodes.members.members.pop_back();
  nodes[3].review({}, VoteQuorum::Majority::present, std::make_shared<MemberSet>(nodes.members));
  CHECK_FALSE(nodes[3].state().quorate);
}

TEST_CASE("wait_for_all waits after each loss of quorum, but not when joining a quorate ring") {
  VotingNodes nodes(5, {false, true, 0});
  CHECK_FALSE(nodes.is_quorate({1, 2, 3, 4}));
  CHECK(nodes.is_quorate({1, 2, 3, 4, 5}));
  CHECK_FALSE(nodes.is_quorate({4}));
  CHECK(nodes.is_quorate({1, 2, 3, 4}));
  CHECK_FALSE(nodes.is_quorate({1, 2}));
  CHECK_FALSE(nodes.is_quorate({3, 4}));
  CHECK_FALSE(nodes.is_quorate({1, 2, 3, 4}));
}

TEST_CASE("a report from an earlier ring does not end the wait") {
  VotingNodes nodes(3, {false, true, 0});
  CHECK(nodes.is_quorate({1, 2, 3}));
  nodes.begin_ring({1});
  const auto late = nodes[1].poll_multicast(1000);
  CHECK_FALSE(nodes.settle());
  CHECK_FALSE(nodes.is_quorate({2}));
  nodes.begin_ring({1, 2});
  nodes[2].on_delivery(base::NodeId{1}, *late);
  CHECK_FALSE(nodes.settle());
}

TEST_CASE("expected votes below the present ones, or that cost the quorum, are refused") {
  VotingNodes nodes(5, {});
  CHECK(nodes.is_quorate({1, 2, 3}));
  for (const std::uint32_t votes : {0U, 2U, 6U})
    CHECK(nodes.expect(votes) == VotingNodes::Outcome::invalid);
  CHECK(nodes.expect(3) == VotingNodes::Outcome::done);
  CHECK(nodes.is_quorate({2, 3}));
  CHECK_FALSE(nodes.is_quorate({1}));
}

TEST_CASE("lowered expected votes do not outlast their reason") {
  VotingNodes nodes(7, {});
  CHECK_FALSE(nodes.is_quorate({1}));
  nodes.expect(1);
  CHECK(nodes.settle());
  SUBCASE("a majority returns") {
    CHECK(nodes.is_quorate({1, 2, 3, 4, 5}));
  }
  SUBCASE("the file is reloaded") {
    nodes[1].submit({0, VotingNodes::Action::use_settings});
  }
  SUBCASE("the votes change") {
    nodes.members.members.pop_back();
  }
  nodes.settle();
  CHECK_FALSE(nodes.is_quorate({1, 2, 3}));
}

TEST_CASE("the settings with the highest config_version win") {
  VotingNodes nodes(2, {false, false, 1});
  nodes.is_quorate({1});
  nodes[1].submit({0, VotingNodes::Action::use_settings, 0, {true, false, 3}});
  nodes[1].submit({0, VotingNodes::Action::use_settings, 0, {false, false, 2}});
  nodes.settle();
  CHECK(nodes.is_quorate({1, 2}));
  CHECK(nodes[2].state().two_node);
  CHECK(nodes[2].submit({0, VotingNodes::Action::use_settings}) == VotingNodes::Outcome::invalid);
}

TEST_CASE("the quorum of a ring is not reported lost while its votes are being counted") {
  VotingNodes nodes(3, {});
  CHECK(nodes.is_quorate({1, 2, 3}));
  nodes.begin_ring({1, 2});
  const auto members = std::make_shared<MemberSet>(nodes.members);
  base::Instant now;
  CHECK_FALSE(nodes[1].review(now, VoteQuorum::Majority::unknown, members));
  now.boot = *nodes[1].next_timeout();
  CHECK(nodes[1].review(now, VoteQuorum::Majority::unknown, members));
  CHECK_FALSE(nodes[1].state().quorate);
  CHECK_FALSE(nodes[1].next_timeout());
}

TEST_CASE("bad vote messages are dropped") {
  VotingNodes nodes(2, {true, false, 1});
  CHECK(nodes.is_quorate({1, 2}));
  CHECK_FALSE(nodes[1].on_delivery(base::NodeId{2}, base::bytes_of("nonsense")));
}

}  // namespace
}  // namespace lockd
