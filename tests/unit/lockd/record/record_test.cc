#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>

#include "evs/config.h"
#include "lockd/record/record.h"
#include "lockd/record/set_record.h"

namespace lockd {
namespace {

constexpr FileMark kFile{1234, 5678};

MemberSetPtr sample_set(std::uint64_t id, std::size_t members, std::size_t text = 0) {
  MemberSet set;
  set.format = base::kOldestFormat;
  set.id = id;
  set.change = "node 4 was added by root on node 1";
  for (std::size_t i = 1; i <= members; ++i) {
    Member member;
    member.id = base::NodeId{static_cast<std::uint32_t>(i)};
    member.store.fill(static_cast<std::uint8_t>(i));
    member.votes = static_cast<std::uint8_t>(i);
    member.witness = i == 2;
    member.joining = i == 3;
    member.name = "machine-" + std::to_string(i);
    member.addresses = {std::string(text, 'a') + "192.0.2.1:5500", "[2001:db8::1]:5500"};
    member.more = {std::byte{1}, std::byte{2}};
    set.members.push_back(member);
  }
  return std::make_shared<const MemberSet>(set);
}

Attempt attempt_of(std::uint64_t number, std::size_t members, const MemberSetPtr& set,
                   const MemberSetPtr& last) {
  auto basis = std::make_shared<Basis>();
  basis->set = set;
  basis->by_all = number % 2 == 0;
  basis->last_active = {number - 1, {3, base::NodeId{1}, number}};
  basis->last_set = last;
  basis->in_doubt.assign(number % (kRecordAttemptsMax + 1), basis->last_active);
  Attempt attempt{{number, {number * 10, base::NodeId{3}, number * 77}}, {}, basis};
  for (std::size_t i = 1; i <= members; ++i) {
    attempt.members.push_back(
        {base::NodeId{static_cast<std::uint32_t>(i)}, base::Incarnation{i * number}});
  }
  return attempt;
}

Record record_with_sets(std::uint64_t generation) {
  Record record = initial_record({1, 2, 3}, {4, 5, 6}, base::NodeId{2});
  record.generation = generation;
  record.set = sample_set(7, 3);
  record.attempts = {attempt_of(6, 3, sample_set(8, 4), record.set),
                     attempt_of(7, 3, record.set, nullptr)};
  record.overruled = {{{5, {9, base::NodeId{1}, 9}}, 44}};
  record.token_ceiling = 0x123456789abc;
  return record;
}

base::Buffer file_with_sets_of(const Record& record) {
  base::Buffer file(kSetRecordFileBytes);
  const base::Buffer slot = encode_set_record(record, kFile);
  const std::size_t at = slot_of(record.generation) * kSetRecordSlotBytes;
  std::copy(slot.begin(), slot.end(), file.begin() + static_cast<std::ptrdiff_t>(at));
  return file;
}

TEST_CASE("a record comes back from its slot with its sets, and names its file") {
  const Record record = record_with_sets(9);
  const auto found = decode_set_record(encode_set_record(record, kFile));
  REQUIRE(found.has_value());
  CHECK(found->file == kFile);
  CHECK(found->record == record);
  CHECK(*found->record.set == *record.set);
  REQUIRE(found->record.attempts[0].basis != nullptr);
  const Basis& basis = *found->record.attempts[0].basis;
  CHECK(*basis.set == *record.attempts[0].basis->set);
  CHECK(*basis.last_set == *record.set);
  CHECK(basis.by_all);
  CHECK(basis.in_doubt.size() == 6);
  CHECK(found->record.attempts[1].basis->last_set == nullptr);
}

TEST_CASE("the largest record fits into its slot") {
  Record record = record_with_sets(9);
  const std::size_t text = 130;
  std::vector<MemberSetPtr> sets;
  for (std::uint64_t id = 1; id <= kRecordSetsMax; ++id) {
    sets.push_back(sample_set(id, evs::kMembersMax, text));
    CHECK(bytes_of(*sets.back()) <= kMemberSetBytesMax);
    CHECK(bytes_of(*sets.back()) > kMemberSetBytesMax * 3 / 4);
    MemberSet full = *sets.back();
    full.format = kNewestFormat;
    full.settings.more.resize(kMemberSetBytesMax - bytes_of(full) - 16);
    full.settings.lock_api.tokens.assign(160, {"thirteen-long"});
    full.settings.lock_api.authorities.assign(
        2, {std::string(base::ApiAuthority::kCertificateBytesMax, 'c'),
            std::string(base::ApiAuthority::kKeyBytesMax, 'k')});
    sets.back() = std::make_shared<const MemberSet>(full);
  }
  record.set = sets[0];
  record.attempts.clear();
  for (std::uint64_t i = 0; i < kRecordAttemptsMax; ++i) {
    record.attempts.push_back(
        attempt_of(8 + 9 * i, evs::kMembersMax, sets[i % kRecordSetsMax], sets[0]));
  }
  record.overruled.assign(kRecordOverruledMax, record.overruled.front());
  CHECK(decode_set_record(encode_set_record(record, kFile))->record == record);
}

TEST_CASE("a slot with any bit turned is no record") {
  const base::Buffer slot = encode_set_record(record_with_sets(9), kFile);
  for (std::size_t bit = 0; bit < slot.size() * 8; bit += 5) {
    base::Buffer bad = slot;
    bad[bit / 8] ^= std::byte{1} << (bit % 8);
    CHECK_FALSE(decode_set_record(bad).has_value());
  }
}

TEST_CASE("a write that is cut at any byte leaves the old record or the new one") {
  const Record old_record = record_with_sets(9);
  const Record new_record = record_with_sets(10);
  base::Buffer file = file_with_sets_of(old_record);
  const base::Buffer slot = encode_set_record(new_record, kFile);
  const std::size_t at = slot_of(10) * kSetRecordSlotBytes;
  const base::Buffer older = encode_set_record(record_with_sets(8), kFile);
  std::copy(older.begin(), older.end(), file.begin() + static_cast<std::ptrdiff_t>(at));
  for (std::size_t i = 0; i < slot.size(); ++i) {
    const auto found = choose_set_record(file);
    REQUIRE(found.has_value());
    CHECK((found->record == old_record || found->record == new_record));
    file[at + i] = slot[i];
  }
  CHECK(choose_set_record(file)->record == new_record);
}

TEST_CASE("the record of the higher generation counts, in whichever slot it lies") {
  for (const std::uint64_t generation : {7U, 8U}) {
    base::Buffer file = file_with_sets_of(record_with_sets(generation));
    std::ranges::copy(encode_set_record(record_with_sets(generation + 1), kFile),
                      &file[slot_of(generation + 1) * kSetRecordSlotBytes]);
    CHECK(choose_set_record(file)->record == record_with_sets(generation + 1));
  }
}

TEST_CASE("only a valid file without any set is known to name none") {
  Record unused = initial_record({1, 2, 3}, {4, 5, 6}, base::NodeId{2});
  for (int round = 0; round < 2; ++round, ++unused.generation) {
    base::Buffer file = file_with_sets_of(unused);
    CHECK(names_no_set(file));
    std::ranges::copy(encode_set_record(record_with_sets(unused.generation + 1), kFile),
                      &file[slot_of(unused.generation + 1) * kSetRecordSlotBytes]);
    CHECK_FALSE(names_no_set(file));
  }
  CHECK_FALSE(names_no_set({}));
  CHECK_FALSE(names_no_set(base::Buffer(kSetRecordFileBytes)));
}

TEST_CASE("a file without a valid slot, or a short one, has no record") {
  CHECK_FALSE(choose_set_record({}).has_value());
  CHECK_FALSE(choose_set_record(base::Buffer(kSetRecordFileBytes)).has_value());
  CHECK_FALSE(choose_set_record(base::Buffer(17)).has_value());
}

}  // namespace
}  // namespace lockd
