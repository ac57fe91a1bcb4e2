#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdint>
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

namespace lockd {
namespace {

// A state folder with an initialized record.
struct StateFolder {
  StateFolder() { REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter)); }

  RecordFile open() const {
    auto file = RecordFile::open(folder.path(), kCluster, kSelf);
    REQUIRE_MESSAGE(file, file.error().text);
    return std::move(*file);
  }
  RecordFile::Error error(const ClusterId& cluster = kCluster, base::NodeId self = kSelf) const {
    const auto file = RecordFile::open(folder.path(), cluster, self);
    REQUIRE(!file);
    return file.error();
  }
  std::string content() const {
    std::ifstream in(record_path(folder.path()), std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  void set_content(const std::string& bytes) const { folder.write("record", bytes); }

  TemporaryFolder folder;
};

Record next(Record record, std::uint64_t ceiling) {
  ++record.generation;
  record.token_ceiling = ceiling;
  return record;
}

TEST_CASE("what is written is there when the file is opened again") {
  StateFolder state;
  Record record = *state.open().record();
  for (std::uint64_t ceiling = 100; ceiling < 105; ++ceiling) {
    record = next(record, ceiling);
    RecordFile file = state.open();
    REQUIRE(file.write(record));
    // The file says what it held at the start.
    CHECK(file.record()->token_ceiling != ceiling);
  }
  CHECK(*state.open().record() == record);
  CHECK(state.content().size() == kRecordFileBytes);
}

// The record that is found in a file with this content, which is kept in memory: thousands of files
// on a disk are slow.
std::optional<Record> record_of(const std::string& content) {
  const int fd = memfd_create("record", MFD_CLOEXEC);
  REQUIRE(fd >= 0);
  REQUIRE(write(fd, content.data(), content.size()) == static_cast<ssize_t>(content.size()));
  const auto file = RecordFile::adopt(fd, "record", kCluster, kSelf);
  REQUIRE_MESSAGE(file, file.error().text);
  return file->record();
}

// A record, the next one, and what the file holds with each of them.
struct Step {
  explicit Step(StateFolder& state, std::uint64_t ceiling)
      : old_record(*state.open().record()),
        new_record(next(old_record, ceiling)),
        before(state.content()) {
    REQUIRE(state.open().write(new_record));
    after = state.content();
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
};

TEST_CASE("a write into either slot that stops at any byte leaves the old record or the new one") {
  StateFolder state;
  for (const std::uint64_t ceiling : {1u, 2u, 3u, 4u}) {
    const Step step(state, ceiling);
    std::size_t old_ones = 0;
    for (std::size_t cut = 0; cut <= kRecordFileBytes; ++cut) {
      old_ones += step.leaves_old(step.after.substr(0, cut) + step.before.substr(cut));
    }
    CHECK(old_ones > 0);
    CHECK(old_ones <= kRecordFileBytes);
  }
}

// A disk writes sectors whole, and in any order.
TEST_CASE("a write of which any of the sectors arrive leaves the old record or the new one") {
  constexpr std::size_t kSector = 512;
  constexpr std::size_t kSectors = kRecordSlotBytes / kSector;
  StateFolder state;
  for (const std::uint64_t ceiling : {1u, 2u, 3u, 4u}) {
    const Step step(state, ceiling);
    const std::size_t slot = slot_of(step.new_record.generation) * kRecordSlotBytes;
    for (unsigned arrived = 0; arrived < 1u << kSectors; ++arrived) {
      std::string mixture = step.before;
      for (std::size_t sector = 0; sector < kSectors; ++sector) {
        if ((arrived >> sector & 1) == 0) continue;
        const std::size_t at = slot + sector * kSector;
        mixture.replace(at, kSector, step.after, at, kSector);
      }
      const bool all_arrived = mixture == step.after;
      CHECK(step.leaves_old(mixture) == !all_arrived);
    }
  }
}

TEST_CASE("a flipped bit in one slot leaves the record of the other") {
  StateFolder state;
  const Record first = next(*state.open().record(), 1);
  const Record second = next(first, 2);
  {
    RecordFile file = state.open();
    REQUIRE(file.write(first));
    REQUIRE(file.write(second));
  }
  const std::string good = state.content();
  for (std::size_t at = 0; at < good.size(); ++at) {
    std::string bad = good;
    bad[at] = static_cast<char>(bad[at] ^ (1 << at % 8));
    const auto found = record_of(bad);
    REQUIRE(found);
    const bool in_second = at / kRecordSlotBytes == slot_of(second.generation);
    CHECK(*found == (in_second ? first : second));
  }
}

TEST_CASE("two damaged slots make an amnesiac that can still write") {
  StateFolder state;
  const Record record = *state.open().record();
  SUBCASE("zeros") {
    state.set_content(std::string(kRecordFileBytes, '\0'));
  }
  SUBCASE("noise") {
    state.set_content(std::string(kRecordFileBytes, '\x5a'));
  }
  SUBCASE("empty") {
    state.set_content("");
  }
  SUBCASE("text") {
    state.set_content("hello");
  }
  RecordFile file = state.open();
  CHECK(!file.record());
  CHECK(file.amnesia_advice().find("without a vote") != std::string::npos);
  CHECK(file.write(next(record, 7)));
  { const RecordFile closed = std::move(file); }
  CHECK(state.open().record()->token_ceiling == 7);
}

TEST_CASE("an older copy of a slot counts until a newer one is there") {
  StateFolder state;
  const Record first = next(*state.open().record(), 1);
  REQUIRE(state.open().write(first));
  const std::string old = state.content();
  REQUIRE(state.open().write(next(first, 2)));
  state.set_content(old);
  CHECK(*state.open().record() == first);
}

TEST_CASE("two daemons can not share a state folder") {
  StateFolder state;
  {
    const RecordFile first = state.open();
    const RecordFile::Error error = state.error();
    CHECK(error.trouble == RecordFile::Trouble::in_use);
    CHECK(error.text.find("another lockd") != std::string::npos);
  }
  CHECK(state.open().record());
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

TEST_CASE("the record of another node or cluster is refused") {
  StateFolder state;
  CHECK(state.error(kCluster, base::NodeId{3}).trouble == RecordFile::Trouble::foreign);
  CHECK(state.error(kCluster, base::NodeId{3}).text.find("belongs to node 2") != std::string::npos);
  CHECK(state.error(ClusterId{9}).trouble == RecordFile::Trouble::foreign);
}

TEST_CASE("what is not a file is refused") {
  TemporaryFolder folder;
  REQUIRE(symlink("/dev/null", record_path(folder.path()).c_str()) == 0);
  const auto file = RecordFile::open(folder.path(), kCluster, kSelf);
  REQUIRE(!file);
  CHECK(file.error().trouble == RecordFile::Trouble::unusable);
}

TEST_CASE("a full disk is an error, not a lost promise") {
  const int fd = ::open("/dev/full", O_RDWR | O_CLOEXEC);
  REQUIRE(fd >= 0);
  auto file = RecordFile::adopt(fd, "/dev/full", kCluster, kSelf);
  REQUIRE(file);
  CHECK(!file->record());
  const auto written = file->write(initial_record(kCluster, {}, kSelf));
  REQUIRE(!written);
  CHECK(written.error().find("No space left") != std::string::npos);
}

// A state folder with an initialized record.
struct Stores {
  Stores() { REQUIRE(initialize(folder.path(), kCluster, kSelf, RecordRole::voter)); }

  RecordStore open() const {
    auto store = RecordStore::open(folder.path(), kCluster, kSelf);
    REQUIRE_MESSAGE(store, store.error().text);
    return std::move(*store);
  }
  std::string file(const std::string& name) const { return folder.path() + "/" + name; }

  // As a backup does, or whoever sets up another machine.
  void copy(const std::string& from, const std::string& to) const {
    std::filesystem::copy_file(file(from), file(to),
                               std::filesystem::copy_options::overwrite_existing);
  }

  TemporaryFolder folder;
};

Record with_set(Record record, std::uint32_t version) {
  MemberSet set;
  set.version = version;
  set.id = version;
  Member member;
  member.id = kSelf;
  member.store = record.store;
  set.members = {member};
  ++record.generation;
  record.set = std::make_shared<const MemberSet>(set);
  record.last_active.number = version;
  return record;
}

TEST_CASE_FIXTURE(Stores, "a record of the first format stays where older versions read it") {
  Record record = open().record();
  ++record.generation;
  record.token_ceiling = 5;
  REQUIRE(open().write(record));
  CHECK(open().record() == record);
  CHECK(open().loss() == RecordStore::Loss::none);
  CHECK_FALSE(std::filesystem::exists(file("record2")));
  CHECK(RecordFile::open(folder.path(), kCluster, kSelf)->record() == record);
}

TEST_CASE_FIXTURE(Stores,
                  "with the first set it moves, and an older version finds no vote to give") {
  Record record = with_set(open().record(), 1);
  REQUIRE(open().write(record));
  CHECK(open().record() == record);
  for (std::uint32_t version = 2; version < 6; ++version) {
    record = with_set(record, version);
    REQUIRE(open().write(record));
    CHECK(open().record() == record);
  }
  CHECK_FALSE(RecordFile::open(folder.path(), kCluster, kSelf)->record().has_value());
}

TEST_CASE_FIXTURE(Stores, "the way back to the first format makes the old file count again") {
  const Record record = with_set(open().record(), 1);
  REQUIRE(open().write(record));
  Record back = record;
  back.set = nullptr;
  ++back.generation;
  REQUIRE(open().write(back));
  CHECK(open().record() == back);
  CHECK(RecordFile::open(folder.path(), kCluster, kSelf)->record() == back);
}

TEST_CASE_FIXTURE(Stores, "a disk keeps its store id before the first set [safety rule 46]") {
  Record record = open().record();
  SUBCASE("it has never written a set") {}
  SUBCASE("it came back from a set that failed") {
    RecordStore running = open();
    REQUIRE(running.write(with_set(record, 1)));
    record.generation += 2;
    REQUIRE(running.write(record));
  }
  SUBCASE("it has lost its vote") {
    folder.write("record", "damaged");
    record = open().record();
  }
  for (int start = 0; start < 3; ++start) CHECK(open().record().store == record.store);
}

TEST_CASE_FIXTURE(Stores, "a copy from before the first set is no disk that a set names") {
  const Record record = with_set(open().record(), 1);
  copy("record", "backup");
  copy("record.id", "backup.id");
  REQUIRE(open().write(record));
  std::filesystem::remove(file("record2"));
  SUBCASE("the record alone") {}
  SUBCASE("with its proof") {
    copy("backup.id", "record.id");
  }
  copy("backup", "record");
  CHECK(open().record().store != record.store);
}

TEST_CASE_FIXTURE(Stores, "a proof that a crash has left behind goes with the next write") {
  const Record record = with_set(open().record(), 1);
  std::filesystem::create_hard_link(file("record.id"), file("left"));
  REQUIRE(open().write(record));
  std::filesystem::rename(file("left"), file("record.id"));
  REQUIRE(open().write(with_set(record, 2)));
  CHECK_FALSE(std::filesystem::exists(file("record.id")));
}

TEST_CASE_FIXTURE(Stores, "a node starts without a proof, and gets a new store id") {
  const StoreId before = open().record().store;
  std::filesystem::remove(file("record.id"));
  SUBCASE("it is gone") {}
  SUBCASE("it is damaged") {
    folder.write("record.id", "damaged");
  }
  SUBCASE("it cannot be written") {
    std::filesystem::create_directory(file("record.id"));
  }
  const RecordStore store = open();
  CHECK(store.record().store != before);
  CHECK(store.record().role == RecordRole::voter);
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
    SUBCASE("in the first format") {}
    SUBCASE("with a member set") {
      record = with_set(record, 1);
      REQUIRE(running.write(record));
    }
    fs::copy(folder.path(), backup.path());
    REQUIRE(running.write(next(record, 1000)));
  }
  fs::copy(backup.path(), folder.path(),
           fs::copy_options::recursive | fs::copy_options::overwrite_existing);

  CHECK_FALSE(RecordStore::accept_copy(folder.path(), kCluster, kSelf));
  {
    const RecordStore store = open();
    CHECK(store.record().role == RecordRole::amnesiac);
    CHECK(store.record().store != record.store);
    CHECK(store.advice().find("restored from a backup") != std::string::npos);
  }
  CHECK_FALSE(RecordStore::accept_copy(folder.path(), kCluster, kSelf));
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
  SUBCASE("after a power cut, or a run of an older version") {
    std::filesystem::rename(*after.begin(), *before.begin());
  }
  SUBCASE("after an update from an older version") {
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

  const auto accepted = RecordStore::accept_copy(folder.path(), kCluster, kSelf);
  REQUIRE_MESSAGE(accepted, accepted.error());
  CHECK(open().record().store == record.store);
  CHECK(open().record().set->id == 1);
  CHECK_FALSE(RecordStore::accept_copy(folder.path(), kCluster, kSelf));
}

TEST_CASE_FIXTURE(Stores, "a damaged record makes a new one without a vote") {
  const StoreId before = open().record().store;
  folder.write("record", "damaged");
  const RecordStore store = open();
  CHECK(store.loss() == RecordStore::Loss::damaged);
  CHECK(store.record().role == RecordRole::amnesiac);
  CHECK(store.record().store != before);
  CHECK(store.advice().find("Check the disk") != std::string::npos);
}

TEST_CASE_FIXTURE(Stores, "of two valid files the newer record counts, as after a power failure") {
  const Record old = open().record();
  REQUIRE(open().write(with_set(old, 1)));
  // The old file was not retired yet.
  REQUIRE(RecordFile::open(folder.path(), kCluster, kSelf)->write(old));
  CHECK(open().record().set != nullptr);
}

TEST_CASE_FIXTURE(Stores, "the record of another node or cluster is refused in either file") {
  const Record old = open().record();
  REQUIRE(open().write(with_set(old, 1)));
  const auto other = RecordStore::open(folder.path(), kCluster, base::NodeId{3});
  REQUIRE_FALSE(other);
  CHECK(other.error().trouble == RecordFile::Trouble::foreign);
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

// What the system calls below do wrong while it exists.
struct FileSystemFaults {
  FileSystemFaults() { in_use = this; }
  ~FileSystemFaults() { in_use = nullptr; }
  FileSystemFaults(const FileSystemFaults&) = delete;
  FileSystemFaults& operator=(const FileSystemFaults&) = delete;

  bool no_birth_times = false;
  bool no_statx = false;
  std::string unreadable;  // The name of a file.

  static inline FileSystemFaults* in_use = nullptr;
};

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

int fdatasync(int fd) {
  return Platter::in_use ? Platter::in_use->sync(fd) : static_cast<int>(syscall(SYS_fdatasync, fd));
}

int fsync(int fd) {
  return Platter::in_use ? Platter::in_use->sync(fd) : static_cast<int>(syscall(SYS_fsync, fd));
}

// It may be full, after a part was written.
ssize_t pwrite(int fd, const void* bytes, size_t size, off_t at) {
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

TEST_CASE_FIXTURE(Stores, "a record that 0.3.0 wrote without statx keeps its vote") {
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
  SUBCASE("in the first file") {
    name = "record";
  }
  SUBCASE("in its proof") {
    name = "record.id";
  }
  SUBCASE("in the second file") {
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
