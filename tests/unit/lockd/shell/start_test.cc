#include <doctest/doctest.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "lockd/replica/config.h"
#include "lockd/shell/block_cache.h"
#include "lockd/shell/busy_polling.h"
#include "lockd/shell/disk/record_file.h"
#include "lockd/shell/idle_memory.h"
#include "lockd/shell/init.h"
#include "lockd/shell/ring/name_resolver.h"
#include "lockd/shell/start_check.h"
#include "tests/unit/evs_net/loop.h"
#include "tests/unit/has.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

Record record_in(const std::string& state_dir) {
  const auto file = RecordFile::open(state_dir, kCluster, kSelf);
  REQUIRE_MESSAGE(file, file.error().text);
  REQUIRE(file->record());
  return *file->record();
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
  CHECK(static_cast<std::size_t>(status.st_size) == kRecordFileBytes);

  const Record record = record_in(state_dir);
  CHECK(record.node == kSelf);
  CHECK(record.role == RecordRole::voter);
  CHECK(record.attempts.empty());
  CHECK(record.last_active.number == 0);
  CHECK(std::distance(std::filesystem::directory_iterator(state_dir), {}) == 1);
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
  CHECK(made.error().find("exists already") != std::string::npos);
  std::ifstream in(record_path(folder.path()));
  CHECK(std::string(std::istreambuf_iterator<char>(in), {}) == "damaged");
}

TEST_CASE("init does not overlook the record of the later format") {
  TemporaryFolder folder;
  folder.write("record2", "old");
  const auto made = initialize(folder.path(), kCluster, kSelf, RecordRole::amnesiac);
  REQUIRE(!made);
  CHECK(made.error().find("remove") != std::string::npos);
  CHECK_FALSE(std::filesystem::exists(record_path(folder.path())));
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

// A whole node on disk.
struct Files {
  Files() {
    write("127.83.0.1:7471", "127.83.0.2:7471");
    folder.write("key", std::string(32, 'k'));
    chmod((folder.path() + "/key").c_str(), 0600);
  }

  void write(const std::string& first, const std::string& own,
             const std::string& socket = "sock") const {
    folder.write(
        "lockd.toml",
        "node_id = 2\nkey_file = \"key\"\nstate_dir = \"state\"\nsocket = \"" + socket +
            "\"\n[cluster]\nname = \"c\"\nuuid = \"cb11223f-94f3-4663-889b-9f4341b74ef7\"\n"
            "[[node]]\nid = 1\naddresses = [\"" +
            first + "\"]\n[[node]]\nid = 2\naddresses = [\"" + own +
            "\"]\n[[node]]\nid = 3\naddresses = [\"127.83.0.3:7471\"]\n");
  }

  Config config() const {
    auto config = load_config(folder.path() + "/lockd.toml");
    REQUIRE_MESSAGE(config, config.error());
    return *config;
  }

  std::string check() const {
    std::string all;
    for (const std::string& error : check_start(config()).errors) all += error + "\n";
    return all;
  }

  TemporaryFolder folder;
};

TEST_CASE("a clock that nobody keeps right is named with the remedy") {
  constexpr int kUnsynchronised = 0x40;
  CHECK(has(advice_on_clock(kUnsynchronised), "install chrony"));
  CHECK(advice_on_clock(0).empty());
}

TEST_CASE("what would make the start fail is found before it") {
  Files files;
  const Config config = files.config();
  CHECK(has(files.check(), "record " + files.folder.path() + "/state/record is missing; "));
  CHECK(has(files.check(), "run \"lockd init --join --config FILE\""));
  REQUIRE(initialize(config.state_dir, config.cluster, config.self, RecordRole::voter));
  CHECK(files.check().empty());
  CHECK(check_start(config).warnings.empty());

  SUBCASE("a running daemon is no error") {
    const auto daemon = RecordFile::open(config.state_dir, config.cluster, config.self);
    REQUIRE(daemon);
    CHECK(files.check().empty());
  }
  SUBCASE("a missing key") {
    std::filesystem::remove(config.key_file);
    CHECK(has(files.check(), config.key_file + ": is missing"));
    CHECK(has(files.check(), "lockctl keygen"));
  }
  SUBCASE("a key that the world can read") {
    chmod(config.key_file.c_str(), 0644);
    CHECK(has(files.check(), "can be used by other users"));
  }
  SUBCASE("addresses of two kinds") {
    files.write("[::1]:7471", "127.83.0.2:7471");
    CHECK(has(files.check(), "use one kind"));
  }
  SUBCASE("one address twice") {
    files.write("127.83.0.2:7471", "127.83.0.2:7471");
    CHECK(has(files.check(), "the same address"));
  }
  SUBCASE("the address of another machine") {
    files.write("127.83.0.1:7471", "192.0.2.7:7471");
    CHECK(has(files.check(), "is not one of this machine"));
  }
  SUBCASE("no folder for the socket") {
    files.write("127.83.0.1:7471", "127.83.0.2:7471", "none/sock");
    CHECK(has(files.check(), "its folder must exist"));
  }
  SUBCASE("a folder in the place of the record") {
    std::filesystem::remove(record_path(config.state_dir));
    std::filesystem::create_directory(record_path(config.state_dir));
    CHECK(has(files.check(), "cannot be opened"));
  }
  SUBCASE("a folder or a record that others can write") {
    for (const std::string& path : {config.state_dir, record_path(config.state_dir)}) {
      chmod(path.c_str(), 0777);
      CHECK(files.check().empty());
      REQUIRE(check_start(config).warnings.size() == 1);
      CHECK(has(check_start(config).warnings[0], "chmod go-w " + path));
      chmod(path.c_str(), 0700);
    }
  }
  SUBCASE("a damaged record is no error, but no vote either") {
    files.folder.write("state/record", "something else");
    CHECK(files.check().empty());
    REQUIRE(check_start(config).warnings.size() == 1);
    CHECK(has(check_start(config).warnings[0], "lockctl members replace 2"));
  }
}

// ---- Names of hosts ----

TEST_CASE_FIXTURE(Loop, "a name has its number after a moment, and a number at once") {
  const Log log(STDERR_FILENO, LogLevel::error, LogFormat::text);
  NameResolver names(loop, log);
  CHECK(names.find("192.0.2.1:5500").number == "192.0.2.1:5500");
  CHECK(names.find("[2001:db8::1]:5500").number == "[2001:db8::1]:5500");
  CHECK(names.find("localhost:5500").number.empty());
  CHECK(names.find("localhost:5500").wrong.empty());
  REQUIRE(run_until([&] { return names.changes() == 1; }));
  CHECK(names.find("localhost:5500").number == "127.0.0.1:5500");
  names.refresh();
  CHECK(names.find("localhost:5500").number == "127.0.0.1:5500");
  CHECK(names.find("no address").wrong.find("expected a number or a host name") !=
        std::string::npos);
  const auto now = NameResolver::look_up(base::Address{"localhost", 7});
  REQUIRE(now.has_value());
  CHECK(*now == "127.0.0.1:7");
}

TEST_CASE("a block from the cache is large enough, whichever size was freed before") {
  BlockCache cache;
  cache.keep_up_to(1'000'000);
  for (std::size_t bytes = 0; bytes < BlockCache::kBlockBytesMax + 40; ++bytes) {
    void* const block = cache.allocate(bytes);
    REQUIRE(malloc_usable_size(block) >= bytes);
    cache.free(block, bytes);
  }
  void* const block = cache.allocate(100);
  cache.free(block, 100);
  void* const again = cache.allocate(100);
  CHECK(again == block);
  cache.free(again, 100);
  cache.clear();
}

TEST_CASE("the cache of blocks keeps no more than it may, and nothing unless it is told to") {
  for (const std::size_t most : {0U, 10'000U}) {
    BlockCache cache;
    if (most > 0) cache.keep_up_to(most);
    std::vector<void*> blocks(100);
    for (void*& block : blocks) block = cache.allocate(1000);
    for (void* const block : blocks) cache.free(block, 1000);
    CHECK(cache.bytes() == most);
    cache.clear();
    CHECK(cache.bytes() == 0);
  }
}

TEST_CASE("memory is given back once after the start and after work, when the daemon rests") {
  IdleMemory memory;
  base::Duration now{};
  base::Duration used{};
  const auto is_due_after = [&](base::Duration work) {
    now += IdleMemory::kPeriod;
    used += work;
    return memory.is_due(now, [&] { return used; });
  };
  CHECK_FALSE(is_due_after({}));
  CHECK(is_due_after({}));
  CHECK_FALSE(is_due_after({}));
  CHECK_FALSE(is_due_after(IdleMemory::kPeriod / 2));
  CHECK(is_due_after({}));
  CHECK_FALSE(is_due_after({}));
}

// A daemon's loop in virtual time.
struct PollingLoop {
  // Waits for an input that comes after `gap`. Another program keeps the processor for
  // `yield_takes`. How long the daemon has polled.
  base::Duration turn(base::Duration gap,
                      base::Duration yield_takes = std::chrono::microseconds(1)) {
    const base::Duration begin = now;
    polling.poll([&] { return now; }, [&] { return now >= begin + gap; },
                 [&] { now += yield_takes; });
    return std::exchange(now, std::max(now, begin + gap)) - begin;
  }

  base::Duration turns(int count, base::Duration gap) {
    base::Duration polled{};
    for (int i = 0; i < count; ++i) polled += turn(gap);
    return polled;
  }

  BusyPolling polling;
  base::Duration now = std::chrono::hours(1);
};

constexpr base::Duration kShortGap = BusyPolling::kWindow / 4;

TEST_CASE("a daemon polls while inputs follow each other closely, and then for a moment") {
  PollingLoop loop;
  CHECK(loop.turns(BusyPolling::kQuickTurns, kShortGap) == base::Duration(0));
  CHECK(loop.turns(100, kShortGap) == 100 * kShortGap);
  CHECK(loop.turn(std::chrono::seconds(1)) == BusyPolling::kWindow);
  CHECK(loop.turns(100, std::chrono::milliseconds(1)) == base::Duration(0));
}

TEST_CASE("a daemon at rest does not poll for a token that passes") {
  PollingLoop loop;
  for (int rotation = 0; rotation < 100; ++rotation) {
    CHECK(loop.turn(std::chrono::milliseconds(100)) == base::Duration(0));
    CHECK(loop.turns(3, kShortGap) == base::Duration(0));
  }
}

TEST_CASE("a daemon mostly sleeps if its inputs come just too late for polling") {
  PollingLoop loop;
  const base::Duration gap = 3 * BusyPolling::kWindow / 2;
  CHECK(loop.turns(1000, gap) < 1000 * gap / 8);
}

TEST_CASE("a daemon does not poll while many clients speak at once") {
  PollingLoop loop;
  loop.turns(100, kShortGap);
  for (int i = 0; i < BusyPolling::kCrowd; ++i) loop.polling.count_client();
  CHECK(loop.turns(10, kShortGap) == base::Duration(0));
  loop.turns(BusyPolling::kPauseForCrowd / kShortGap, kShortGap);
  CHECK(loop.turn(kShortGap) == kShortGap);
}

TEST_CASE("a daemon gives way in a turn only while it polls, and not for long to a busy program") {
  PollingLoop loop;
  const auto gives_way = [&](base::Duration takes) {
    const base::Duration before = loop.now;
    loop.polling.give_way([&] { return loop.now; }, [&] { loop.now += takes; });
    return loop.now != before;
  };
  CHECK_FALSE(gives_way(kShortGap));
  loop.turns(100, kShortGap);
  CHECK(gives_way(kShortGap));
  CHECK(gives_way(2 * BusyPolling::kWaitsAtOnce));
  loop.turns(100, kShortGap);
  CHECK_FALSE(gives_way(kShortGap));
}

TEST_CASE("polling costs a daemon little of its time beside a program that never sleeps") {
  for (const int slice : {1, 3, 40}) {
    PollingLoop loop;
    const base::Duration end = loop.now + std::chrono::seconds(60);
    base::Duration waited{};
    while (loop.now < end) waited += loop.turn(kShortGap, std::chrono::milliseconds(slice));
    CHECK(waited > base::Duration(0));
    CHECK(waited < std::chrono::milliseconds(1500));
  }
}

}  // namespace
}  // namespace lockd
