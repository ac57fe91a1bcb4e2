#include <doctest/doctest.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>

#include "base/token_clock.h"
#include "lockd/replica/config.h"
#include "lockd/shell/disk/record_file.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/init.h"
#include "tests/unit/has.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

Record record_in(const std::string& state_dir) {
  const auto store = RecordStore::examine(state_dir, kCluster, kSelf);
  REQUIRE_MESSAGE(store, store.error().text);
  REQUIRE(store->loss() == RecordStore::Loss::none);
  return store->record();
}

TEST_CASE("init makes a folder for its user alone, and a voter that has promised nothing") {
  TemporaryFolder folder;
  const std::string state_dir = folder.path() + "/a/state";
  const auto made = initialize(state_dir, kCluster, kSelf, RecordRole::voter);
  REQUIRE_MESSAGE(made, made.error());
  CHECK(made->find(state_dir + "/record") != std::string::npos);
  struct stat status {};
  REQUIRE(stat(state_dir.c_str(), &status) == 0);
  CHECK((status.st_mode & 0777) == 0700);
  REQUIRE(stat(record_path(state_dir).c_str(), &status) == 0);
  CHECK((status.st_mode & 0777) == 0600);
  REQUIRE(stat((state_dir + "/record2").c_str(), &status) == 0);
  CHECK((status.st_mode & 0777) == 0600);

  const Record record = record_in(state_dir);
  CHECK(record.node == kSelf);
  CHECK(record.role == RecordRole::voter);
  CHECK(record.attempts.empty());
  CHECK(record.last_active.number == 0);
  CHECK(std::distance(std::filesystem::directory_iterator(state_dir), {}) == 2);
}

TEST_CASE("a record that replaces a lost one does not inherit its new uuid [safety rule 91]") {
  const TemporaryFolder folder;
  const auto has_new_uuid = [&] {
    return RecordStore::examine(folder.path(), kCluster, kSelf)->has_new_uuid();
  };
  REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter, {.new_uuid = true}));
  CHECK(has_new_uuid());
  std::filesystem::remove(record_path(folder.path()));
  REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter));
  CHECK_FALSE(has_new_uuid());
}

TEST_CASE("each store has an id of its own") {
  TemporaryFolder folder;
  REQUIRE(initialize(folder.path() + "/1", kCluster, kSelf, RecordRole::voter));
  REQUIRE(initialize(folder.path() + "/2", kCluster, kSelf, RecordRole::voter));
  const StoreId first = record_in(folder.path() + "/1").store;
  CHECK(first != record_in(folder.path() + "/2").store);
  CHECK(std::any_of(first.begin(), first.end(), [](std::uint8_t b) { return b != 0; }));
}

TEST_CASE("a member that lost its record is made an amnesiac") {
  TemporaryFolder folder;
  REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::amnesiac));
  CHECK(record_in(folder.path()).role == RecordRole::amnesiac);
}

TEST_CASE("init never touches a record, not even a damaged one") {
  TemporaryFolder folder;
  folder.write("record", "damaged");
  const auto made = initialize(folder.path(), kCluster, kSelf, RecordRole::voter);
  REQUIRE(!made);
  CHECK(made.error().find("already exists") != std::string::npos);
  std::ifstream in(record_path(folder.path()));
  CHECK(std::string(std::istreambuf_iterator<char>(in), {}) == "damaged");
}

TEST_CASE("init does not overlook a record whose lock file is missing") {
  TemporaryFolder folder;
  folder.write("record2", "old");
  const auto made = initialize(folder.path(), kCluster, kSelf, RecordRole::amnesiac);
  REQUIRE(!made);
  CHECK(made.error().find("remove") != std::string::npos);
  CHECK_FALSE(std::filesystem::exists(record_path(folder.path())));
}

std::uint64_t first_ceiling(std::int64_t second) {
  return base::TokenClock().ceiling(std::chrono::seconds(second));
}

TEST_CASE(
    "a cluster that is founded anew begins above the tokens of the last one [safety rule 39]") {
  constexpr std::int64_t kEndOf2026 = 1'798'000'000;
  constexpr std::uint64_t kEpochsOfAnHour = 4000;
  const std::uint64_t before = first_ceiling(kEndOf2026);
  const std::uint64_t after = first_ceiling(kEndOf2026 + 3600);
  CHECK(after > before + kEpochsOfAnHour * kTokenRangeOfSets);
  CHECK(first_ceiling(0) == 0);  // A clock that was never set.
  CHECK(first_ceiling(kEndOf2026 + 200LL * 365 * 24 * 3600) < std::uint64_t{1} << 53);

  TemporaryFolder folder;
  REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter, {after, {}}));
  CHECK(record_in(folder.path()).token_ceiling == after);
}

TEST_CASE("init says why a folder can not be made") {
  TemporaryFolder folder;
  folder.write("file", "");
  const auto made = initialize(folder.path() + "/file/state", kCluster, kSelf, RecordRole::voter);
  REQUIRE(!made);
  CHECK(made.error().find("cannot be created") != std::string::npos);
}

TEST_CASE(
    "tokens of a cluster begin above those that one founded a second before gives in a while") {
  constexpr std::int64_t k2026 = 1'767'225'600;
  CHECK(first_ceiling(k2026 - 1) == 0);
  CHECK(first_ceiling(k2026 + 7201) > first_ceiling(k2026 + 7200) + 1'000'000);
  constexpr std::int64_t kTwoCenturies = 200LL * 366 * 24 * 3600;
  CHECK(first_ceiling(k2026 + kTwoCenturies) < std::uint64_t{1} << 53);
}

}  // namespace
}  // namespace lockd
