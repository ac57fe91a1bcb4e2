// One user's load neither delays another user nor makes a single turn long.
#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <vector>

#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLocksOfSession = 600;
constexpr std::uint32_t kBystander = 1001;

struct LoadedCluster : Cluster {
  explicit LoadedCluster(std::size_t commands_max = ReplicaConfig().commands_max) : Cluster(3) {
    configure = [=](std::size_t, ReplicaConfig& config) { config.commands_max = commands_max; };
    start(0);
    form_all();
    pass(5s);
  }

  // Five sessions of one user ask for the same shared locks.
  void flood(std::size_t requests = kLocksOfSession) {
    if (greedy.empty()) open_greedy();
    for (Client* client : greedy) {
      for (std::size_t i = 0; i < requests; ++i) {
        protocol::Acquire acquire;
        acquire.request = client->last_request = RequestId{base::value(client->last_request) + 1};
        acquire.stamp = now;
        acquire.mode = dlm::Mode::pr;
        acquire.lockspace = "default";
        acquire.resource = "shared";
        client->send(acquire);
      }
    }
  }

  void open_greedy() {
    for (std::uint8_t process = 1; process <= 5; ++process)
      greedy.push_back(&open(0, 1000, process));
  }

  const Replica& replica() { return daemon(0).replica(); }
  const SessionsStatistics& statistics() { return daemon(0).clients().statistics(); }

  std::vector<Client*> greedy;
};

TEST_CASE("a user's requests wait behind its limit, and another user's do not [safety rule 121]") {
  LoadedCluster cluster;
  Client& bystander = cluster.open(0, kBystander, 9);
  cluster.open_greedy();
  cluster.standing_still.insert(0);
  cluster.flood(protocol::kInFlightMax);
  const std::size_t in_flight = cluster.replica().pending_commands();
  CHECK(in_flight < 5 * protocol::kInFlightMax);
  bystander.acquire("own");
  CHECK(cluster.replica().pending_commands() == in_flight + 1);

  cluster.greedy.back()->hang_up();
  cluster.standing_still.clear();
  cluster.pass(100ms);
  CHECK(cluster.replica().table()->counts().locks == 4 * protocol::kInFlightMax + 1);
}

TEST_CASE("users take turns when the node has no room for more commands [safety rule 121]") {
  LoadedCluster cluster(8);
  Client& bystander = cluster.open(0, kBystander, 9);
  cluster.open_greedy();
  cluster.standing_still.insert(0);
  cluster.flood(protocol::kInFlightMax);
  const RequestId own = bystander.acquire("own");
  cluster.standing_still.clear();
  cluster.pass(100ms);
  const Token first = cluster.greedy.front()->answer(RequestId{1}).value().token;
  CHECK(base::value(bystander.answer(own).value().token) < base::value(first) + 16);
}

TEST_CASE("no request overtakes a PUBLISH that waits for room [safety rule 121]") {
  LoadedCluster cluster(1);
  Client& client = cluster.open(0, 1000, 1, {.caches = true});
  const auto take = [&](const std::string& name) {
    return client.answer(client.acquire(name)).value();
  };
  for (int round = 0; round < 2; ++round) {
    for (const char* name : {"a", "b", "c"}) {
      const protocol::Reply grant = take(name);
      client.release(grant.request, grant.token);
    }
  }
  for (const char* name : {"a", "b", "c"}) take(name);
  REQUIRE(cluster.replica().table()->counts().rights == 3);

  // A PUBLISH behind the CLOSE would leave a placeholder, which blocks its lock for a lease.
  cluster.standing_still.insert(0);
  client.hang_up();
  cluster.standing_still.clear();
  cluster.pass(100ms);
  CHECK(cluster.replica().table()->counts().rights == 0);
}

TEST_CASE("the large sessions of one user are closed one at a time [safety rule 121]") {
  LoadedCluster cluster;
  cluster.flood();
  cluster.standing_still.insert(0);
  for (Client* client : cluster.greedy) client->hang_up();
  CHECK(cluster.replica().pending_commands() == 1);
  cluster.standing_still.clear();
  cluster.pass(100ms);
  CHECK(cluster.replica().table()->counts().locks == 0);
}

TEST_CASE("the work in flight is limited for all users together") {
  LoadedCluster cluster;
  for (std::uint8_t user = 1; user <= 10; ++user)
    cluster.greedy.push_back(&cluster.open(0, user, user));
  cluster.flood();
  cluster.standing_still.insert(0);
  for (Client* client : cluster.greedy) client->hang_up();
  CHECK(cluster.replica().pending_commands() == 8);
}

TEST_CASE("one turn reports a limited number of results") {
  LoadedCluster cluster;
  Client& holder = cluster.open(1, kBystander, 9);
  const protocol::Reply held = holder.answer(holder.acquire("shared")).value();
  cluster.flood();
  cluster.pass(Outbox::kHoldMax);
  cluster.standing_still.insert(0);
  holder.release(held.request, held.token);

  // Only the first node orders PURGE, so the test does that for it.
  while (cluster.daemon(1).replica().table()->purge_pending()) {
    cluster.daemon(1).order(cluster.now, Purge{});
    cluster.settle();
  }
  const evs::TokenEvidence evidence{cluster.daemon(0).status(cluster.now).configuration.id,
                                    cluster.now, cluster.now, true};
  cluster.daemon(0).handle_evidence(cluster.now, &evidence);
  CHECK(cluster.statistics().granted_told == DaemonConfig().results_per_turn);
  CHECK(cluster.daemon(0).next_timeout() <= cluster.now.boot);
  cluster.daemon(0).handle_evidence(cluster.now, &evidence);
  CHECK(cluster.statistics().granted_told == 5 * kLocksOfSession);
}

TEST_CASE("a ring change visits no waiting request of a table that continues") {
  LoadedCluster cluster;
  cluster.open(1, kBystander, 9).acquire("shared");
  cluster.flood();
  cluster.kill(2);
  cluster.form({0, 1});
  REQUIRE(cluster.replica().table()->counts().waiting == 5 * kLocksOfSession);
  CHECK(cluster.statistics().waits_visited == 0);
}

TEST_CASE("a loaded table is compared with the waiting requests in steps") {
  LoadedCluster cluster;
  cluster.open(1, kBystander, 9).acquire("shared");
  cluster.flood();
  cluster.form({0});
  cluster.form({1, 2});
  cluster.form_all();
  // Resuming visits each request once, and the comparison visits it again.
  CHECK(cluster.statistics().waits_visited <= 9 * kLocksOfSession);
  CHECK(cluster.daemon(0).next_timeout() <= cluster.now.boot);
  cluster.pass(100ms);
  CHECK(cluster.statistics().waits_visited > 9 * kLocksOfSession);
}

TEST_CASE("every session that a loaded table lacks is lost, although that takes several turns") {
  LoadedCluster cluster;
  cluster.open(1, kBystander, 9).acquire("shared");
  cluster.flood();
  cluster.form({0});
  cluster.form({1, 2});
  cluster.pass(10s);
  cluster.form_all();
  cluster.pass(100ms);
  for (Client* client : cluster.greedy) CHECK(client->next<protocol::Lost>());
  CHECK(cluster.daemon(0).clients().sessions() == 0);
}

TEST_CASE("connections without a Hello are closed in steps, and none is left out") {
  LoadedCluster cluster;
  const SessionsConfig config;
  const std::size_t connections = 2 * config.sessions_per_step + 1;
  for (std::size_t i = 0; i < connections; ++i) cluster.connect(0);
  cluster.now.boot += config.hello_timeout;
  cluster.now.raw += config.hello_timeout;
  for (std::size_t step = 1; step <= 3; ++step) {
    CHECK(cluster.daemon(0).next_timeout() <= cluster.now.boot);
    cluster.daemon(0).handle_timeout(cluster.now);
    CHECK(cluster.statistics().hello_timeouts ==
          std::min(connections, step * config.sessions_per_step));
  }
}

TEST_CASE("an empty answer is stale once the node's lease has expired") {
  LoadedCluster cluster;
  Client& client = cluster.connect(0);
  client.hello(protocol::HelloKind::query);
  const auto is_stale = [&] {
    client.send(protocol::LocksQuery{1, "default", "free"});
    return client.next<protocol::LocksPage>().value().page.stale;
  };
  CHECK_FALSE(is_stale());
  cluster.token_moves = false;
  cluster.pass(2s);
  CHECK(is_stale());
}

}  // namespace
}  // namespace lockd::test
