#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <string>

#include "tests/unit/tools/processes.h"
#include "tools/lockctl/ask/narrow_paths.h"
#include "tools/lockctl/ask/watch_json.h"
#include "tools/lockctl/common/duration.h"
#include "tools/lockctl/common/failure.h"
#include "tools/lockctl/common/name.h"
#include "tools/lockctl/setup/keys.h"

using namespace std::chrono_literals;
using tools::lockctl::format_duration;
using tools::lockctl::parse_duration;

TEST_CASE("a duration is a number with a unit, several of them, or bare seconds") {
  CHECK(parse_duration("500ms").value() == 500ms);
  CHECK(parse_duration("5s").value() == 5s);
  CHECK(parse_duration("5").value() == 5s);
  CHECK(parse_duration("0").value() == 0s);
  CHECK(parse_duration("0.25").value() == 250ms);
  CHECK(parse_duration(".5h").value() == 30min);
  CHECK(parse_duration("1m30s").value() == 90s);
  CHECK(parse_duration("2d1h").value() == 49h);
  CHECK(parse_duration("10us").value() == 10us);
  CHECK(parse_duration("7ns").value() == 7ns);
  CHECK(parse_duration("0.123456789123s").value() == 123456789ns);
  CHECK(parse_duration("1.5d").value() == 36h);
}

TEST_CASE("what is not a duration is refused with an example of one") {
  for (const char* text : {"", " ", "s", "ms", "-1s", "+1s", "5 s", "5S", "5sec", "1.s", "1..5s",
                           "5s5", "5m5", "0x5", "1e3", "5s ", ".", "inf", "5s-"}) {
    CAPTURE(text);
    const auto answer = parse_duration(text);
    REQUIRE(!answer.has_value());
    CHECK(answer.error().find("write for example 500ms") != std::string::npos);
  }
}

TEST_CASE("more than a year is refused, however large the number") {
  for (const char* text : {"366d", "365d1ns", "99999999999999999999", "18446744073709551616s",
                           "9223372036854775807ns", "200d200d"}) {
    CAPTURE(text);
    const auto answer = parse_duration(text);
    REQUIRE(!answer.has_value());
    CHECK(answer.error().find("over a year") != std::string::npos);
  }
  CHECK(parse_duration("365d").value() == 24h * 365);
}

TEST_CASE("durations are shown in a unit that fits them") {
  CHECK(format_duration(0s) == "0us");
  CHECK(format_duration(850us) == "850us");
  CHECK(format_duration(850ms) == "850ms");
  CHECK(format_duration(2500ms) == "2.5s");
  CHECK(format_duration(200s) == "3m20s");
  CHECK(format_duration(90min) == "1h30m");
}

using tools::lockctl::check_name;
using tools::lockctl::printable;
using tools::lockctl::printable_message;

TEST_CASE("a name is readable UTF-8 of 1 to 255 bytes") {
  for (const std::string& name : {std::string("a"), std::string("db/migrate"),
                                  std::string("Z\xc3\xbcrich \xe2\x82\xac \xf0\x9f\x94\x92"),
                                  std::string(255, 'x'), std::string("-n"), std::string("a b")}) {
    CAPTURE(name);
    CHECK(check_name(name).has_value());
  }
}

TEST_CASE("an empty name and one over the limit are refused") {
  CHECK(check_name("").error() == "the name of a lock must not be empty");
  CHECK(check_name(std::string(256, 'x')).error() ==
        "the name of a lock has at most 255 bytes, this one has 256");
}

TEST_CASE("control characters in a name are refused and shown harmlessly") {
  CHECK(check_name("a\nb").error() ==
        "the name of a lock must not have control characters; byte 2 of \"a\\x0ab\" is one");
  for (const std::string& name : {std::string("\t"), std::string("a\x7f"), std::string("\x1b[2J"),
                                  std::string("\0", 1), std::string("\xc2\x85")}) {
    CHECK(!check_name(name).has_value());
  }
}

TEST_CASE("bytes that are not UTF-8 are refused") {
  // Latin-1, a lone continuation, a cut character, an overlong slash, a surrogate, beyond 10FFFF.
  for (const char* name :
       {"Z\xfcrich", "\x80", "\xe2\x82", "\xc0\xaf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xff"}) {
    const auto answer = check_name(name);
    REQUIRE(!answer.has_value());
    CHECK(answer.error().find("must be UTF-8") != std::string::npos);
  }
}

TEST_CASE("any bytes can be printed without touching the terminal") {
  CHECK(printable("db/migrate") == "db/migrate");
  CHECK(printable("a\\b") == "a\\\\b");
  CHECK(printable(std::string("\x1b\0\xff", 3)) == "\\x1b\\x00\\xff");
  CHECK(printable("\xc3\xbc") == "\xc3\xbc");
}

TEST_CASE("what nobody can see in a name is printed as its bytes") {
  CHECK(printable("a\xe2\x80\x8f"
                  "b") ==
        "a\\xe2\\x80\\x8f"
        "b");  // A right-to-left mark.
  for (const char* hidden : {"\xe2\x80\x8b", "\xe2\x80\xae", "\xe2\x81\xa6", "\xef\xbb\xbf",
                             "\xc2\xad", "\xe2\x80\xa8", "\xf3\xa0\x80\x81", "\xe3\x85\xa4"}) {
    const std::string name = std::string("job") + hidden;
    CHECK(check_name(name).has_value());
    CHECK(printable(name).starts_with("job\\x"));
  }
  CHECK(printable("\xd7\x90\xd7\x91 \xe3\x80\x80") == "\xd7\x90\xd7\x91 \xe3\x80\x80");
}

TEST_CASE("a message keeps the invisible characters of its writing, but no control characters") {
  const std::string heart = "\xe2\x9d\xa4\xef\xb8\x8f";
  CHECK(printable_message(heart + "\x1b") == heart + "\\x1b");
}

using namespace tools::lockctl;

TEST_CASE("narrow paths are found among the counters, and told with what to do") {
  Counters counters = {{"datagrams_received", 7},
                       {"datagram_bytes_lost_to_node_x_by_link_1", 7},
                       {"datagram_bytes_lost_to_node_2_by_link_", 7},
                       {"datagram_bytes_lost_to_node_2_by_link_1x", 7},
                       {"datagram_bytes_that_fit_node_9_by_link_1", 7}};
  CHECK(narrow_paths_of(counters).empty());
  CHECK(in_words(narrow_paths_of(counters)).empty());
  counters.push_back({"datagram_bytes_lost_to_node_2_by_link_1", 1404});
  counters.push_back({"datagram_bytes_lost_from_node_2_by_link_1", 1404});
  counters.push_back({"datagram_bytes_that_fit_node_2_by_link_1", 1184});
  std::vector<NarrowPath> paths = narrow_paths_of(counters);
  REQUIRE(paths.size() == 1);
  paths[0].address = "192.0.2.2:5500";
  CHECK(in_words(paths) ==
        "datagrams of 1404 bytes get lost between this node and node 2 (192.0.2.2:5500), and small "
        "ones arrive: set datagram_bytes = 1184 in [network] of lockd.toml on every node, and send "
        "SIGHUP to each lockd");
  CHECK((paths[0].to && paths[0].from));

  counters.push_back({"datagram_bytes_lost_from_node_31_by_link_2", 8904});
  counters.push_back({"datagram_bytes_that_fit_node_31_by_link_2", 0});
  paths = narrow_paths_of(counters);
  REQUIRE(paths.size() == 2);
  CHECK((!paths[1].to && paths[1].from && paths[1].link == 2));
  const std::string text = in_words(paths);
  CHECK(text.find("of 1404 bytes get lost between this node and node 2 and node 31, and") !=
        std::string::npos);
  CHECK(text.find("look after the network") != std::string::npos);
}

TEST_CASE("broken links are found among the counters, and told in words") {
  Counters counters = {{"datagrams_received", 7}};
  CHECK_FALSE(has_two_links(counters));
  counters.push_back({"datagrams_by_both_links", 0});
  CHECK(has_two_links(counters));
  CHECK(in_words(broken_links_of(counters)).empty());
  counters.push_back({"broken_link_of_node_2", 1});
  CHECK(in_words(broken_links_of(counters)) == "link 1 to node 2");
  counters.push_back({"broken_link_of_node_31", 2});
  counters.push_back({"broken_link_of_node_x", 2});
  CHECK(in_words(broken_links_of(counters)) == "link 1 to node 2 and link 2 to node 31");
}

using protocol::NodeId;
using protocol::WatchedEvent;

namespace {

protocol::LockWatched lock_news(WatchedEvent event) {
  protocol::LockWatched news;
  news.event = event;
  news.second = 1700000000;
  news.lockspace = "default";
  news.resource = "jobs";
  news.command = "make all";
  news.session = protocol::SessionId{7};
  news.request = protocol::RequestId{8};
  news.node = NodeId{2};
  news.pid = 100;
  news.uid = 1000;
  news.mode = news.wants = protocol::Mode::ex;
  return news;
}

}  // namespace

TEST_CASE("an event of a lock has the lock and whose it is") {
  protocol::LockWatched news = lock_news(WatchedEvent::granted);
  news.token = protocol::Token{12};
  CHECK(json_of(news) ==
        "{\"event\":\"granted\",\"time\":1700000000,\"lockspace\":\"default\",\"name\":\"jobs\","
        "\"mode\":\"EX\",\"token\":12,\"session\":7,\"request\":8,\"node\":2,\"pid\":100,"
        "\"uid\":1000,\"command\":\"make all\"}\n");
}

TEST_CASE("what is not held has no mode and no token, what is not known is null") {
  protocol::LockWatched news = lock_news(WatchedEvent::denied);
  news.second = 0;
  news.reason = protocol::Answer::busy;
  news.node = NodeId{};
  CHECK(json_of(news) ==
        "{\"event\":\"denied\",\"time\":null,\"lockspace\":\"default\",\"name\":\"jobs\","
        "\"mode\":null,\"token\":null,\"wants\":\"EX\",\"reason\":\"busy\",\"session\":7,"
        "\"request\":8,\"node\":null,\"pid\":null,\"uid\":null,\"command\":null}\n");
}

TEST_CASE("holes are told without anything else") {
  CHECK(json_of(protocol::WatchGap{0, true, 0}) == "{\"event\":\"resync\"}\n");
  CHECK(json_of(protocol::WatchGap{0, false, 3}) == "{\"event\":\"lost\",\"count\":3}\n");
}

TEST_CASE("names that are no text are escaped, and stay on one line") {
  protocol::LockWatched news = lock_news(WatchedEvent::released);
  news.resource = "a\n\xff";
  const std::string line = json_of(news);
  CHECK(line.find('\n') == line.size() - 1);
  CHECK(line.find("\xff") == std::string::npos);
}

TEST_CASE("lockspaces, configurations, deadlocks, sessions and the quorum have their own") {
  protocol::LockspaceWatched lockspace;
  lockspace.state.generation = 3;
  lockspace.state.recovered = false;
  lockspace.state.members = {{NodeId{2}, 1}};
  CHECK(json_of(lockspace).find("\"generation\":3,\"recovered\":false,\"members\":[{\"node\":2,"
                                "\"slot\":1}],\"failed\":[]") != std::string::npos);
  protocol::ConfigurationWatched configuration;
  configuration.members = {NodeId{4}};
  configuration.transitional = true;
  CHECK(json_of(configuration).find("\"kind\":\"transitional\"") != std::string::npos);
  CHECK(json_of(configuration).find("\"members\":[4],\"left\":[],\"joined\":[]") !=
        std::string::npos);
  protocol::DeadlockWatched deadlock;
  deadlock.steps.resize(1);
  deadlock.steps[0].resource = "jobs";
  CHECK(json_of(deadlock).find("\"steps\":[{\"lockspace\":\"\",\"name\":\"jobs\"") !=
        std::string::npos);
  protocol::SessionWatched session;
  session.change = protocol::SessionChange::orphaned;
  session.session = protocol::SessionId{7};
  session.node = NodeId{2};
  CHECK(json_of(session).find("\"change\":\"orphaned\",\"session\":7,\"node\":2") !=
        std::string::npos);
  protocol::QuorumWatched quorum;
  quorum.primary = true;
  quorum.epoch = 5;
  CHECK(json_of(quorum).find("\"primary\":true") != std::string::npos);
  CHECK(json_of(quorum).find("\"epoch\":5") != std::string::npos);
}

TEST_CASE("each type that can be asked for is one of the protocol") {
  CHECK(watch_words().size() == static_cast<std::size_t>(protocol::kLastWatchedEvent) + 1);
  CHECK(watch_events({}) == protocol::kAllWatchEvents);
  CHECK(watch_events(watch_words()) == protocol::kAllWatchEvents);
  CHECK(watch_events({"quorum", "granted"}) ==
        (bit_of(WatchedEvent::quorum) | bit_of(WatchedEvent::granted)));
  for (const WatchedEvent event : {WatchedEvent::converted, WatchedEvent::released}) {
    const std::string& word = watch_words()[static_cast<std::size_t>(event)];
    CHECK(watch_events({word}) == bit_of(event));
    CHECK(json_of(lock_news(event)).starts_with("{\"event\":\"" + word + "\""));
  }
}

TEST_CASE("other answers are no news") {
  CHECK(json_of(protocol::Status{}).empty());
}

using tools::contents;
using tools::TemporaryFolder;

namespace {

using Ids = std::vector<std::uint16_t>;

std::string listing_error(const base::Result<KeyListing, Failure>& result) {
  return result ? "no error" : result.error().message;
}

}  // namespace

TEST_CASE("a key is random bytes that only the owner can read") {
  const TemporaryFolder folder;
  REQUIRE(write_key(folder / "a").has_value());
  REQUIRE(write_key(folder / "b").has_value());
  CHECK(contents(folder / "a").size() == kKeyFileBytes);
  CHECK(contents(folder / "a") != contents(folder / "b"));
  struct stat status {};
  REQUIRE(stat((folder / "a").c_str(), &status) == 0);
  CHECK((status.st_mode & 07777) == 0600);
}

TEST_CASE("a key that exists is never overwritten") {
  const TemporaryFolder folder;
  REQUIRE(write_key(folder / "a").has_value());
  const std::string before = contents(folder / "a");
  const auto again = write_key(folder / "a");
  REQUIRE(!again.has_value());
  CHECK(again.error().exit_code == kUsage);
  CHECK(again.error().message.find("exists") != std::string::npos);
  CHECK(contents(folder / "a") == before);
}

TEST_CASE("a folder that is not there is named") {
  const auto answer = write_key("/nonexistent/folder/key");
  REQUIRE(!answer.has_value());
  CHECK(answer.error().message.find("/nonexistent/folder/key") == 0);
}

TEST_CASE("a new key file is one key, and a change of keys leads to a file with the new one only") {
  const TemporaryFolder folder;
  const std::string file = folder / "key";
  REQUIRE(write_key(file).has_value());
  const std::string first = contents(file);
  const auto listed = list_keys(file);
  REQUIRE(listed.has_value());
  CHECK(listed->ids == Ids{1});
  CHECK(listed->in_use == 1);
  CHECK(contents(file) == first);

  const auto added = add_key(file);
  REQUIRE(added.has_value());
  CHECK(added->ids == Ids{1, 2});
  CHECK(added->in_use == 1);
  const std::string text = contents(file);
  const auto both = base::parse_key_set(base::bytes_of(text));
  REQUIRE(both.has_value());
  CHECK(base::text_of(both->keys[0].secret) == first);
  CHECK(both->keys[0].secret != both->keys[1].secret);
  struct stat status {};
  REQUIRE(stat(file.c_str(), &status) == 0);
  CHECK((status.st_mode & 07777) == 0600);

  CHECK(listing_error(remove_key(file, 1)).find("key 1 is in use here") != std::string::npos);
  CHECK(contents(file) == text);
  REQUIRE(use_key(file, 2).has_value());
  const auto removed = remove_key(file, 1);
  REQUIRE(removed.has_value());
  CHECK(removed->ids == Ids{2});
  CHECK(removed->in_use == 2);
  const auto left = base::parse_key_set(base::bytes_of(contents(file)));
  REQUIRE(left.has_value());
  CHECK(left->keys[0].secret == both->keys[1].secret);
}

TEST_CASE("an id that is not there, a file that is not one and a full file are refused unchanged") {
  const TemporaryFolder folder;
  const std::string file = folder / "key";
  CHECK(listing_error(add_key(file)).find(file) == 0);
  REQUIRE(write_key(file).has_value());
  CHECK(listing_error(use_key(file, 2)) == file + ": has no key 2");
  CHECK(listing_error(remove_key(file, 2)) == file + ": has no key 2");
  for (std::size_t count = 2; count <= base::kKeysMax; ++count) REQUIRE(add_key(file).has_value());
  const std::string full = contents(file);
  CHECK(listing_error(add_key(file)).find("no room") != std::string::npos);
  CHECK(contents(file) == full);
  CHECK(listing_error(list_keys(folder / ".")).find("not a regular file") != std::string::npos);
  std::ofstream(folder / "text") << "ringlock keys\nuse 1\nkey 1 short\n";
  CHECK(listing_error(list_keys(folder / "text")).find("line 3") != std::string::npos);
}

TEST_CASE("a change that was interrupted is not overwritten by the next one") {
  const TemporaryFolder folder;
  const std::string file = folder / "key";
  REQUIRE(write_key(file).has_value());
  std::ofstream(file + ".new") << "half";
  CHECK(listing_error(add_key(file)).find(file + ".new") == 0);
  CHECK(contents(file).size() == kKeyFileBytes);
}
