#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>

#include "lockd/shell/disk/record_file.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/init.h"
#include "tests/unit/lockd/lives.h"
#include "tests/unit/lockd/shell/disk/file_system_faults.h"

namespace lockd {
namespace {

// A state folder with an initialized record.
struct Stores {
  Stores() { REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter)); }

  RecordStore open() const {
    auto store = RecordStore::open(folder.path(), kCluster, kSelf);
    REQUIRE_MESSAGE(store, store.error().text);
    return std::move(*store);
  }
  RecordFile::Error error(const ClusterId& cluster = kCluster, base::NodeId self = kSelf) const {
    const auto store = RecordStore::open(folder.path(), cluster, self);
    REQUIRE(!store);
    return store.error();
  }
  base::Result<std::string, std::string> accept_copy() const {
    return RecordStore::read(folder.path(), kCluster, kSelf)->accept_copy();
  }
  std::string file(const std::string& name) const { return folder.path() + "/" + name; }
  std::string content() const {
    std::ifstream in(file("record2"), std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }

  // As a backup does, or whoever sets up another machine.
  void copy(const std::string& from, const std::string& to) const {
    std::filesystem::copy_file(file(from), file(to),
                               std::filesystem::copy_options::overwrite_existing);
  }

  TemporaryFolder folder;
};

Record next(Record record, std::uint64_t ceiling) {
  ++record.generation;
  record.token_ceiling = ceiling;
  return record;
}

Record with_set(Record record, std::uint32_t version) {
  MemberSet set;
  set.format = base::kOldestFormat;
  set.version = version;
  set.id = version;
  Member member;
  member.id = kSelf;
  member.store = record.store;
  member.addresses.assign(2, std::string(kMemberAddressBytesMax, static_cast<char>('a' + version)));
  set.members = {member};
  ++record.generation;
  record.set = std::make_shared<const MemberSet>(set);
  record.last_active.number = version;
  return record;
}

TEST_CASE_FIXTURE(Stores, "what is written is there when the file is opened again") {
  Record record = open().record();
  for (std::uint32_t version = 0; version < 5; ++version) {
    record = version == 0 ? next(record, 100) : with_set(record, version);
    REQUIRE(open().write(record));
    CHECK(open().record() == record);
  }
}

std::optional<Record> record_of(const std::string& content) {
  return choose_set_record(base::bytes_of(content)).transform([](const SetRecord& found) {
    return found.record;
  });
}

// Two records in a row, each of two sectors, and what the file holds with each of them.
struct Step {
  Step(const Stores& state, std::uint32_t version) {
    RecordStore running = state.open();
    old_record = with_set(with_set(running.record(), version), version + 1);
    REQUIRE(running.write(with_set(running.record(), version)));
    REQUIRE(running.write(old_record));
    new_record = with_set(old_record, version + 2);
    before = state.content();
    REQUIRE(running.write(new_record));
    after = state.content();
    slot = slot_of(new_record.generation) * kSetRecordSlotBytes;
    bytes = encode_set_record(new_record, {}).size();
  }

  // Whether the old record is found in this mixture of the two contents; if not, it is the new one.
  bool leaves_old(const std::string& mixture) const {
    const auto found = record_of(mixture);
    REQUIRE(found);
    CHECK((*found == old_record || *found == new_record));
    return *found == old_record;
  }

  Record old_record;
  Record new_record;
  std::string before;
  std::string after;
  std::size_t slot = 0;  // The place and the length of the write.
  std::size_t bytes = 0;
};

TEST_CASE_FIXTURE(
    Stores,
    "a write into either slot that stops at any byte leaves the old record or the new one") {
  for (const std::uint32_t version : {1U, 4U}) {
    const Step step(*this, version);
    for (std::size_t cut = step.slot; cut <= step.slot + step.bytes; ++cut) {
      const std::string mixture = step.after.substr(0, cut) + step.before.substr(cut);
      CHECK(step.leaves_old(mixture) == (mixture != step.after));
    }
  }
}

// A disk writes sectors whole, and in any order.
TEST_CASE_FIXTURE(
    Stores, "a write of which any of the sectors arrive leaves the old record or the new one") {
  constexpr std::size_t kSector = 512;
  for (const std::uint32_t version : {1U, 4U}) {
    const Step step(*this, version);
    const std::size_t sectors = (step.bytes + kSector - 1) / kSector;
    REQUIRE(sectors > 1);
    for (unsigned arrived = 0; arrived < 1U << sectors; ++arrived) {
      std::string mixture = step.before;
      for (std::size_t sector = 0; sector < sectors; ++sector) {
        if ((arrived >> sector & 1) == 0) continue;
        const std::size_t at = step.slot + sector * kSector;
        mixture.replace(at, kSector, step.after, at, kSector);
      }
      CHECK(step.leaves_old(mixture) == (mixture != step.after));
    }
  }
}

TEST_CASE_FIXTURE(Stores, "a flipped bit in one slot leaves the record of the other") {
  const Step step(*this, 1);
  for (const std::size_t slot : {std::size_t{0}, kSetRecordSlotBytes}) {
    for (std::size_t at = slot; at < slot + step.bytes; ++at) {
      std::string bad = step.after;
      bad[at] = static_cast<char>(bad[at] ^ (1 << at % 8));
      CHECK(step.leaves_old(bad) == (slot == step.slot));
    }
  }
}

TEST_CASE_FIXTURE(Stores, "two damaged slots make an amnesiac that can still write") {
  const StoreId before = open().record().store;
  SUBCASE("zeros") {
    folder.write("record2", std::string(kSetRecordFileBytes, '\0'));
  }
  SUBCASE("noise") {
    folder.write("record2", std::string(kSetRecordFileBytes, '\x5a'));
  }
  SUBCASE("empty") {
    folder.write("record2", "");
  }
  SUBCASE("text") {
    folder.write("record2", "hello");
  }
  SUBCASE("missing") {
    std::filesystem::remove(file("record2"));
  }
  {
    RecordStore store = open();
    CHECK(store.loss() == RecordStore::Loss::damaged);
    CHECK(store.record().role == RecordRole::amnesiac);
    CHECK(store.record().store != before);
    CHECK(store.advice().contains("Check the disk"));
    CHECK(store.write(next(store.record(), 7)));
  }
  CHECK(open().record().token_ceiling == 7);
}

TEST_CASE_FIXTURE(Stores, "two daemons can not share a state folder") {
  {
    const RecordStore first = open();
    CHECK(error().trouble == RecordFile::Trouble::in_use);
    CHECK(error().text.contains("another lockd"));
  }
  CHECK(open().loss() == RecordStore::Loss::none);
}

TEST_CASE("a folder without a record says what to run") {
  TemporaryFolder folder;
  for (const std::string& path : {folder.path(), folder.path() + "/none"}) {
    const auto file = RecordFile::open(path, kCluster, kSelf);
    REQUIRE(!file);
    CHECK(file.error().trouble == RecordFile::Trouble::missing);
    CHECK(file.error().text.find("\"lockd init --join --config FILE\"") != std::string::npos);
  }
}

TEST_CASE_FIXTURE(Stores, "the record of another node or cluster is refused") {
  CHECK(error(kCluster, base::NodeId{3}).trouble == RecordFile::Trouble::foreign);
  CHECK(error(kCluster, base::NodeId{3}).text.contains("belongs to node 2"));
  CHECK(error(ClusterId{9}).trouble == RecordFile::Trouble::foreign);
  CHECK(error(ClusterId{9}).text.contains("belongs to another cluster"));
}

TEST_CASE("what is not a file is refused") {
  TemporaryFolder folder;
  REQUIRE(symlink("/dev/null", record_path(folder.path()).c_str()) == 0);
  const auto file = RecordFile::open(folder.path(), kCluster, kSelf);
  REQUIRE(!file);
  CHECK(file.error().trouble == RecordFile::Trouble::unusable);
}

TEST_CASE_FIXTURE(Stores, "a full disk is an error, not a lost promise") {
  RecordStore running = open();
  FileSystemFaults faults;
  faults.steps_left = 0;
  const auto written = running.write(next(running.record(), 1));
  REQUIRE(!written);
  CHECK(written.error().contains("No space left"));
}

TEST_CASE_FIXTURE(Stores, "a disk keeps its store id from its first start on") {
  const StoreId of_image = RecordStore::examine(folder.path(), kCluster, kSelf)->record().store;
  SUBCASE("it has never written a set") {}
  SUBCASE("it has lost its vote") {
    folder.write("record2", "damaged");
  }
  const StoreId store = open().record().store;
  CHECK(store != of_image);
  for (int start = 0; start < 3; ++start) CHECK(open().record().store == store);
}

TEST_CASE_FIXTURE(Stores, "a copy from before the first set is no disk that a set names") {
  const Record record = with_set(open().record(), 1);
  const TemporaryFolder restored;
  std::filesystem::copy(folder.path(), restored.path());
  REQUIRE(open().write(record));
  const auto store = RecordStore::open(restored.path(), kCluster, kSelf);
  CHECK(store->record().store != record.store);
  CHECK(store->record().role == RecordRole::voter);  // It can still found a cluster.
}

TEST_CASE_FIXTURE(Stores, "a copy has no vote, and another store [safety rule 41]") {
  const Record record = with_set(open().record(), 1);
  REQUIRE(open().write(record));
  copy("record2", "backup");
  SUBCASE("in another file") {
    std::filesystem::remove(file("record2"));
    copy("backup", "record2");
  }
  SUBCASE("written into the file of a later start") {
    static_cast<void>(open());
    copy("backup", "record2");
  }
  const RecordStore store = open();
  CHECK(store.loss() == RecordStore::Loss::copied);
  CHECK(store.record().role == RecordRole::amnesiac);
  CHECK(store.record().store != record.store);
  CHECK(store.record().token_ceiling == record.token_ceiling);
  CHECK(store.advice().find("lockctl members replace 2") != std::string::npos);
}

TEST_CASE_FIXTURE(Stores, "a backup restored into the same files has no vote [safety rule 41]") {
  namespace fs = std::filesystem;
  const TemporaryFolder backup;
  Record record;
  {
    RecordStore running = open();
    record = running.record();
    SUBCASE("without a member set") {}
    SUBCASE("with a member set") {
      record = with_set(record, 1);
      REQUIRE(running.write(record));
    }
    fs::copy(folder.path(), backup.path());
    REQUIRE(running.write(next(record, 1000)));
  }
  fs::copy(backup.path(), folder.path(),
           fs::copy_options::recursive | fs::copy_options::overwrite_existing);

  CHECK_FALSE(accept_copy());
  {
    const RecordStore store = open();
    CHECK(store.record().role == RecordRole::amnesiac);
    CHECK(store.record().store != record.store);
    CHECK(store.advice().find("restored from a backup") != std::string::npos);
  }
  CHECK_FALSE(accept_copy());
  CHECK(open().loss() == RecordStore::Loss::none);
  CHECK(open().record().role == RecordRole::amnesiac);
}

TEST_CASE_FIXTURE(Stores, "one generation marker is kept, and it may lag behind or be missing") {
  const auto markers = [&] {
    std::set<std::filesystem::path> found;
    for (const auto& entry : std::filesystem::directory_iterator(folder.path())) {
      if (entry.path().string().starts_with(file("record.generation."))) found.insert(entry);
    }
    return found;
  };
  const Record record = with_set(open().record(), 1);
  const auto before = markers();
  REQUIRE(before.size() == 1);
  REQUIRE(open().write(record));
  const auto after = markers();
  REQUIRE(after.size() == 1);
  SUBCASE("after a power cut") {
    std::filesystem::rename(*after.begin(), *before.begin());
  }
  SUBCASE("after it was removed") {
    std::filesystem::remove(*after.begin());
  }
  SUBCASE("beside the marker of an earlier disk") {
    folder.write("record.generation." + std::string(32, '0') + ".1000", "");
  }
  CHECK(open().record() == record);
  CHECK(markers() == after);
}

TEST_CASE_FIXTURE(Stores, "a copy counts again when a person accepts it") {
  const Record record = with_set(open().record(), 1);
  REQUIRE(open().write(record));
  copy("record2", "backup");
  std::filesystem::remove(file("record2"));
  copy("backup", "record2");
  CHECK(open().record().store != record.store);
  CHECK(open().loss() == RecordStore::Loss::none);
  {
    RecordStore running = open();
    Record heard = running.record();
    for (const std::uint32_t version : {2U, 3U, 4U}) {
      heard = with_set(heard, version);
      REQUIRE(running.write(heard));
    }
  }

  const auto accepted = accept_copy();
  REQUIRE_MESSAGE(accepted, accepted.error());
  CHECK(open().record().store == record.store);
  CHECK(open().record().set->id == 1);
  CHECK_FALSE(accept_copy());
}

}  // namespace
}  // namespace lockd

// The record on a disk that fails now and then, and loses its power: what was said to be durable is
// there afterwards. The disk is below the system's calls, which this file puts its own in front of.
namespace {

constexpr std::size_t kSector = 512;

// What has reached the disk of each file, and which sectors the system has yet to write. As Linux
// does, it forgets them when a sync fails, although a read still gives what was written.
class Platter {
 public:
  explicit Platter(std::uint64_t seed) : random_(seed) { in_use = this; }
  ~Platter() { in_use = nullptr; }
  Platter(const Platter&) = delete;
  Platter& operator=(const Platter&) = delete;

  bool fails() { return failing_ && random_() % 4 == 0; }
  void set_failing(bool failing) { failing_ = failing; }
  std::uint64_t draw(std::uint64_t below) { return random_() % below; }

  void wrote(int fd, std::size_t at, std::size_t size) {
    for (std::size_t sector = at / kSector; sector * kSector < at + size; ++sector)
      files_[key(path(fd))].dirty.insert(sector);
  }

  int sync(int fd) {
    const auto [found, fresh] = files_.try_emplace(key(path(fd)));
    const std::string now = content(fd);
    if (fresh) wrote(fd, 0, now.size());  // By other calls than pwrite().
    const bool failed = fails();
    settle(found->second, now, failed);
    if (failed) errno = EIO;
    return failed ? -1 : 0;
  }

  // Of what was not synced any sectors may be there. All files are then as on the disk.
  void lose_power(const std::string& folder) {
    for (const auto& entry : std::filesystem::directory_iterator(folder)) {
      std::fstream stream(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
      File& file = files_[key(entry.path())];
      settle(file, {std::istreambuf_iterator<char>(stream), {}}, true);
      stream.clear();
      stream.seekp(0);
      stream << file.durable;
    }
  }

  static inline Platter* in_use = nullptr;

 private:
  struct File {
    std::string durable;
    std::set<std::size_t> dirty;
  };

  // The number alone is used again when a file is removed.
  using Key = std::pair<std::uint64_t, std::int64_t>;
  static Key key(const std::string& path) {
    struct statx status {};
    REQUIRE(statx(AT_FDCWD, path.c_str(), 0, STATX_INO | STATX_BTIME, &status) == 0);
    return {status.stx_ino, status.stx_btime.tv_sec * 1'000'000'000 + status.stx_btime.tv_nsec};
  }
  static std::string path(int fd) { return "/proc/self/fd/" + std::to_string(fd); }

  // The descriptor may be for writing only.
  static std::string content(int fd) {
    if (std::filesystem::is_directory(path(fd))) return "";
    std::ifstream file(path(fd), std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }

  void settle(File& file, const std::string& now, bool some) {
    file.durable.resize(now.size());
    for (const std::size_t sector : file.dirty) {
      const std::size_t at = sector * kSector;
      if (at >= now.size() || (some && random_() % 2 == 0)) continue;
      file.durable.replace(at, kSector, now, at, kSector);
    }
    file.dirty.clear();
  }

  std::mt19937_64 random_;
  std::map<Key, File> files_;
  bool failing_ = false;
};

bool is_out_of_steps() {
  FileSystemFaults* faults = FileSystemFaults::in_use;
  if (faults == nullptr || !faults->steps_left || --*faults->steps_left >= 0) return false;
  errno = ENOSPC;
  return true;
}

}  // namespace

extern "C" {

int statx(int fd, const char* path, int flags, unsigned mask, struct statx* status) noexcept {
  const FileSystemFaults* faults = FileSystemFaults::in_use;
  if (faults != nullptr && faults->no_statx) {
    errno = EPERM;
    return -1;
  }
  const long result = syscall(SYS_statx, fd, path, flags, mask, status);
  if (faults != nullptr && faults->no_birth_times) status->stx_mask &= ~STATX_BTIME;
  return static_cast<int>(result);
}

ssize_t pread(int fd, void* bytes, size_t size, off_t at) {
  const FileSystemFaults* faults = FileSystemFaults::in_use;
  if (faults != nullptr &&
      std::filesystem::read_symlink("/proc/self/fd/" + std::to_string(fd)).filename() ==
          faults->unreadable) {
    errno = EIO;
    return -1;
  }
  return syscall(SYS_pread64, fd, bytes, size, at);
}

int rename(const char* from, const char* to) noexcept {
  return is_out_of_steps() ? -1 : renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int unlink(const char* path) noexcept {
  return is_out_of_steps() ? -1 : unlinkat(AT_FDCWD, path, 0);
}

int fdatasync(int fd) {
  if (is_out_of_steps()) return -1;
  return Platter::in_use ? Platter::in_use->sync(fd) : static_cast<int>(syscall(SYS_fdatasync, fd));
}

int fsync(int fd) {
  if (is_out_of_steps()) return -1;
  return Platter::in_use ? Platter::in_use->sync(fd) : static_cast<int>(syscall(SYS_fsync, fd));
}

// It may be full, after a part was written.
ssize_t pwrite(int fd, const void* bytes, size_t size, off_t at) {
  if (is_out_of_steps()) return -1;
  Platter* disk = Platter::in_use;
  if (disk != nullptr && disk->fails()) {
    size = disk->draw(size);
    if (size == 0) {
      errno = ENOSPC;
      return -1;
    }
  }
  const long written = syscall(SYS_pwrite64, fd, bytes, size, at);
  if (disk != nullptr && written > 0)
    disk->wrote(fd, static_cast<std::size_t>(at), static_cast<std::size_t>(written));
  return written;
}

}  // extern "C"

namespace lockd {
namespace {

Record with_itself(Record record) {
  MemberSet set;
  set.format = base::kOldestFormat;
  Member member;
  member.id = kSelf;
  member.store = record.store;
  set.members = {member};
  record.set = std::make_shared<const MemberSet>(set);
  return record;
}

TEST_CASE_FIXTURE(Stores, "a record keeps its vote when birth times come or go [safety rule 41]") {
  const Record record = with_set(open().record(), 1);
  REQUIRE(open().write(record));
  FileSystemFaults faults;
  for (bool* fault : {&faults.no_birth_times, &faults.no_statx}) {
    for (const bool present : {true, true, false}) {
      *fault = present;
      CHECK(open().record() == record);
    }
  }
}

TEST_CASE_FIXTURE(Stores, "a record that does not name its file keeps its vote") {
  const Record record = with_set(open().record(), 2);
  REQUIRE(open().write(record));
  folder.write("record2", base::text_of(encode_set_record(record, FileMark{})));
  CHECK(open().record() == record);
}

TEST_CASE_FIXTURE(Stores, "without birth times a copy is still known by its inode") {
  FileSystemFaults faults;
  SUBCASE("the file system has none") {
    faults.no_birth_times = true;
  }
  SUBCASE("statx is forbidden") {
    faults.no_statx = true;
  }
  const Record record = with_set(open().record(), 1);
  REQUIRE(open().write(record));
  copy("record2", "backup");
  std::filesystem::rename(file("backup"), file("record2"));
  CHECK(open().loss() == RecordStore::Loss::copied);
}

TEST_CASE_FIXTURE(Stores, "a read error refuses the start, and costs no vote [safety rule 41]") {
  Record record = open().record();
  std::string name;
  SUBCASE("in the lock file") {
    name = "record";
  }
  SUBCASE("in the record") {
    name = "record2";
    record = with_set(record, 1);
    REQUIRE(open().write(record));
  }
  {
    FileSystemFaults faults;
    faults.unreadable = name;
    const auto store = RecordStore::open(folder.path(), kCluster, kSelf);
    REQUIRE_FALSE(store);
    CHECK(store.error().text.find(file(name) + " cannot be read") != std::string::npos);
  }
  CHECK(open().record() == record);
}

TEST_CASE("what was durable is there after failed writes, new starts and power cuts") {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    TemporaryFolder folder;
    Platter disk(seed);
    REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter));
    // After one start on a sound disk the store id stays, whatever fails.
    std::optional<StoreId> store;
    if (seed % 2 == 0) store = RecordStore::open(folder.path(), kCluster, kSelf)->record().store;
    std::uint64_t promised = 0;
    std::uint64_t last = 0;
    bool sets = false;
    for (int life = 0; life < 12; ++life) {
      disk.set_failing(true);
      auto opened = RecordStore::open(folder.path(), kCluster, kSelf);
      if (!opened) {
        // It ends with an error, and is started again.
        if (disk.draw(2) == 0) disk.lose_power(folder.path());
        continue;
      }
      REQUIRE(opened->loss() == RecordStore::Loss::none);
      Record durable = opened->record();
      REQUIRE(durable.store == store.value_or(durable.store));
      REQUIRE(durable.token_ceiling >= promised);
      promised = durable.token_ceiling;
      for (std::uint64_t write = disk.draw(6); write > 0; --write) {
        Record next = durable;
        sets = sets || disk.draw(8) == 0;
        if (sets) next = with_itself(std::move(next));
        ++next.generation;
        next.token_ceiling = last = std::max(last, promised) + 1;
        if (!opened->write(next)) continue;
        durable = next;
        promised = next.token_ceiling;
      }
      if (disk.draw(2) == 0) disk.lose_power(folder.path());
    }
  }
}

}  // namespace
}  // namespace lockd
