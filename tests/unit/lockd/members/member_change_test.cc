#include <doctest/doctest.h>
#include <initializer_list>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "evs/config.h"
#include "lockd/members/member_change.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

// What people are told when they change the members, and what set comes of it.

using Kind = MemberWish::Kind;
using Outcome = ChangePlan::Outcome;

struct Cluster {
  Membership membership;
  std::vector<Disk> here;
  bool done = true;

  // Members 1 to `count`, with a vote each; of these the disks of `present` are here.
  Cluster(std::uint32_t count, std::initializer_list<std::uint32_t> present) {
    MemberSet set;
    set.version = 7;
    set.format = kOldestFormat;
    set.id = 77;
    set.settings.former_members = {base::NodeId{8}};
    set.change = "node 9 was removed by root on node 1";
    for (std::uint32_t node = 1; node <= count; ++node) {
      Member member;
      member.id = base::NodeId{node};
      member.store = store(node);
      set.members.push_back(member);
      membership.reads[member.id] = kOldestFormat;
    }
    membership.in_force = std::make_shared<const MemberSet>(set);
    for (const std::uint32_t node : present) here.push_back({base::NodeId{node}, store(node)});
  }

  ChangePlan plan(Kind kind, std::uint32_t node, std::uint8_t votes = 1) const {
    MemberWish wish;
    wish.kind = kind;
    wish.node = base::NodeId{node};
    wish.votes = votes;
    wish.address = "192.0.2.9:5500";
    wish.by = "root on node 2";
    return plan_change(wish, membership, here, done);
  }
};

TEST_CASE("a new member is listed first, and has no vote before it has the table") {
  Cluster cluster(3, {1, 2, 3});
  const ChangePlan plan = cluster.plan(Kind::add, 4);
  REQUIRE(plan.outcome == Outcome::possible);
  CHECK(plan.set->version == 8);
  CHECK(plan.set->after == 77);
  CHECK(plan.set->change == "node 4 was added by root on node 2");
  CHECK(plan.set->find(base::NodeId{4})->joining);
  CHECK(votes_of(*plan.set) == 3);

  cluster.membership.in_force = std::make_shared<const MemberSet>(*plan.set);
  CHECK(cluster.plan(Kind::add, 4).outcome == Outcome::under_way);
  cluster.here.push_back({base::NodeId{4}, store(4)});
  CHECK(cluster.plan(Kind::add, 4).text == "node 4 has joined and is loading the lock table");
  CHECK_FALSE(next_by_itself(cluster.membership, {}, cluster.here).has_value());
  const auto next = next_by_itself(cluster.membership, cluster.here, cluster.here);
  REQUIRE(next.has_value());
  CHECK(may_change_by_itself(cluster.membership));
  CHECK(votes_of(*next) == 4);
  CHECK(next->find(base::NodeId{4})->store == store(4));
  CHECK(outlook(*next, cluster.here) == "4 votes, 3 needed. One node can fail");
}

TEST_CASE(
    "what would leave the cluster unable to go on is refused, with the remedy [safety rule 35]") {
  const Cluster cluster(5, {1, 2, 3});
  const ChangePlan without = cluster.plan(Kind::remove, 3);
  CHECK(without.outcome == Outcome::refused);
  CHECK(without.text ==
        "without node 3 there would be 4 votes with 3 needed, but only nodes 1 and 2 are present "
        "and able to vote. Start nodes 4 and 5 first, or remove one of them");
  CHECK(cluster.plan(Kind::remove, 4).outcome == Outcome::possible);
  CHECK(cluster.plan(Kind::set_votes, 4, 9).outcome == Outcome::refused);

  const Cluster alone(1, {1});
  CHECK(alone.plan(Kind::remove, 1).text.find("is the only member") != std::string::npos);
  CHECK(alone.plan(Kind::set_votes, 1, 0).text ==
        "no member would have a vote; give one to another node first");
}

TEST_CASE("a change of another version than the one looked at is refused [safety rule 34]") {
  const Cluster cluster(3, {1, 2, 3});
  MemberWish wish;
  wish.kind = Kind::set_votes;
  wish.node = base::NodeId{1};
  wish.votes = 2;
  wish.from = 6;
  const ChangePlan plan = plan_change(wish, cluster.membership, cluster.here, true);
  CHECK(plan.outcome == Outcome::refused);
  CHECK(plan.text ==
        "the members have changed since version 6: node 9 was removed by root on node 1. Review "
        "version 7 and try again");
}

TEST_CASE("a new disk gets the vote if its node is here with it") {
  Cluster cluster(3, {1, 2, 3});
  CHECK(cluster.plan(Kind::replace, 2).outcome == Outcome::fulfilled);
  cluster.here[1].store = store(22);
  const ChangePlan plan = cluster.plan(Kind::replace, 2);
  REQUIRE(plan.outcome == Outcome::possible);
  CHECK(plan.set->find(base::NodeId{2})->store == store(22));
  cluster.here.erase(cluster.here.begin() + 1);
  CHECK(cluster.plan(Kind::replace, 2).text.find("lockd init --join") != std::string::npos);
}

TEST_CASE("what is as wished is done, when the last change is on disk [safety rule 36]") {
  Cluster cluster(3, {1, 2, 3});
  CHECK(cluster.plan(Kind::set_votes, 1, 1).outcome == Outcome::fulfilled);
  CHECK(cluster.plan(Kind::remove, 8).outcome == Outcome::fulfilled);
  cluster.done = false;
  CHECK(cluster.plan(Kind::remove, 8).outcome == Outcome::under_way);
  CHECK(cluster.plan(Kind::remove, 3).outcome == Outcome::under_way);
}

TEST_CASE("no more members than a ring can have, and no more text than a record has room for") {
  Cluster cluster(evs::kMembersMax, {});
  for (const Member& member : cluster.membership.in_force->members) {
    cluster.here.push_back({member.id, member.store});
  }
  CHECK(cluster.plan(Kind::add, 99).outcome == Outcome::refused);

  MemberSet set = *cluster.membership.in_force;
  set.members.pop_back();
  for (Member& member : set.members) member.addresses = {std::string(240, 'a')};
  cluster.membership.in_force = std::make_shared<const MemberSet>(set);
  CHECK(cluster.plan(Kind::add, 99).text.find("of all members are too long") != std::string::npos);
}

TEST_CASE("the rules of who may do what change as a whole, and say what has changed") {
  Cluster cluster(3, {1, 2, 3});
  const base::AccessRule one{false, base::AccessRule::Who::user, 1000};
  const base::AccessRule two{true, base::AccessRule::Who::group, 7};
  MemberWish wish;
  wish.kind = Kind::set_rules;
  wish.by = "root on node 2";
  wish.rules = {one};
  const auto plan = [&] { return plan_change(wish, cluster.membership, cluster.here, true); };
  const auto change_to = [&](std::vector<base::AccessRule> rules) {
    wish.rules = std::move(rules);
    const ChangePlan next = plan();
    REQUIRE(next.outcome == Outcome::possible);
    CHECK(next.set->settings.rules == wish.rules);
    CHECK(next.text.starts_with("after this change, there "));
    cluster.membership.in_force = std::make_shared<const MemberSet>(*next.set);
    CHECK(plan().outcome == Outcome::fulfilled);
    return next.set->change;
  };
  CHECK(change_to({one}) == "rule 1 was added by root on node 2");
  CHECK(change_to({one, two}) == "rule 2 was added by root on node 2");
  CHECK(change_to({two, one, two}) == "rule 1 was added by root on node 2");
  CHECK(change_to({two, two}) == "rule 2 was removed by root on node 2");
  CHECK(change_to({one, two}) == "the rules were changed by root on node 2");
  CHECK(change_to({}) == "the rules were changed by root on node 2");
}

TEST_CASE("rules leave room for as many members as there can be") {
  Cluster cluster(evs::kMembersMax, {});
  MemberSet set = *cluster.membership.in_force;
  for (Member& member : set.members) {
    cluster.here.push_back({member.id, member.store});
    member.name = std::string(30, 'n');
    member.addresses = {std::string(40, 'a'), std::string(40, 'b')};
  }
  cluster.membership.in_force = std::make_shared<const MemberSet>(set);
  MemberWish wish;
  wish.kind = Kind::set_rules;
  const auto plan = [&](std::size_t count, std::size_t bytes) {
    base::AccessRule rule;
    rule.name = std::string(bytes, 'x');
    wish.rules.assign(count, rule);
    return plan_change(wish, cluster.membership, cluster.here, true);
  };
  CHECK(plan(64, 36).outcome == Outcome::possible);
  CHECK(plan(64, 37).text.find("the limit is 3072") != std::string::npos);
  CHECK(plan(65, 1).text.find("at most 64 rules") != std::string::npos);
}

TEST_CASE("a set has the bytes that it had before there were rules, unless it has some") {
  MemberSet set;
  set.format = 4;  // Records of old releases have sets in this layout.
  const auto read_again = [&] {
    base::Buffer bytes;
    base::ByteWriter out(bytes);
    write_member_set(out, set);
    base::ByteReader in(bytes);
    MemberSet read = read_member_set(in);
    CHECK(in.finish());
    return read;
  };
  const std::size_t before = bytes_of(set);
  set.settings.rules = {{false, base::AccessRule::Who::user_at_agent, 1000, "db7",
                         base::Access::read, "space", "web/*"}};
  CHECK(bytes_of(set) == before);
  CHECK(read_again().settings.rules.empty());
  set.format = 5;
  CHECK(bytes_of(set) == before + 1 + base::bytes_of(set.settings.rules));
  CHECK(read_again() == set);
  set.settings.more = {std::byte{7}};
  CHECK(read_again() == set);
  set.settings.rules.clear();
  CHECK(read_again() == set);
  set.settings.more.clear();
  CHECK(bytes_of(set) == before);
  CHECK(read_again() == set);
}

TEST_CASE("a full set can still be read after its format has been raised") {
  MemberSet set;
  set.format = 12;
  for (std::size_t i = 0; i < base::kRetainingLockspacesMax; ++i)
    set.settings.retaining.push_back({std::to_string(100 + i)});
  base::Buffer& filler = set.members.emplace_back().more;
  filler.resize(kMemberSetBytesMax - bytes_of(set));
  const auto is_readable = [&] {
    base::Buffer bytes;
    base::ByteWriter out(bytes);
    write_member_set(out, set);
    base::ByteReader in(bytes);
    return read_member_set(in) == set && in.finish();
  };
  REQUIRE(bytes_of(set) == kMemberSetBytesMax);
  set.format = kOldestFormat;
  filler.resize(filler.size() - 9);  // A member with unknown fields also states its machine.
  REQUIRE(bytes_of(set) == kMemberSetBytesMax + 192);
  CHECK(is_readable());
  filler.emplace_back();
  CHECK_FALSE(is_readable());
}

TEST_CASE("the addresses of a member change, and those of another one are refused") {
  Cluster cluster(3, {1, 2});
  MemberWish wish;
  wish.kind = Kind::set_addresses;
  wish.node = base::NodeId{3};
  wish.address = "node3.example:5500";
  wish.second_address = "198.51.100.3:5500";
  wish.by = "root on node 2";
  CHECK(address_clash(wish, *cluster.membership.in_force).empty());
  const auto plan = [&] { return plan_change(wish, cluster.membership, cluster.here, true); };
  const ChangePlan change = plan();
  REQUIRE(change.outcome == Outcome::possible);
  const Member& member = *change.set->find(wish.node);
  CHECK(member.placed);
  CHECK(member.addresses == std::vector<std::string>{wish.address, wish.second_address});
  CHECK(change.set->change == "node 3 got other addresses by root on node 2");

  cluster.membership.in_force = std::make_shared<const MemberSet>(*change.set);
  CHECK(plan().outcome == Outcome::fulfilled);
  wish.node = base::NodeId{2};
  CHECK(address_clash(wish, *cluster.membership.in_force).find("node 3 has the address") == 0);
  wish.address = wish.second_address;
  CHECK(address_clash(wish, *cluster.membership.in_force).find("specify one on each network") !=
        std::string::npos);
  wish.node = base::NodeId{9};
  CHECK(plan().text.find("is not a member") != std::string::npos);
}

TEST_CASE("a member gets a name, and no two have the same") {
  Cluster cluster(3, {1, 2, 3});
  MemberWish wish;
  wish.kind = Kind::set_name;
  wish.node = base::NodeId{2};
  wish.name = "db2";
  wish.by = "root on node 1";
  const auto plan = [&] { return plan_change(wish, cluster.membership, cluster.here, true); };
  const ChangePlan change = plan();
  REQUIRE(change.outcome == Outcome::possible);
  CHECK(change.set->change == "node 2 got the name db2 by root on node 1");
  cluster.membership.in_force = std::make_shared<const MemberSet>(*change.set);
  CHECK(name_of(*cluster.membership.in_force, wish.node) == "db2");
  CHECK(plan().outcome == Outcome::fulfilled);

  wish.node = base::NodeId{3};
  wish.name = "DB2";
  CHECK(plan().text ==
        "node 2 already has the name db2; choose another one, or rename node 2 first");
  wish.kind = Kind::add;
  wish.node = base::NodeId{4};
  wish.address = "192.0.2.4:5500";
  CHECK(plan().text.find("node 2 already has the name db2") == 0);
  wish.name = "db4";
  CHECK(plan().set->find(wish.node)->name == "db4");
  wish.node = base::NodeId{2};
  CHECK(plan().text == "node 2 is already a member; to change its name, use set-name");
  wish.kind = Kind::set_name;
  for (const std::string& bad : {std::string(), std::string("db 2"), std::string("db\n"),
                                 std::string("b\u00fcro"), std::string(65, 'x')}) {
    INFO(bad);
    wish.name = bad;
    CHECK(plan().text.find("1 to 64 printable ASCII characters") != std::string::npos);
  }
  wish.node = base::NodeId{9};
  CHECK(plan().text.find("is not a member") != std::string::npos);
}

TEST_CASE("the name that a node tells counts if it has none, and nobody else has that") {
  MemberSet set = *Cluster(4, {}).membership.in_force;
  learn_name(set, base::NodeId{1}, "db1");
  learn_name(set, base::NodeId{1}, "other");
  learn_name(set, base::NodeId{2}, "Db1");
  learn_name(set, base::NodeId{3}, "no name");
  learn_name(set, base::NodeId{9}, "db9");
  CHECK(name_of(set, base::NodeId{1}) == "db1");
  for (const std::uint32_t node : {2U, 3U, 9U}) CHECK(name_of(set, base::NodeId{node}).empty());

  // Clones of one machine that have founded a cluster.
  for (const std::size_t clone : {1U, 2U}) set.members[clone].name = "clone";
  CHECK(name_of(set, base::NodeId{2}).empty());
  set.members[2].name = "db3";
  CHECK(name_of(set, base::NodeId{2}) == "clone");

  // It never makes a set that nobody can read.
  for (Member& member : set.members) member.addresses = {std::string(240, 'a')};
  set.change = std::string(250, 'c');
  while (bytes_of(set) + 64 <= kMemberSetBytesMax) {
    Member member = set.members.back();
    member.id = base::NodeId{base::value(member.id) + 1};
    member.addresses.front().resize(std::min<std::size_t>(240, kMemberSetBytesMax - bytes_of(set)));
    set.members.push_back(member);
  }
  learn_name(set, set.members.back().id, std::string(64, 'n'));
  CHECK(set.members.back().name.empty());
}

TEST_CASE("the format rises when every member can read it, the absent too [safety rule 45]") {
  Cluster cluster(3, {1, 2});
  CHECK_FALSE(may_change_by_itself(cluster.membership));
  CHECK_FALSE(next_by_itself(cluster.membership, cluster.here, cluster.here).has_value());
  for (const std::uint32_t node : {1U, 2U})
    cluster.membership.reads[base::NodeId{node}] = kNewestFormat;
  CHECK_FALSE(next_by_itself(cluster.membership, cluster.here, cluster.here).has_value());
  cluster.membership.reads[base::NodeId{3}] = kNewestFormat;
  const auto next = next_by_itself(cluster.membership, cluster.here, cluster.here);
  REQUIRE(next.has_value());
  CHECK(may_change_by_itself(cluster.membership));
  CHECK(next->format == kNewestFormat);
  CHECK(next->after == 77);
}

TEST_CASE("how many may fail is told for the worst case") {
  Cluster cluster(5, {1, 2, 3, 4, 5});
  CHECK(outlook(*cluster.membership.in_force, cluster.here) ==
        "5 votes, 3 needed. Any 2 nodes can fail");
  MemberSet set = *cluster.membership.in_force;
  set.members[0].votes = 5;
  CHECK(outlook(set, cluster.here) == "9 votes, 5 needed. No voting node can fail");
  cluster.here.pop_back();
  CHECK(outlook(*cluster.membership.in_force, cluster.here) ==
        "5 votes, 3 needed. One node can fail while node 5 is absent");
  cluster.here.back().store.back() ^= 1;
  CHECK(outlook(*cluster.membership.in_force, cluster.here) ==
        "5 votes, 3 needed. No voting node can fail while node 5 is absent. "
        "The new disk of node 4 has no vote; see lockctl members replace");
}

}  // namespace
}  // namespace lockd
