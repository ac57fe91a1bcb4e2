#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <iterator>
#include <optional>
#include <string>

#include "lockd/shell/log/evs_trace.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/log/path_log.h"
#include "lockd/shell/log/probation_log.h"
#include "lockd/shell/log/refusal_log.h"
#include "lockd/shell/ring/distance_watch.h"
#include "lockd/shell/turn_watch.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::nanoseconds kTime = 1'795'359'845s + 123'456'789ns;

std::string text(std::string_view message, LogFields fields = {}) {
  return format_log_line(LogFormat::text, kTime, LogLevel::warning, message, fields);
}
std::string json(std::string_view message, LogFields fields = {}) {
  return format_log_line(LogFormat::json, kTime, LogLevel::warning, message, fields);
}

TEST_CASE("a line for people has time, level, message and fields") {
  CHECK(text("node left", {{"node", 3}, {"cause", "token lost"}, {"quorate", true}}) ==
        "2026-11-22 15:04:05.123Z warning  node left node=3 cause=\"token lost\" quorate=true");
}

TEST_CASE("a line of JSON has the same, with nanoseconds and types") {
  CHECK(json("node left", {{"node", 3}, {"cause", "token lost"}, {"quorate", true}}) ==
        R"({"ts":"2026-11-22T15:04:05.123456789Z","level":"warning","msg":"node left",)"
        R"("node":3,"cause":"token lost","quorate":true})");
}

TEST_CASE("a long turn is logged with the activity that took most of it") {
  int ends[2];
  REQUIRE(pipe2(ends, O_NONBLOCK) == 0);
  Log log(ends[1], LogLevel::info, LogFormat::text);
  TurnWatch turns(log, 1s);
  std::string line(512, ' ');
  turns.sample(1099ms);
  CHECK(read(ends[0], line.data(), line.size()) < 0);

  turns.begin(TurnWatch::Activity::requests, 5s);
  turns.begin(TurnWatch::Activity::results, 5020ms);
  turns.begin(TurnWatch::Activity::other, 5120ms);
  turns.sample(1249ms);
  CHECK(turns.longest() == 150ms);
  REQUIRE(read(ends[0], line.data(), line.size()) > 0);
  CHECK(line.find(R"(processor_ms=150 activity="reporting results")") != std::string::npos);
  for (const int end : ends) close(end);
}

TEST_CASE("the journal gets the priority, and no time of its own") {
  const auto line = [](LogLevel level) {
    return format_log_line(LogFormat::journal, kTime, level, "node left", {{"node", 3}});
  };
  CHECK(line(LogLevel::error) == "<3>node left node=3");
  CHECK(line(LogLevel::warning) == "<4>node left node=3");
  CHECK(line(LogLevel::info) == "<6>node left node=3");
  CHECK(line(LogLevel::debug) == "<7>node left node=3");
}

TEST_CASE("bytes from outside can not forge a line or reach a terminal") {
  const std::string evil = "a\n2026 error \x1b[2J\xff\"\\";
  CHECK(text("refused", {{"name", evil}}) ==
        R"(2026-11-22 15:04:05.123Z warning  refused name="a\x0a2026 error \x1b[2J\xff\"\\")");
  CHECK(json("refused", {{"name", evil}}) ==
        R"({"ts":"2026-11-22T15:04:05.123456789Z","level":"warning","msg":"refused",)"
        R"("name":"a\\x0a2026 error \\x1b[2J\\xff\"\\\\"})");
}

TEST_CASE("an empty value is seen to be one") {
  CHECK(text("m", {{"k", ""}}) == "2026-11-22 15:04:05.123Z warning  m k=\"\"");
}

TEST_CASE("a line is bounded and stays whole") {
  const std::string huge(100'000, '\n');
  const LogField field("k", huge);
  const LogFields fields = {field, field, field, field, field, field, field, field};
  CHECK(text(huge, fields).size() <= kLogLineBytesMax);
  const std::string line = json(huge, fields);
  CHECK(line.size() <= kLogLineBytesMax);
  CHECK(line.back() == '}');
  CHECK(line.find("...\"") != std::string::npos);
}

TEST_CASE("equal messages are limited, others are not") {
  RepeatLimit limit(10s, 2);
  CHECK(limit.ask("a", 0s).write);
  CHECK(limit.ask("a", 1s).write);
  CHECK(!limit.ask("a", 2s).write);
  CHECK(!limit.ask("a", 9s).write);
  CHECK(limit.ask("b", 9s).write);
  const RepeatLimit::Verdict later = limit.ask("a", 10s);
  CHECK(later.write);
  CHECK(later.suppressed == 2);
  CHECK(limit.ask("a", 11s).suppressed == 0);
}

TEST_CASE("no number of different messages makes the limit grow without end") {
  RepeatLimit limit(10s, 1);
  for (int i = 0; i < 256; ++i) CHECK(limit.ask("message " + std::to_string(i), 0s).write);
  CHECK(limit.ask("one more", 0s).write);
  CHECK(!limit.ask("and another", 0s).write);
}

TEST_CASE("a level that is not asked for is not written, and a full pipe stops nobody") {
  int ends[2];
  REQUIRE(pipe2(ends, O_CLOEXEC) == 0);
  Log log(ends[1], LogLevel::warning, LogFormat::text);
  log.info("not asked for");
  log.error("asked for", {{"n", 1}});
  char buffer[256];
  const ssize_t got = read(ends[0], buffer, sizeof buffer);
  REQUIRE(got > 0);
  CHECK(std::string(buffer, static_cast<std::size_t>(got)).find("asked for n=1\n") == 34);

  const std::string value(500, 'v');
  for (int i = 0; i < 1000; ++i) log.error("nobody reads", {{"value", value}});
  CHECK(log.lost() > 0);
  close(ends[0]);
  close(ends[1]);
}

// What the log says of paths that drop large datagrams, and of machines that are not let in.

using namespace std::chrono_literals;

std::array<int, 2> open_pipe() {
  std::array<int, 2> ends{};
  REQUIRE(pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) == 0);
  return ends;
}

struct Fixture {
  Fixture() = default;
  ~Fixture() {
    for (const int end : ends) close(end);
  }
  Fixture(const Fixture&) = delete;
  Fixture& operator=(const Fixture&) = delete;

  // What it says at this time, without the times of the lines.
  std::string told(base::Duration now, Passage passage) {
    path.passage = passage;
    log_of_paths.attend(now, {path});
    return written();
  }

  // Returns the new text in the log, without the time of its first line.
  std::string written() {
    std::array<char, 4096> text{};
    const ssize_t size = read(ends[0], text.data(), text.size());
    const std::string line(text.data(), size > 0 ? static_cast<std::size_t>(size) : 0);
    return line.substr(std::min(line.size(), line.find("Z ") + 2));
  }

  std::array<int, 2> ends = open_pipe();
  Log log{ends[1], LogLevel::info, LogFormat::text};
  PathLog log_of_paths{log};
  PathState path{{base::NodeId{2}, 0, "192.0.2.2:5500"}, Passage::wide, true, true, 1404, 1184};
};

TEST_CASE("a narrow path is told once with what to do, and when it is over") {
  Fixture fixture;
  CHECK(fixture.told(0s, Passage::wide).empty());
  CHECK(
      fixture.told(1s, Passage::narrow) ==
      "warning  large datagrams are being dropped, but small ones arrive node=2 "
      "address=192.0.2.2:5500 "
      "datagram_bytes=1404 advice=\"set datagram_bytes = 1184 in [network] of lockd.toml on every "
      "node, and send SIGHUP to each lockd\"\n");
  CHECK(fixture.told(2h, Passage::narrow).empty());
  CHECK(fixture.told(2h, Passage::unknown).empty());  // The node is away.
  CHECK(fixture.told(3h, Passage::narrow).empty());
  CHECK(fixture.told(4h, Passage::wide) ==
        "info     large datagrams are arriving again node=2 address=192.0.2.2:5500\n");
  CHECK(fixture.told(4h, Passage::wide).empty());
}

TEST_CASE("one that comes and goes is told once in a while, and one that stays is told then") {
  Fixture fixture;
  CHECK_FALSE(fixture.told(0s, Passage::narrow).empty());
  CHECK_FALSE(fixture.told(1s, Passage::wide).empty());
  for (int i = 2; i < 60; i += 2) {
    CHECK(fixture.told(i * 1s, Passage::narrow).empty());
    CHECK(fixture.told((i + 1) * 1s, Passage::wide).empty());
  }
  CHECK_FALSE(fixture.told(PathLog::kPause, Passage::narrow).empty());
}

TEST_CASE("if no size fits it is for the network to be mended") {
  Fixture fixture;
  fixture.path.fits = 0;
  CHECK(fixture.told(0s, Passage::narrow).find("advice=\"check the network") != std::string::npos);
}

TEST_CASE("the log names the lease that distant nodes need, once") {
  Fixture fixture;
  DistanceWatch watch(fixture.log);
  std::vector<evs::PeerStatus> peers(5);
  for (evs::PeerStatus& peer : peers) peer.member.emplace();
  const auto logged = [&](base::Duration round_trip, base::Duration lease = 2s) {
    for (std::size_t i = 1; i < peers.size(); ++i) peers[i].link.emplace().round_trip = round_trip;
    watch.update(evs::Config{}, peers, lease, lease / 10);
    return fixture.written();
  };
  for (const auto round_trip : {50ms, 50ms, 900ms, 50ms, 60ms}) CHECK(logged(round_trip).empty());
  CHECK(logged(60ms).find("set lease_ms = 2500 ") != std::string::npos);
  CHECK(logged(60ms).empty());
  CHECK(watch.needed() == 2500ms);
  CHECK(logged(60ms, 2500ms).empty());
  CHECK_FALSE(watch.needed().has_value());
}

TEST_CASE("the log has one line when a probation begins and one when it ends") {
  Fixture fixture;
  ProbationLog probation(fixture.log);
  evs::PeerStatus peer;
  peer.node = base::NodeId{3};
  const auto logged = [&](base::Duration now) {
    probation.update(now, {peer});
    return fixture.written();
  };
  CHECK(logged(1s).empty());
  peer.probation.emplace().reason = evs::Reason::said_so;
  CHECK(
      logged(2s).starts_with("info     a node is on probation node=3 cause=\"it was shut down\""));
  CHECK(logged(3s).empty());
  peer.probation->elapsed = 18s;
  CHECK(logged(20s).empty());
  peer.probation.reset();
  CHECK(logged(21s).empty());  // The node may rejoin, but it has not done so yet.
  peer.member.emplace();
  CHECK(logged(22s) == "info     a node is no longer on probation node=3 after=20s\n");
  CHECK(logged(23s).empty());
  peer.member.reset();

  SUBCASE("a relapse is a warning") {
    peer.probation.emplace().relapses = 1;
  }
  SUBCASE("bad links are a warning") {
    peer.probation.emplace().reason = evs::Reason::bad_links;
  }
  CHECK(logged(24s).starts_with("warning  a node is on probation node=3 "));

  // The node was admitted and dropped out again between two calls.
  ++peer.probation->relapses;
  const std::string lines = logged(25s);
  CHECK(lines.starts_with("info     a node is no longer on probation node=3 "));
  CHECK(lines.find("warning  a node is on probation node=3 ") != std::string::npos);
}

TEST_CASE("a machine with the id of another one is named, and one that has just started is not") {
  Fixture fixture;
  RefusalLog refusals(fixture.log);
  const auto told = [&](base::Duration now, const std::string& from) {
    refusals.tell({now, now}, evs::net::Refusal::unproved, from);
    return fixture.told(now, Passage::unknown);
  };
  CHECK(told(1s, "192.0.2.8:5500").empty());
  CHECK(told(2s, "192.0.2.9:5500").empty());
  CHECK(told(60s, "192.0.2.9:5500").empty());  // It has started anew.
  for (int second = 60; second < 70; ++second)
    CHECK(told(std::chrono::seconds(second), "192.0.2.8:5500").empty());
  const std::string line = told(70s, "192.0.2.8:5500");
  CHECK(line.find("another machine cannot be admitted to the ring from=192.0.2.8:5500") !=
        line.npos);
  CHECK(line.find("node_id") != line.npos);
  CHECK(told(71s, "192.0.2.8:5500").empty());
}

// ---- The trace of the ring ----

using base::Incarnation;
using base::NodeId;
using base::Processor;

constexpr Processor kTraced{NodeId{1}, Incarnation{0x11}};
constexpr Processor kOther{NodeId{2}, Incarnation{0x22}};
constexpr base::RingId kRing{4, NodeId{1}, 0xabc};

struct File {
  TemporaryFolder folder;
  std::string path = folder.path() + "/1.evs";

  EvsTrace open() const {
    auto trace = EvsTrace::open(path);
    REQUIRE_MESSAGE(trace, trace.error());
    return std::move(*trace);
  }
  std::string error() const {
    const auto trace = EvsTrace::open(path);
    REQUIRE(!trace);
    return trace.error();
  }
  std::string content() const {
    std::ifstream in(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
};

evs::Delivery delivery() {
  return {kOther, kRing, 7, 1, evs::Service::safe, base::Buffer{std::byte{'a'}}};
}

TEST_CASE("a line tells what was given, delivered, and installed") {
  File file;
  EvsTrace trace = file.open();
  trace.begin(kTraced);
  evs::ConfigurationChange change;
  change.configuration = {evs::ConfigurationKind::regular, kRing, {kTraced, kOther}};
  change.joined = {kOther};
  trace.told(change);
  trace.gave(evs::Service::fifo, {});
  trace.told(delivery());
  change.configuration.kind = evs::ConfigurationKind::transitional;
  change.configuration.members = {kTraced};
  change.departed = {kOther};
  trace.told(change);
  trace.left();
  CHECK(file.content() ==
        "begin 1 whole 1:0000000000000011\n"
        "regular 4.1:0000000000000abc 1:0000000000000011,2:0000000000000022 2:0000000000000022\n"
        "give 1 fifo 0 cbf29ce484222325\n"
        "deliver 4.1:0000000000000abc 7 1 2:0000000000000022 safe 1 af63dc4c8601ec8c\n"
        "transitional 4.1:0000000000000abc 1:0000000000000011 2:0000000000000022\n"
        "leave\n");
}

TEST_CASE("what is given is in the file before anything else happens, with all before it") {
  File file;
  EvsTrace trace = file.open();
  trace.begin(kTraced);
  trace.told(delivery());
  CHECK(file.content().find("deliver") == std::string::npos);
  trace.gave(evs::Service::agreed, {});
  CHECK(file.content().find("deliver") < file.content().find("give"));
  trace.told(delivery());
  trace.flush();
  CHECK(file.content().ends_with("af63dc4c8601ec8c\n"));
}

TEST_CASE("a node's next life is appended, and a line that death cut off is marked") {
  File file;
  {
    EvsTrace trace = file.open();
    trace.begin(kTraced);
    trace.left();
  }
  {
    EvsTrace trace = file.open();
    trace.begin({NodeId{1}, Incarnation{0x12}});
  }
  std::ofstream(file.path, std::ios::app) << "give 1 sa";
  EvsTrace trace = file.open();
  trace.begin({NodeId{1}, Incarnation{0x13}});
  CHECK(file.content() ==
        "begin 1 whole 1:0000000000000011\n"
        "leave\n"
        "begin 1 whole 1:0000000000000012\n"
        "give 1 sa ~\n"
        "begin 1 whole 1:0000000000000013\n");
}

TEST_CASE("what is no trace, or another process writes, is left alone") {
  File file;
  file.folder.write("1.evs", "the only copy of something\n");
  CHECK(file.error().find("specify a new file") != std::string::npos);
  CHECK(file.content() == "the only copy of something\n");

  File written;
  const EvsTrace trace = written.open();
  CHECK(written.error().find("another process") != std::string::npos);
  CHECK(!EvsTrace::open(written.folder.path()));
  CHECK(!EvsTrace::open(written.folder.path() + "/none/1.evs"));
}

// Files of this process get no longer than this.
class LengthLimit {
 public:
  explicit LengthLimit(rlim_t bytes) {
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &before_);
    rlimit limit = before_;
    limit.rlim_cur = bytes;
    setrlimit(RLIMIT_FSIZE, &limit);
  }
  ~LengthLimit() { setrlimit(RLIMIT_FSIZE, &before_); }

 private:
  rlimit before_{};
};

TEST_CASE(
    "a trace that can not be written any more says so, ends with a whole line, and is marked") {
  File file;
  {
    EvsTrace trace = file.open();
    trace.begin(kTraced);
    trace.gave(evs::Service::agreed, {});
    CHECK(trace.failure().empty());
  }
  const std::size_t first_life = file.content().size();
  EvsTrace trace = file.open();
  trace.begin({NodeId{1}, Incarnation{0x12}});
  trace.gave(evs::Service::safe, {});
  std::optional<LengthLimit> limit(file.content().size() + 10);
  trace.gave(evs::Service::safe, {});
  CHECK(!trace.failure().empty());
  CHECK(trace.failure().empty());
  limit.reset();
  trace.gave(evs::Service::safe, {});
  trace.told(delivery());
  trace.left();
  CHECK(file.content().substr(first_life) ==
        "begin 1 holed 1:0000000000000012\n"
        "give 1 safe 0 cbf29ce484222325\n");
  CHECK(file.content().starts_with("begin 1 whole 1:0000000000000011\n"));
}

}  // namespace
}  // namespace lockd
