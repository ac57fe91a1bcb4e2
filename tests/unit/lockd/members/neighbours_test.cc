#include <doctest/doctest.h>
#include <chrono>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "evs/config.h"
#include "lockd/members/neighbours.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

// Who is let into a ring, and who is left outside, by what daemons tell of themselves.

using base::NodeId;
using Nodes = std::vector<NodeId>;

base::Processor neighbour(std::uint32_t node) {
  return {NodeId{node}, base::Incarnation{node}};
}
const base::RingId kOurs{10, NodeId{1}, 1};
const base::RingId kOther{20, NodeId{1}, 2};

Notice notice_of(std::uint32_t node, std::uint64_t epoch, const Nodes& members) {
  Notice notice;
  notice.sender = neighbour(node);
  notice.program = "0.11.0";
  notice.reads = notice.in_use = kOldestFormat;
  notice.founded = kOurs;
  notice.epoch = epoch;
  notice.version = 3;
  notice.done = true;
  for (const NodeId member : members) notice.members.push_back({member, "192.0.2.1:5500"});
  return notice;
}

struct Fixture {
  Neighbours neighbours;
  OwnCluster own{neighbour(3), kOurs, 5, kOldestFormat};
  base::Instant now;

  Nodes corrected(Nodes nodes) {
    neighbours.correct(own, nodes);
    return nodes;
  }
};

TEST_CASE_FIXTURE(Fixture, "a notice comes back from its bytes, and others are none") {
  Notice notice = notice_of(1, 9, {NodeId{1}, NodeId{3}});
  base::Buffer bytes = encode(notice);
  CHECK(decode_notice(bytes) == notice);
  bytes.push_back(std::byte{7});  // Of a later version.
  CHECK(decode_notice(bytes) == notice);
  for (std::size_t size = 0; size < bytes.size() - 1; ++size) {
    CHECK_FALSE(decode_notice(base::Bytes(bytes).first(size)).has_value());
  }
  notice.members.clear();
  for (std::uint32_t node = 1; node <= 32; ++node) {
    notice.members.push_back({NodeId{node}, std::string(250, 'a')});
  }
  bytes = encode(notice);
  CHECK(bytes.size() <= kNoticeBytesMax);
  CHECK(decode_notice(bytes)->members.size() == 32);
}

TEST_CASE_FIXTURE(Fixture,
                  "who was away learns the members from one who knows better [safety rule 37]") {
  CHECK(corrected({NodeId{1}, NodeId{2}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{2}, NodeId{3}});
  neighbours.hear(now, notice_of(1, 9, {NodeId{1}, NodeId{3}, NodeId{4}}));
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{3}, NodeId{4}});
  // Node 2 was removed meanwhile, and would only end the ring in which this node is to learn of it.
  CHECK(corrected({NodeId{1}, NodeId{2}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{3}, NodeId{4}});
  own.epoch = 9;
  own.settled = true;
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{3}});
}

TEST_CASE_FIXTURE(Fixture, "who is no member any more stays alone, when the change is over") {
  neighbours.hear(now, notice_of(1, 9, {NodeId{1}, NodeId{2}}));
  CHECK(corrected({NodeId{1}, NodeId{2}, NodeId{3}}) == Nodes{NodeId{3}});
  CHECK(neighbours.keeps_out(own)->version == 3);
  // Its ring forms anew, which undoes no change.
  Notice unfinished = notice_of(1, 9, {NodeId{1}, NodeId{2}});
  unfinished.done = false;
  neighbours.hear(now, unfinished);
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{3}});
  unfinished.epoch = 10;
  neighbours.hear(now, unfinished);
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{3}});
}

TEST_CASE_FIXTURE(Fixture, "until a change is over, whom another member may need is let in") {
  neighbours.hear(now, notice_of(1, 4, {NodeId{1}, NodeId{2}, NodeId{3}}));
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{2}, NodeId{3}});
  CHECK(corrected({NodeId{3}}) == Nodes{NodeId{3}});  // Node 1 is no member.
  own.settled = true;
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{3}});
  own.settled = false;
  neighbours.meet(NodeId{1});
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{3}});
}

TEST_CASE_FIXTURE(Fixture, "who belongs to none yet believes the cluster that it meets") {
  own = {.self = own.self, .founded = {}};
  neighbours.hear(now, notice_of(1, 2, {NodeId{1}, NodeId{2}}));
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{3}});
  neighbours.hear(now, notice_of(1, 4, {NodeId{1}, NodeId{2}, NodeId{3}}));
  CHECK(corrected({NodeId{1}, NodeId{3}}) == Nodes{NodeId{1}, NodeId{2}, NodeId{3}});
  // Its own file lists a node that the cluster has removed.
  CHECK(corrected({NodeId{3}, NodeId{4}}) == Nodes{NodeId{1}, NodeId{2}, NodeId{3}});
  // That node does not know it, and neither does a node of another cluster.
  neighbours.hear(now, notice_of(4, 2, {NodeId{1}, NodeId{2}, NodeId{3}, NodeId{4}}));
  Notice other = notice_of(5, 1, {NodeId{4}, NodeId{5}});
  other.founded = kOther;
  neighbours.hear(now, other);
  CHECK(corrected({NodeId{3}, NodeId{4}, NodeId{5}}) == Nodes{NodeId{1}, NodeId{2}, NodeId{3}});
  // A member that was away may need it.
  neighbours.hear(now, notice_of(2, 2, {NodeId{1}, NodeId{2}, NodeId{3}, NodeId{4}}));
  CHECK(corrected({NodeId{3}, NodeId{4}}) == Nodes{NodeId{1}, NodeId{2}, NodeId{3}, NodeId{4}});
}

TEST_CASE_FIXTURE(
    Fixture, "strangers stay outside: another cluster, and who is too old [safety rules 44, 45]") {
  Notice other = notice_of(1, 99, {NodeId{1}, NodeId{3}});
  other.founded = kOther;
  neighbours.hear(now, other);
  CHECK(corrected({NodeId{1}, NodeId{2}, NodeId{3}}) == Nodes{NodeId{2}, NodeId{3}});

  neighbours.learn_format(NodeId{2}, kOldestFormat - 1, own.in_use);
  CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{3}});
  neighbours.hear(now, notice_of(2, 1, {}));  // It was updated.
  CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{2}, NodeId{3}});

  own.in_use = kNewestFormat;
  CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{3}});
}

TEST_CASE_FIXTURE(Fixture, "a downgraded node stays outside even if it has sent no notice") {
  own.in_use = kNewestFormat;
  for (Format reads = 1; reads < kNewestFormat; ++reads) {
    neighbours = {};
    neighbours.learn_format(NodeId{2}, reads, own.in_use);
    CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{3}});
    Notice updated = notice_of(2, 1, {});
    updated.reads = kNewestFormat;
    neighbours.hear(now, updated);
    CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{2}, NodeId{3}});
  }
}

TEST_CASE_FIXTURE(Fixture, "a notice keeps an outdated node outside [safety rule 143]") {
  Notice notice = notice_of(2, own.epoch - 1, {NodeId{2}, NodeId{3}});
  notice.in_use = kOldestFormat - 1;
  bool is_outdated = true;
  SUBCASE("it has only missed the rise") {
    is_outdated = false;
  }
  SUBCASE("it has no history") {
    own = {.self = own.self, .founded = {}};
    notice.founded = {};
    notice.epoch = 0;
    notice.in_use = own.in_use;
    is_outdated = false;
  }
  SUBCASE("its epoch is not behind") {
    notice.epoch = own.epoch;
  }
  SUBCASE("its epoch had no member set") {
    notice.founded = {};
  }
  SUBCASE("it cannot read the oldest format, and neither node has a cluster") {
    own = {.self = own.self, .founded = {}};
    notice.founded = {};
    notice.epoch = 0;
    notice.reads = kOldestFormat - 1;
  }
  neighbours.hear(now, notice);
  CHECK((corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{3}}) == is_outdated);
  CHECK(neighbours.outdated(now, own, nullptr).contains(NodeId{2}) == is_outdated);
  now.boot += std::chrono::minutes(1);
  CHECK(neighbours.outdated(now, own, nullptr).empty());
}

TEST_CASE_FIXTURE(Fixture, "a history without a set keeps a daemon outside until it restarts") {
  neighbours.exclude({neighbour(2), "0.11.0", true});
  Notice notice = notice_of(2, 0, {});
  notice.founded = {};
  notice.in_use = OwnCluster().in_use;
  neighbours.hear(now, notice);
  CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{3}});
  CHECK(neighbours.outdated(now, own, nullptr).contains(NodeId{2}));
  CHECK(neighbours.outdated(now, own, std::make_shared<MemberSet>()).empty());  // It was removed.
  notice.sender.incarnation = base::Incarnation{99};
  neighbours.hear(now, notice);
  CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{2}, NodeId{3}});
}

TEST_CASE_FIXTURE(Fixture, "a notice from before an update does not shut the updated node out") {
  neighbours.hear(now, notice_of(2, 1, {}));
  neighbours.learn_format(NodeId{2}, kNewestFormat, own.in_use);
  own.in_use = kNewestFormat;
  CHECK(corrected({NodeId{2}, NodeId{3}}) == Nodes{NodeId{2}, NodeId{3}});
}

TEST_CASE_FIXTURE(Fixture, "the most recent notice of an epoch counts, whoever sent it") {
  for (const auto& [dead, alive] : {std::pair(1u, 5u), std::pair(5u, 1u)}) {
    neighbours = {};
    neighbours.hear(now, notice_of(dead, 9, {NodeId{1}, NodeId{5}}));
    CHECK(neighbours.keeps_out(own) != nullptr);
    now.boot += std::chrono::seconds(1);
    neighbours.hear(now, notice_of(alive, 9, {NodeId{1}, NodeId{3}, NodeId{5}}));
    CHECK(neighbours.keeps_out(own) == nullptr);
    CHECK(corrected({NodeId{3}}) == Nodes{NodeId{1}, NodeId{3}, NodeId{5}});
  }
}

TEST_CASE_FIXTURE(Fixture, "the longest silent is forgotten when too many have spoken") {
  for (std::uint32_t node = 10; node < 200; ++node) {
    now.boot += std::chrono::seconds(1);
    neighbours.hear(now, notice_of(node, 1, {}));
  }
  CHECK(neighbours.heard().size() == Neighbours::kNeighboursMax);
  CHECK(neighbours.heard().count(NodeId{10}) == 0);
  CHECK(neighbours.heard().count(NodeId{199}) == 1);
}

}  // namespace
}  // namespace lockd
