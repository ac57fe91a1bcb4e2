#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>
#include <string>

#include "liblock/reports/watch_json.h"

namespace {

using namespace liblock::reports;

using protocol::NodeId;
using protocol::WatchedEvent;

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

}  // namespace
