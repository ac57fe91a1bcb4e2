// The table's record of a group's copies, and the claims that it grants (group-grants.md).
#include <doctest/doctest.h>

#include <cstdint>
#include <vector>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd::test::copies {
namespace {

using base::StatePosition;
using Cause = UpdateCopies::Cause;
using Copy = ClaimGroup::Copy;
using Outcome = ClaimJudgement::Outcome;

const base::GroupKey kStore{{std::byte{'s'}}};

// Each connection of a copy has a member id of its own.
Copy heard(std::uint64_t number, std::uint32_t connection = 1) {
  return {{number, connection, true}, {kOne, 10 * number + connection}, 7, "store", true};
}

Copy silent(std::uint64_t number, std::uint32_t connection = 1) {
  Copy copy = heard(number, connection);
  copy.is_heard = false;
  return copy;
}

std::vector<Copy> many(std::uint64_t first, std::size_t count) {
  std::vector<Copy> copies;
  while (copies.size() < count) copies.push_back(heard(first + copies.size()));
  return copies;
}

StatePosition whole(std::uint64_t generation) {
  return {generation, StatePosition::kAllMessages};
}

struct Table : Bench {
  std::uint64_t views = 0;

  Table() { state.raise_token_base(100); }

  // The first copy claims in a new view, and has seen every grant.
  ClaimGroup claim(const StatePosition& position, const std::vector<Copy>& copies) {
    return {kStore, {now_ring, ++views}, position, UINT64_MAX,
            false,  copies[0].member,    1000,     copies};
  }
  ClaimJudgement judge(const ClaimGroup& claim) const {
    return state.group_copies().judge(claim, now_ring);
  }
  Outcome outcome(const StatePosition& position, const std::vector<Copy>& copies) {
    return judge(claim(position, copies)).outcome;
  }

  std::uint64_t grant(const ClaimGroup& claim) {
    REQUIRE(judge(claim).outcome == Outcome::grantable);
    apply(kOne, claim);
    REQUIRE(reload());
    return state.group_copies().find(claim.group)->generation;
  }
  std::uint64_t grant(const StatePosition& position, const std::vector<Copy>& copies) {
    return grant(claim(position, copies));
  }

  void end(std::uint64_t copy, std::uint64_t generation = 0, Cause cause = Cause::exited) {
    apply(kOne, UpdateCopies{kStore, {}, {{copy, generation}}, cause});
    REQUIRE(reload());
  }
  void update(const Copy& copy, std::uint64_t complete_in = 0) {
    apply(kOne, UpdateCopies{kStore, {{copy.id, copy.member, complete_in, 5, 6, true}}});
    REQUIRE(reload());
  }
  const GroupRecord& record() const { return *state.group_copies().find(kStore); }
};

// Copies 1 and 2 have the newest generation, and copy 3 has missed it.
struct Granted : Table {
  std::uint64_t older = grant({}, {heard(1), heard(2), heard(3)});
  std::uint64_t newest = grant(whole(older), {heard(1), silent(2)});
};

TEST_CASE_FIXTURE(Table, "a first grant needs all present copies, draws a token and is a gap") {
  CHECK(outcome({}, {heard(1), silent(2)}) == Outcome::unheard);
  CHECK(grant(whole(5), {heard(1), heard(2)}) >= 100);
  CHECK(record().is_gap);
  CHECK(record().entries.size() == 2);
}

TEST_CASE_FIXTURE(Granted, "a grant lists unheard joiners and keeps absent copies") {
  const std::uint64_t next = grant(whole(newest), {heard(1), silent(4)});
  CHECK(record().find(4)->generation == next);
  CHECK(record().find(2)->generation == newest);
  CHECK_FALSE(record().find(2)->saw_view);
  CHECK(record().find(3)->generation == older);
  CHECK_FALSE(record().is_gap);
}

TEST_CASE_FIXTURE(Granted, "a repeated claim gets the first answer, and a stale one gets none") {
  ClaimGroup again = claim(whole(newest), {heard(2)});
  const std::uint64_t digest = state.digest();
  const auto check = [&](const base::ViewId& view, Outcome expected) {
    again.view = view;
    CHECK(judge(again).outcome == expected);
    apply(kOne, again);
    CHECK(state.digest() == digest);
  };
  check(record().view, Outcome::repeated);
  check({now_ring, 1}, Outcome::postponed);
  check({ring(9), 9}, Outcome::postponed);
  now_ring = ring(9);
  again.view = {now_ring, 1};
  CHECK(judge(again).outcome == Outcome::grantable);
}

TEST_CASE_FIXTURE(Granted, "a claim awaits exactly the entries that may be ahead of it") {
  const auto missing = [&](const StatePosition& position, const Copy& claimant) {
    std::vector<std::uint64_t> numbers;
    for (const CopyEntry* entry : judge(claim(position, {claimant})).missing)
      numbers.push_back(entry->id.number);
    return numbers;
  };
  using Numbers = std::vector<std::uint64_t>;
  CHECK(missing(whole(newest), heard(1)).empty());
  CHECK(missing({newest, 4}, heard(1, 2)) == Numbers{2});
  CHECK(missing(whole(older), heard(3)) == Numbers{1, 2});
  CHECK(missing({}, heard(4)) == Numbers{1, 2, 3});
  CHECK(outcome({newest, 4}, {heard(1, 2), silent(2)}) == Outcome::unheard);
  CHECK(outcome({newest, 4}, {heard(1, 2), heard(2), silent(3)}) == Outcome::grantable);
}

TEST_CASE_FIXTURE(Granted, "only the latest connection speaks for a copy") {
  const StatePosition open{newest, 4};
  CHECK(outcome(open, {heard(1), heard(2), silent(2, 2)}) == Outcome::unheard);
  CHECK(outcome(open, {heard(1), heard(2, 2), silent(2)}) == Outcome::grantable);
  update(heard(2, 2));
  CHECK(outcome(open, {heard(1), heard(2)}) == Outcome::unheard);
  grant(whole(newest), {heard(1), heard(2)});
  CHECK(record().find(2)->generation == newest);
}

TEST_CASE_FIXTURE(Granted, "a grant is a gap if a better copy has ended") {
  const auto is_gap = [&](const StatePosition& position, const Copy& claimant) {
    return judge(claim(position, {claimant})).is_gap;
  };
  end(3);
  CHECK_FALSE(is_gap({newest, 4}, heard(1, 2)));
  end(2);
  CHECK(is_gap({newest, 4}, heard(1, 2)));
  CHECK(is_gap(whole(older), heard(1, 2)));
  CHECK_FALSE(is_gap(whole(newest), heard(1, 2)));
}

TEST_CASE_FIXTURE(Granted, "the lowest position and a known higher one are gaps") {
  CHECK(judge(claim({}, {heard(1), heard(2), heard(3)})).is_gap);
  ClaimGroup lower = claim(whole(newest), {heard(1)});
  lower.knows_higher = true;
  CHECK(judge(lower).is_gap);
}

TEST_CASE_FIXTURE(Granted, "a grant that its members have not seen is replaced without waiting") {
  ClaimGroup next = claim(whole(older), {heard(1)});
  next.last_seen = older;
  next.knows_higher = true;
  SUBCASE("the claimant has stayed") {
    grant(next);
    CHECK(record().base == whole(older));
    CHECK_FALSE(record().is_gap);
    return;
  }
  SUBCASE("it has seen the grant") {
    next.last_seen = newest;
  }
  SUBCASE("it has a lower position than the granted one") {
    next.position = {older, 1};
  }
  SUBCASE("it has reconnected") {
    update(heard(1, 2));
    next.copies = {heard(1, 2)};
  }
  SUBCASE("it was absent from the grant") {
    next.copies = {heard(3)};
  }
  next.claimant = next.copies[0].member;
  CHECK(judge(next).outcome == Outcome::unheard);
}

TEST_CASE_FIXTURE(Table, "the gap of an unused grant is inherited") {
  grant(whole(5), {heard(1), heard(2)});
  ClaimGroup next = claim(whole(5), {heard(1)});
  next.last_seen = 0;
  grant(next);
  CHECK(record().is_gap);
}

TEST_CASE_FIXTURE(Granted, "an update needs an entry and its latest connection") {
  update(heard(4));
  CHECK(record().find(4) == nullptr);
  update(heard(1), newest);
  CHECK(record().find(1)->saw_view);
  CHECK(record().find(1)->host == Host{5, 6});
  update(heard(1, 2), older);
  update(heard(1), newest);
  CHECK_FALSE(record().find(1)->saw_view);
  CHECK(record().find(1)->complete_in == older);
}

TEST_CASE_FIXTURE(Granted, "a late give-up misses a copy that has been listed again") {
  end(2, older, Cause::given_up);
  end(0, older, Cause::old_library);
  CHECK(record().entries.size() == 3);
  end(3, older, Cause::given_up);
  CHECK(record().ended == older);
}

TEST_CASE_FIXTURE(Granted, "a record ends without a trace") {
  SUBCASE("with its last entry") {
    for (const std::uint64_t copy : {1U, 2U, 3U}) end(copy);
  }
  SUBCASE("with an old library") {
    end(0, newest, Cause::old_library);
  }
  CHECK(state.group_copies().all().empty());
  CHECK(state.group_copies().entries() == 0);
  CHECK(state.group_copies().digest() == 0);
}

TEST_CASE_FIXTURE(Granted, "beyond the limit the oldest absent entry ends") {
  const std::uint64_t next = grant(whole(newest), many(10, GroupCopies::kAbsentMax - 2));
  grant(whole(next), {heard(4)});
  CHECK(record().entries.size() == GroupCopies::kAbsentMax + 1);
  CHECK(record().find(3) == nullptr);
  CHECK(record().ended == older);
}

TEST_CASE_FIXTURE(Table, "one user cannot fill the table") {
  ClaimGroup large = claim({}, many(1, ClaimGroup::kCopiesMax));
  for (std::uint8_t n = 0; judge(large).outcome == Outcome::grantable;) {
    apply(kOne, large);
    large.group.bytes[1] = std::byte{++n};
  }
  CHECK(judge(large).outcome == Outcome::full);
  CHECK(state.group_copies().entries() <= GroupCopies::kEntriesMax / 5 * 4);
  large.uid = 1001;
  large.copies.resize(1000);
  grant(large);

  // A group that does not grow still gets its grants.
  grant({}, many(1, ClaimGroup::kCopiesMax));
}

TEST_CASE_FIXTURE(Granted, "a damaged image of the records is refused or has another digest") {
  base::Buffer image;
  base::ByteWriter out(image);
  base::finish(state.group_copies().write_image(out));
  for (std::byte& byte : image) {
    byte ^= std::byte{1};
    base::ByteReader in(image);
    GroupCopies copies;
    base::finish(copies.read_image(in));
    CHECK((!in.finish() || copies.digest() != state.group_copies().digest()));
    byte ^= std::byte{1};
  }
}

TEST_CASE_FIXTURE(Table, "both commands survive the wire") {
  const Copy copy = heard(1);
  for (const Command::Body& body : std::vector<Command::Body>{
           claim({3, 4}, many(1, ClaimGroup::kCopiesMax)),
           UpdateCopies{
               kStore, {{copy.id, copy.member, 3, 4, 5, true}}, {{6, 7}}, Cause::given_up}}) {
    base::Buffer bytes;
    encode(body, 0, bytes);
    CHECK(decode_command(now_ring, bytes).value().body == body);
    CHECK_FALSE(decode_command(now_ring, base::Bytes(bytes).first(bytes.size() - 1)));
  }
}

}  // namespace
}  // namespace lockd::test::copies
