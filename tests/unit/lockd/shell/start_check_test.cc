#include <doctest/doctest.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>
#include <filesystem>
#include <string>

#include "lockd/admin/operations.h"
#include "lockd/shell/disk/record_file.h"
#include "lockd/shell/init.h"
#include "lockd/shell/start_check.h"
#include "tests/unit/has.h"
#include "tests/unit/lockd/lives.h"
#include "tests/unit/lockd/migrate/old_records.h"

namespace lockd {
namespace {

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

TEST_CASE("the largest inspection fits into a reply, and a truncated one is refused") {
  const std::string much(1000, 'x');
  Inspection inspection;
  inspection.obstacles.assign(9, {StartObstacle::Kind::disk, much, std::string(255, 'p')});
  inspection.pending_keys = much;
  inspection.settings.assign(8, {"[timing] token_timeout_ms", much});
  inspection.accounts.assign(base::kAccessRulesMax, {false, 1, much});
  inspection.counters.assign(128, {"datagram_bytes_lost_from_node_4294967295_by_link_1", 1});
  inspection.links.assign(32, {base::NodeId{1}, {}, 0, 0, base::Duration(1)});
  const std::string bytes = encode(inspection);
  CHECK(bytes.size() <= kInspectionBytesMax);
  CHECK(decode_inspection(bytes + "later fields"));
  CHECK_FALSE(decode_inspection(bytes.substr(0, bytes.size() - 1)));
  CHECK_FALSE(decode_inspection_request(""));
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
    CHECK(has(files.check(), "is accessible to other users"));
  }
  SUBCASE("addresses of two kinds") {
    files.write("[::1]:7471", "127.83.0.2:7471");
    CHECK(has(files.check(), "use one address family"));
  }
  SUBCASE("one address twice") {
    files.write("127.83.0.2:7471", "127.83.0.2:7471");
    CHECK(has(files.check(), "the same address"));
  }
  SUBCASE("the address of another machine") {
    files.write("127.83.0.1:7471", "192.0.2.7:7471");
    CHECK(has(files.check(), "does not belong to this machine"));
  }
  SUBCASE("no folder for the socket") {
    files.write("127.83.0.1:7471", "127.83.0.2:7471", "none/sock");
    CHECK(has(files.check(), "its directory must exist"));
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
  SUBCASE("a record that needs a migration") {
    Record record = old_records::active(1);
    record.cluster = config.cluster;
    files.folder.write("state/record", old_records::format1_file(record));
    CHECK(has(files.check(), "lockd init --migrate"));
    const auto old_daemon = RecordFile::open(config.state_dir, config.cluster, config.self);
    CHECK(has(files.check(), "lockd init --migrate"));
  }
  SUBCASE("a damaged record is no error, but no vote either") {
    files.folder.write("state/record2", "something else");
    CHECK(files.check().empty());
    REQUIRE(check_start(config).warnings.size() == 1);
    CHECK(has(check_start(config).warnings[0], "lockctl members replace 2"));
  }
}

}  // namespace
}  // namespace lockd
