#include "liblock/reports/directory.h"

#include <doctest/doctest.h>

#include "base/agents.h"
#include "liblock/reports/happenings.h"
#include "liblock/reports/status.h"
#include "tests/unit/has.h"

namespace liblock::reports {
namespace {

constexpr protocol::NodeId kAlpha{1};
constexpr protocol::NodeId kBeta{2};

Directory directory_on(protocol::NodeId local) {
  return {{0, 1, {{kAlpha, "alpha"}, {kBeta, "beta"}}}, local, [](std::uint32_t uid) {
            return std::string(uid == 0 ? "root" : uid == 1000 ? "alice" : "");
          }};
}

TEST_CASE("a user's name is certain only on the user's own node, except for root") {
  const Directory directory = directory_on(kAlpha);
  CHECK(directory.identify(kAlpha, 1000, "tar").user_text() == "alice");
  CHECK(directory.identify(kBeta, 1000, "tar").user_text() == "alice(unverified)");
  CHECK(directory.identify(kBeta, 0, "tar").user_text() == "root");
  CHECK(directory.identify(kBeta, 7, "tar").user_text() == "-");
  CHECK(directory_on({}).identify(kAlpha, 1000, "tar").user_unverified);

  protocol::ShowLock placeholder;
  placeholder.node = kBeta;
  CHECK_FALSE(directory.identify(placeholder).has_user());
}

TEST_CASE("agents and callers are named, and a label cannot imitate them") {
  const auto names = [](std::uint32_t uid, const std::string& command) {
    Json json = Json::object();
    directory_on(kAlpha).identify(protocol::NodeId{3}, uid, command).add_to(json);
    return json.dump();
  };
  constexpr std::uint32_t kHash = base::kFirstUidOfAgents + 5;
  CHECK(names(kHash, "db7: a: b") == R"({"agent":"db7"})");
  CHECK(names(kHash, "web/pod-1: a") == R"({"agent":"web","agent_instance":"pod-1"})");
  CHECK(names(kHash, "caller:billing: a") == R"({"caller":"billing"})");
  CHECK(names(kHash, "minimum hold") == "{}");
  CHECK(names(1000, "db7: a") == R"({"unverified_user":"alice"})");
}

TEST_CASE("only a fault is trouble in the list of events") {
  std::optional<std::uint64_t> unplanned = 4;
  Narrator narrator([&] { return unplanned; });
  const auto describe = [&](const protocol::Response& news) -> std::string {
    const auto one = narrator.describe(news, directory_on(kAlpha));
    return one ? (one->weight == Weight::trouble ? "! " : "") + one->text : "";
  };
  const auto quorum = [&](const std::string& state, std::uint32_t votes) {
    return describe(protocol::QuorumWatched{0, 1, state == "active", state, 1, votes, 2});
  };
  const protocol::ConfigurationWatched leaves{0, 1, true, {}, {kAlpha}, {kBeta}, {}};
  CHECK(quorum("active", 3) == "Locks are granted here");
  CHECK(describe(leaves) == "Node 2 (beta) left the ring. Remaining: node 1 (alpha)");
  CHECK(quorum("inactive", 0).empty());
  CHECK(describe(protocol::ConfigurationWatched{}).empty());
  CHECK(quorum("exchanging", 0).empty());
  CHECK(quorum("active", 2).empty());
  CHECK(has(quorum("inactive", 1), "! No locks are granted here: 1 votes"));
  CHECK(quorum("active", 2) == "Locks are granted here");

  unplanned = 5;
  CHECK(has(describe(leaves), "! Node 2"));
  unplanned.reset();
  for (int i = 0; i < 2; ++i) CHECK(has(describe(leaves), "! Node 2"));
}

TEST_CASE("votes that are still being counted are not reported as a lost quorum") {
  FullStatus full;
  full.status.quorum = 2;
  full.status.state = "exchanging";
  CHECK(has(why_not_granting(full), "being counted"));
  full.status.state = "inactive";
  CHECK(has(why_not_granting(full), "no quorum"));
}

}  // namespace
}  // namespace liblock::reports
