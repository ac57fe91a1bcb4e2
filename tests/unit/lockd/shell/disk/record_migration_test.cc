#include "lockd/shell/disk/record_migration.h"

#include <doctest/doctest.h>
#include <fcntl.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "liblock/api/descriptor.h"
#include "lockd/migrate/migration.h"
#include "lockd/shell/disk/marked_file.h"
#include "lockd/shell/init.h"
#include "tests/unit/has.h"
#include "tests/unit/lockd/migrate/old_records.h"
#include "tests/unit/lockd/shell/disk/file_system_faults.h"

namespace lockd {
namespace {

namespace old = old_records;

// A state directory as an earlier release has left it.
struct OldState {
  OldState() { folder.write("record", "the record of this node is in record2\n"); }

  std::string path(const std::string& name) const { return folder.path() + "/" + name; }

  void write_first(const Record& record) const {
    folder.write("record", old::format1_file(record));
    folder.write("record.id", "a proof");
  }

  void write_second(const Record& record) const {
    folder.write("record2", "");
    const liblock::Descriptor file(::open(path("record2").c_str(), O_RDONLY | O_CLOEXEC));
    folder.write("record2", std::string(slot_of(record.generation) * kSetRecordSlotBytes, '\0') +
                                base::text_of(encode_set_record(record, mark_of(file.get()))));
  }

  void write_inherited(const Record& record) const {
    folder.write("record.inherited", base::text_of(encode_set_record(record, {})));
  }

  // The marker of the store of old::active().
  void mark_generation(std::uint64_t generation) const {
    folder.write("record.generation.02" + std::string(30, '0') + "." + std::to_string(generation),
                 "");
  }

  void replace_by_copy() const {
    std::filesystem::copy_file(path("record2"), path("backup"));
    std::filesystem::rename(path("backup"), path("record2"));
  }

  std::map<std::string, std::string> files() const {
    std::map<std::string, std::string> all;
    for (const auto& entry : std::filesystem::directory_iterator(folder.path())) {
      std::ifstream in(entry.path(), std::ios::binary);
      all[entry.path().filename()] = {std::istreambuf_iterator<char>(in), {}};
    }
    return all;
  }

  auto open() const { return RecordStore::open(folder.path(), kCluster, kSelf); }
  auto migrate(bool moved = false) const {
    return migrate_state(folder.path(), kCluster, kSelf, moved);
  }

  // The record with which a daemon starts, and which must be valid.
  Record started() const {
    const auto store = open();
    REQUIRE_MESSAGE(store, store.error().text);
    REQUIRE(store->loss() == RecordStore::Loss::none);
    return store->record();
  }

  void check_migration_refuses(const std::string& remedy, bool moved = false) const {
    const auto before = files();
    const auto done = migrate(moved);
    REQUIRE_FALSE(done);
    CHECK_MESSAGE(has(done.error().text, remedy), done.error().text);
    CHECK(files() == before);
  }

  TemporaryFolder folder;
};

TEST_CASE_FIXTURE(OldState,
                  "a daemon refuses an old record and changes nothing [safety rule 142]") {
  SUBCASE("of format 1") {
    write_first(old::active(1));
  }
  SUBCASE("of format 12") {
    write_second(old::active(12));
  }
  SUBCASE("that is a copy") {
    write_second(old::active(12));
    replace_by_copy();
  }
  SUBCASE("of format 1, beside a newer one") {
    write_first(old::active(1));
    Record newer = old::active(13);
    ++newer.generation;
    write_second(newer);
  }
  SUBCASE("from which a recovered cluster is to inherit") {
    write_first(old::unused());
    write_inherited(old::active(12));
  }
  const auto before = files();
  const auto store = open();
  REQUIRE_FALSE(store);
  CHECK(store.error().trouble == RecordFile::Trouble::obsolete);
  CHECK(has(store.error().text, "lockd init --migrate"));
  CHECK_FALSE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter));
  CHECK(files() == before);
}

TEST_CASE_FIXTURE(OldState, "an old inheritance does not stop a cluster that has been founded") {
  write_second(old::active(13));
  write_inherited(old::active(12));
  CHECK(started() == old::active(13));
}

TEST_CASE_FIXTURE(OldState, "an unused record of 0.11.0 needs no migration, and leaves its file") {
  Record before = old::unused();
  SUBCASE("of a founder") {}
  SUBCASE("of a node that joins") {
    before.role = RecordRole::amnesiac;
  }
  write_first(before);
  const Record after = started();
  CHECK(after.role == before.role);
  CHECK(after.token_ceiling == before.token_ceiling);
  CHECK(after.lease_max == before.lease_max);
  CHECK(started() == after);
  CHECK_FALSE(RecordFile::open(folder.path(), kCluster, kSelf)->record());
}

TEST_CASE_FIXTURE(OldState, "a migration with nothing to do succeeds and changes nothing") {
  SUBCASE("in format 13") {
    write_second(old::active(13));
  }
  SUBCASE("with an unused record") {
    write_first(old::unused());
  }
  SUBCASE("with a damaged record") {}
  SUBCASE("without a record") {
    std::filesystem::remove(path("record"));
  }
  const auto before = files();
  CHECK(migrate());
  CHECK(migrate(true));
  CHECK(files() == before);
}

TEST_CASE_FIXTURE(OldState, "a migration refuses a record that is in use or of another node") {
  write_second(old::active(12));
  CHECK(migrate_state(folder.path(), kCluster, base::NodeId{3}).error().trouble ==
        RecordFile::Trouble::foreign);
  const auto daemon = RecordFile::open(folder.path(), kCluster, kSelf);
  check_migration_refuses("in use by another lockd");
}

TEST_CASE_FIXTURE(OldState, "a migration accepts a copy only if it was moved [safety rule 142]") {
  write_second(old::active(12));
  replace_by_copy();
  check_migration_refuses("lockd init --migrate --moved");
  SUBCASE("in one command") {}
  SUBCASE("in two commands") {
    REQUIRE(RecordStore::read(folder.path(), kCluster, kSelf)->accept_copy());
  }
  SUBCASE("after an old daemon has put it aside") {
    std::filesystem::rename(path("record2"), path("record2.copy"));
    Record begun = initial_record(kCluster, store(50), kSelf);
    begun.role = RecordRole::amnesiac;
    begun.generation = 9;
    write_first(begun);
  }
  REQUIRE(migrate(true));
  REQUIRE(migrate(true));
  CHECK(started().store == old::active(12).store);
  CHECK(started().role == RecordRole::voter);
}

TEST_CASE_FIXTURE(OldState, "a migration refuses an outdated record [safety rule 142]") {
  SUBCASE("of format 1") {
    write_first(old::active(1));
    mark_generation(9);
  }
  SUBCASE("of format 12") {
    write_second(old::active(12));
    mark_generation(9);
  }
  SUBCASE("that was restored over the migrated one") {
    write_second(old::active(12));
    REQUIRE(migrate());
    write_second(old::active(12));
  }
  check_migration_refuses("is older than one");
  check_migration_refuses("is older than one", true);
}

TEST_CASE("a migration that stops at any step can be repeated [safety rule 142]") {
  for (const base::Format format : std::vector<base::Format>{1, 5, 12}) {
    CAPTURE(format);
    const Record before = old::active(format);
    for (int steps = 0;; ++steps) {
      CAPTURE(steps);
      const OldState state;
      format == 1 ? state.write_first(before) : state.write_second(before);
      state.write_inherited(old::active(11));
      state.folder.write("record.new-uuid", "");
      state.mark_generation(before.generation);
      const bool is_moved = format == 5;
      if (is_moved) state.replace_by_copy();

      FileSystemFaults faults;
      faults.steps_left = steps;
      const bool succeeded = state.migrate(is_moved).has_value();
      const bool was_stopped = *std::exchange(faults.steps_left, std::nullopt) < 0;
      const auto early =
          RecordStore::examine(state.folder.path(), kCluster, kSelf, RecordFile::Lock::none);
      CHECK((early ? !needs_migration(early->record()) && !early->has_new_uuid() : !succeeded));

      REQUIRE(state.migrate(is_moved));
      CHECK_FALSE(state.open()->has_new_uuid());
      const Record after = state.started();
      Record expected = migrated(before, after.store);
      expected.generation = after.generation;
      CHECK(after == expected);
      CHECK((after.store == before.store) == (format != 1));
      CHECK((*read_inherited_file(state.folder.path()))->set->format == base::kOldestFormat);
      if (was_stopped) continue;
      CHECK(steps > 8);
      break;
    }
  }
}

TEST_CASE_FIXTURE(OldState, "tokens of a daemon that ran after an interrupted migration count") {
  Record first = old::active(1);
  Record interrupted = migrated(first, store(50));
  SUBCASE("its record is the newer one") {
    first.generation += 5;
  }
  SUBCASE("the migrated record is the newer one") {
    interrupted.generation += 5;
  }
  first.token_ceiling += 500;
  write_first(first);
  write_second(interrupted);
  REQUIRE(migrate());
  CHECK(is_unused(started()));
  CHECK(started().token_ceiling == first.token_ceiling);
}

TEST_CASE("an init that stops at any step leaves a voter, or can be repeated") {
  for (int steps = 0;; ++steps) {
    CAPTURE(steps);
    const TemporaryFolder folder;
    FileSystemFaults faults;
    faults.steps_left = steps;
    const bool succeeded =
        initialize(folder.path(), kCluster, kSelf, RecordRole::voter).has_value();
    faults.steps_left.reset();
    if (!has_record(folder.path()))
      REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter));
    const auto store = RecordStore::open(folder.path(), kCluster, kSelf);
    REQUIRE(store);
    CHECK(store->record().role == RecordRole::voter);
    if (succeeded) break;
  }
}

}  // namespace
}  // namespace lockd
