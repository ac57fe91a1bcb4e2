#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cstdlib>

#include "liblock/reports/failure.h"
#include "tests/unit/tools/processes.h"
#include "tools/lockctl/common/keeper_message.h"
#include "tools/lockctl/hold/keeper_place.h"

using tools::TemporaryFolder;
using namespace tools::lockctl;

namespace {

// Folders in which everybody may write, as /tmp, and no runtime folder of a login.
struct Machine {
  Machine() {
    for (const char* name : {"first", "second"}) REQUIRE(mkdir((root / name).c_str(), 0777) == 0);
    REQUIRE(setenv("XDG_RUNTIME_DIR", (root / "none").c_str(), 1) == 0);
  }
  ~Machine() { unsetenv("XDG_RUNTIME_DIR"); }

  base::Result<std::string, Failure> own() {
    return folders.own([this](const std::string& text) { told.push_back(text); });
  }
  std::string usual(const char* shared) const {
    return root / shared + "/lockctl-" + std::to_string(geteuid());
  }

  TemporaryFolder root;
  KeeperFolders folders{{root / "first", root / "second"}};
  std::vector<std::string> told;
};

}  // namespace

TEST_CASE("the folder of the keepers is made once, for the user alone") {
  Machine machine;
  CHECK(machine.folders.all()->empty());
  CHECK(machine.own() == machine.usual("first"));
  struct stat made {};
  REQUIRE(stat(machine.usual("first").c_str(), &made) == 0);
  CHECK((made.st_mode & 0777) == 0700);
  CHECK(machine.own() == machine.usual("first"));
  CHECK(*machine.folders.all() == std::vector{machine.usual("first")});
  CHECK(machine.told.empty());
}

TEST_CASE("where no folder can be made, the next place is used") {
  Machine machine;
  REQUIRE(rmdir((machine.root / "first").c_str()) == 0);
  CHECK(machine.own() == machine.usual("second"));
  REQUIRE(rmdir(machine.usual("second").c_str()) == 0);
  REQUIRE(rmdir((machine.root / "second").c_str()) == 0);
  REQUIRE(mkdir((machine.root / "none").c_str(), 0700) == 0);
  CHECK(machine.own() == machine.root / "none/lockctl");
  REQUIRE(rmdir((machine.root / "none/lockctl").c_str()) == 0);
  REQUIRE(rmdir((machine.root / "none").c_str()) == 0);
  CHECK(machine.own().error().message.find("No such file") != std::string::npos);
}

TEST_CASE("a folder of the user that others can enter is refused") {
  Machine machine;
  REQUIRE(machine.own().has_value());
  REQUIRE(chmod(machine.usual("first").c_str(), 0755) == 0);
  CHECK(machine.own().error().exit_code == kPermission);
  CHECK(machine.folders.all().error().message.find("chmod 700") != std::string::npos);
}

TEST_CASE("another user who has the name first is in nobody's way") {
  Machine machine;
  if (geteuid() != 0) {
    MESSAGE("not tried: only root can give a folder to another user");
    return;
  }
  REQUIRE(mkdir(machine.usual("first").c_str(), 0700) == 0);
  REQUIRE(chown(machine.usual("first").c_str(), 65534, 65534) == 0);
  const auto own = machine.own();
  REQUIRE(own.has_value());
  CHECK(own->starts_with(machine.usual("first") + "."));
  REQUIRE(machine.told.size() == 1);
  CHECK(machine.told.front().find("belongs to") != std::string::npos);
  // It stays the one, also when the other user has gone.
  CHECK(machine.own() == *own);
  CHECK(*machine.folders.all() == std::vector{*own});
  REQUIRE(rmdir(machine.usual("first").c_str()) == 0);
  CHECK(machine.own() == *own);
  CHECK(machine.told.size() == 1);
}

using namespace tools::lockctl;
using namespace std::chrono_literals;

TEST_CASE("what is said to a keeper is read as it was written") {
  KeeperRequest request;
  request.verb = KeeperVerb::convert;
  request.whose = "somebody's";
  request.mode = base::LockMode::pw;
  request.wait = 3s;
  request.read_value = true;
  request.value = base::ValueBlock{std::byte{7}};
  const auto read = decode_request(encode(request));
  REQUIRE(read.has_value());
  CHECK(read->verb == KeeperVerb::convert);
  CHECK(read->whose == "somebody's");
  CHECK(read->mode == base::LockMode::pw);
  CHECK(read->wait == 3s);
  CHECK(read->read_value);
  CHECK(read->value == request.value);
  request.wait.reset();
  CHECK(!decode_request(encode(request))->wait.has_value());
}

TEST_CASE("what a keeper answers is read as it was written") {
  KeeperAnswer answer;
  answer.exit_code = 75;
  answer.message = "busy";
  answer.token = ~0ULL;
  answer.mode = base::LockMode::ex;
  answer.valid = 5ms;
  answer.value_invalid = true;
  const auto read = decode_answer(encode(answer));
  REQUIRE(read.has_value());
  CHECK(read->exit_code == 75);
  CHECK(read->message == "busy");
  CHECK(read->token == ~0ULL);
  CHECK(read->valid == 5ms);
  CHECK(!read->value.has_value());
  CHECK(read->value_invalid);
}

TEST_CASE("a message that is cut, too long or of another version is none") {
  const base::Buffer request = encode(KeeperRequest{});
  const base::Buffer answer = encode(KeeperAnswer{});
  for (std::size_t size = 0; size < request.size(); ++size) {
    CHECK(!decode_request(base::Bytes(request).first(size)).has_value());
  }
  for (std::size_t size = 0; size < answer.size(); ++size) {
    CHECK(!decode_answer(base::Bytes(answer).first(size)).has_value());
  }
  base::Buffer longer = request;
  longer.push_back(std::byte{0});
  CHECK(!decode_request(longer).has_value());
  base::Buffer newer = request;
  newer[0] = std::byte{2};
  CHECK(!decode_request(newer).has_value());
}

using tools::TemporaryFolder;
using namespace tools::lockctl;

namespace {

const KeeperId kId{"shell 7.1", "/run/lockd.sock", "default", "jobs"};

struct Place {
  base::Result<KeeperPlace, Failure> take(const PlaceRecord& record = {}) {
    return KeeperPlace::take(folder / "", kId, record);
  }
  PlaceRecord record() const { return KeeperPlace::record(path); }

  TemporaryFolder folder;
  std::string path = KeeperPlace::socket_path(folder / "", kId);
};

}  // namespace

TEST_CASE("a place is one keeper's until that leaves") {
  Place place;
  auto first = place.take();
  REQUIRE(first.has_value());
  CHECK(place.take().error().exit_code == kUsage);
  CHECK(KeeperPlace::connect(place.path) == -1);
  const auto listening = first->listen();
  REQUIRE(listening.has_value());
  const int connection = KeeperPlace::connect(place.path);
  CHECK(connection >= 0);
  close(connection);
  close(*listening);
  first->leave();
  CHECK(place.record().whose.empty());
  CHECK(place.take().has_value());
}

TEST_CASE("who was refused a lock does not speak for it, unless it is also his") {
  Place place;
  PlaceRecord record;
  record.takers = {"10.5"};
  auto taken = place.take(record);
  REQUIRE(taken.has_value());
  CHECK(place.record().whose == kId.text());
  CHECK_FALSE(place.record().refuses({"10.5", "11.6"}));
  KeeperPlace::refuse(place.path, {"10.5", "11.6"});
  CHECK(place.record().refuses({"11.6"}));
  CHECK_FALSE(place.record().refuses({"10.5"}));
  CHECK_FALSE(place.record().refuses({"12.7"}));
  // A new keeper begins anew, also after one that was killed.
  taken = std::unexpected(Failure{});
  CHECK(place.take().has_value());
  CHECK_FALSE(place.record().refuses({"11.6"}));
}

TEST_CASE("when too many were refused to note them all, everybody else counts as refused") {
  Place place;
  PlaceRecord record;
  record.takers = {"taker"};
  const auto taken = place.take(record);
  for (int i = 0; i < 100; ++i) {
    std::set<std::string> many;
    for (int k = 0; k < 100; ++k) many.insert(std::to_string(1000 * i + k) + ".123456789");
    KeeperPlace::refuse(place.path, many);
  }
  CHECK(place.record().is_full);
  CHECK(place.record().refuses({"never seen"}));
  CHECK_FALSE(place.record().refuses({"taker"}));
}

TEST_CASE("detached locks are found without their session") {
  Place place;
  PlaceRecord record;
  SUBCASE("one that is not detached") {
    const auto taken = place.take(record);
    CHECK(KeeperPlace::detached(place.folder / "", kId.lock_text()).empty());
  }
  SUBCASE("one that is") {
    record.detached = true;
    const auto taken = place.take(record);
    CHECK(KeeperPlace::detached(place.folder / "", kId.lock_text()).size() == 1);
    KeeperId other = kId;
    other.name = "obs";
    CHECK(KeeperPlace::detached(place.folder / "", other.lock_text()).empty());
  }
}
