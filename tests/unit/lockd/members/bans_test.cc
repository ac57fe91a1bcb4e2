// The member set's lists of banned agents and former members.
#include <doctest/doctest.h>

#include "lockd/members/member_change.h"

namespace lockd::bans_test {

using Kind = MemberWish::Kind;
using Outcome = ChangePlan::Outcome;

struct OneMember {
  OneMember() {
    set.format = kNewestFormat;
    set.members.emplace_back().id = base::NodeId{1};
  }

  // Each new set goes through its bytes.
  Outcome change(Kind kind, const std::string& name, std::uint32_t node = 0) {
    MemberWish wish;
    wish.kind = kind;
    wish.name = name;
    wish.node = base::NodeId{node};
    Membership membership;
    membership.begin(set, {});
    const Disk disk{base::NodeId{1}, {}};
    const ChangePlan plan = plan_change(wish, membership, {&disk, 1}, true);
    if (!plan.set) return plan.outcome;
    base::Buffer bytes;
    base::ByteWriter out(bytes);
    write_member_set(out, *plan.set);
    base::ByteReader in(bytes);
    set = read_member_set(in);
    CHECK((in.finish() && set == *plan.set));
    return plan.outcome;
  }

  MemberSet set;
};

TEST_CASE_FIXTURE(OneMember, "the number of bans and their bytes are limited") {
  std::size_t length = 0;
  SUBCASE("short names") {
    length = 4;
  }
  SUBCASE("long names") {
    length = base::kAgentNameBytesMax;
  }
  const auto name = [&](std::size_t i) {
    return std::string(length - 4, 'a') + std::to_string(1000 + i);
  };
  const std::size_t most = std::min(base::kAgentBansMax, base::kAgentBansBytesMax / (length + 1));
  for (std::size_t i = 0; i < most; ++i) REQUIRE(change(Kind::ban, name(i)) == Outcome::possible);
  CHECK(change(Kind::ban, name(0)) == Outcome::fulfilled);
  CHECK(change(Kind::ban, name(most)) == Outcome::refused);
  CHECK(change(Kind::unban, name(0)) == Outcome::possible);
  CHECK(change(Kind::ban, "a b") == Outcome::refused);
  CHECK(change(Kind::ban, name(most)) == Outcome::possible);
}

TEST_CASE_FIXTURE(OneMember, "only the removal of a recent member can be repeated") {
  for (std::uint32_t node = 2; node <= kFormerMembersMax + 2; ++node) {
    REQUIRE(change(Kind::add, "", node) == Outcome::possible);
    REQUIRE(change(Kind::remove, "", node) == Outcome::possible);
  }
  CHECK(change(Kind::remove, "", 2) == Outcome::refused);
  CHECK(change(Kind::remove, "", 3) == Outcome::fulfilled);
}

}  // namespace lockd::bans_test
