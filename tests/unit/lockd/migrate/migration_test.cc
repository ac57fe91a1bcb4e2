#include "lockd/migrate/migration.h"

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "lockd/migrate/format1_record.h"
#include "lockd/record/legacy.h"
#include "lockd/record/set_record.h"
#include "tests/unit/lockd/migrate/old_records.h"

namespace lockd {
namespace {

namespace old = old_records;

const StoreId kNewStore = store(99);

// The migrated record as a daemon reads it.
Record after_migration(const Record& record) {
  const auto read = decode_set_record(encode_set_record(migrated(record, kNewStore), {}));
  REQUIRE(read);
  CHECK_FALSE(needs_migration(read->record));
  return read->record;
}

void check_raised(const MemberSetPtr& before, const MemberSetPtr& after) {
  REQUIRE((before == nullptr) == (after == nullptr));
  if (before == nullptr) return;
  MemberSet expected = *before;
  expected.format = std::max(before->format, base::kOldestFormat);
  CHECK(*after == expected);
}

TEST_CASE("the newer valid slot of a file of format 1 counts") {
  Record first = old::active(1);
  first.attempts = {old::attempt(6, nullptr, first)};
  for (int round = 0; round < 2; ++round, ++first.generation) {
    Record second = first;
    ++second.generation;
    const std::string file = old::format1_file(second, old::format1_file(first));
    CHECK(choose_format1_record(base::bytes_of(file)) == second);
    for (std::size_t at = 0; at < file.size(); at += 7) {
      std::string damaged = file;
      damaged[at] = static_cast<char>(damaged[at] ^ (1 << at % 8));
      const bool hits_second = at / kFormat1SlotBytes == slot_of(second.generation);
      CHECK(choose_format1_record(base::bytes_of(damaged)) == (hits_second ? first : second));
    }
  }
}

TEST_CASE("a file of format 1 that is empty, short or full of zeros has no record") {
  CHECK_FALSE(choose_format1_record({}));
  CHECK_FALSE(choose_format1_record(base::Buffer(kFormat1FileBytes)));
  const std::string file = old::format1_file(old::active(1));
  CHECK(choose_format1_record(base::bytes_of(file).first(kFormat1SlotBytes + 5)));
  CHECK_FALSE(choose_format1_record(base::bytes_of(file).first(kFormat1SlotBytes - 1)));
}

TEST_CASE("a record needs a migration if any of its epochs is too old [safety rule 142]") {
  for (base::Format format = 1; format <= base::kNewestFormat; ++format) {
    CAPTURE(format);
    CHECK(needs_migration(old::active(format)) == (format < base::kOldestFormat));
    Record founder = old::unused();
    founder.attempts = {old::attempt(1, format == 1 ? nullptr : old::set(format), founder)};
    CHECK(needs_migration(founder) == (format < base::kOldestFormat));
  }
  Record rising = old::active(12);
  rising.attempts = {old::attempt(6, old::set(13, 11), rising)};
  CHECK(needs_migration(rising));
}

TEST_CASE("a record that needs no migration is not changed") {
  // The attempt was made while the rise to format 13 was in doubt.
  Record risen = old::active(13);
  risen.attempts = {old::attempt(6, risen.set, old::active(12))};
  for (const Record& record : {old::unused(), old::active(13), old::active(14), risen})
    CHECK(encode_set_record(migrated(record, kNewStore), {}) == encode_set_record(record, {}));
}

TEST_CASE("a migration keeps the sets, the disk and all promises [safety rule 142]") {
  for (base::Format format = 2; format < base::kOldestFormat; ++format) {
    CAPTURE(format);
    Record before = old::active(format);
    before.attempts = {old::attempt(6, old::set(format, 11), before),
                       old::attempt(8, old::set(format + 1, 12), before)};
    before.overruled = {{old::epoch(7), 13}};
    const Record after = after_migration(before);
    CHECK(after.token_ceiling >= before.token_ceiling);

    Record expected = before;
    ++expected.generation;
    expected.token_ceiling = after.token_ceiling;
    REQUIRE(after == expected);
    check_raised(before.set, after.set);
    for (std::size_t i = 0; i < before.attempts.size(); ++i) {
      check_raised(before.attempts[i].basis->set, after.attempts[i].basis->set);
      check_raised(before.attempts[i].basis->last_set, after.attempts[i].basis->last_set);
      CHECK(after.attempts[i].basis->last_active == before.last_active);
    }
  }
}

TEST_CASE("a set of format 12 keeps its hold, its marks and its drift even if it is full") {
  MemberSet full = *old::set(12);
  full.settings.holds_format = true;
  for (std::size_t i = 0; i < base::kRetainingLockspacesMax; ++i)
    full.settings.retaining.push_back({.name = std::to_string(100 + i), .dead_writers = true});
  for (std::uint32_t node = 4; bytes_of(full) + 600 < kMemberSetBytesMax; ++node) {
    Member& member = full.members.emplace_back();
    member.id = base::NodeId{node};
    member.addresses.assign(2, std::string(200, 'a'));
  }
  for (Member& member : full.members) {
    while (bytes_of(full) < kMemberSetBytesMax && member.name.size() < kMemberNameBytesMax)
      member.name += 'n';
  }
  REQUIRE(bytes_of(full) == kMemberSetBytesMax);
  Record before = old::active(12);
  before.set = std::make_shared<const MemberSet>(full);
  before.drift_max_ppm = 1234;
  const Record after = after_migration(before);
  check_raised(before.set, after.set);
  CHECK(after.drift_max_ppm == 1234);
  CHECK(after.token_ceiling == before.token_ceiling);
}

TEST_CASE("a disk of format 1 founds again as a new disk [safety rule 142]") {
  Record before = old::active(1);
  SUBCASE("after an active epoch") {}
  SUBCASE("without a vote") {
    before.role = RecordRole::amnesiac;
  }
  SUBCASE("during its first founding") {
    before = old::unused();
    before.attempts = {old::attempt(1, nullptr, before)};
  }
  SUBCASE("during the step to member sets") {
    before.set = old::set(1);
    before.attempts = {old::attempt(6, nullptr, before), old::attempt(7, old::set(13, 11), before)};
  }
  CHECK(founds_again(before));
  const Record after = after_migration(before);
  CHECK(is_unused(after));
  CHECK(after.store == kNewStore);
  CHECK(after.role == before.role);
  CHECK(after.generation > before.generation);
  CHECK(after.token_ceiling == before.token_ceiling);
  CHECK(after.lease_max == before.lease_max);
}

TEST_CASE("a disk that knows an active set keeps its vote, whatever is left of format 1") {
  Record listed = old::active(1);
  listed.set = old::set(1, 9);
  Record before = old::active(5);
  before.attempts = {old::attempt(6, nullptr, listed), old::attempt(7, before.set, listed)};
  const Record after = after_migration(before);
  CHECK(after.store == before.store);
  REQUIRE(after.attempts.size() == 1);
  check_raised(listed.set, after.attempts.front().basis->last_set);
}

TEST_CASE(
    "a recovery after a migration allows for tokens that ignored the clock [safety rule 142]") {
  const Record before = old::active(11);
  for (const std::uint64_t ahead : {std::uint64_t{1}, kLostTokensMax, 2 * kLostTokensMax}) {
    const Legacy assumed{.token_ceiling = before.token_ceiling + ahead};
    CHECK(recovered_legacy(after_migration(before), assumed).token_ceiling >=
          before.token_ceiling + kLostTokensMax);
  }
}

}  // namespace
}  // namespace lockd
