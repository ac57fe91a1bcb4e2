// A daemon that is behind its deliveries promises nothing that its table does not show.
#include "lockd/backlog.h"

#include <doctest/doctest.h>

#include <chrono>

#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;

// A single node whose messages go into a backlog.
struct BehindNode {
  BehindNode() {
    cluster.pass(5s);
    client = &cluster.open(0);
    cluster.standing_still.insert(0);
    ring = daemon.status(cluster.now).configuration;
    see_token();
  }

  void deliver() {
    while (const auto message = daemon.poll_multicast(evs::kMessageBytesMax)) {
      backlog.add(cluster.now, evs::Delivery{ring.members.front(), ring.id, ++sequence, 0,
                                             message->service, message->payload});
    }
    REQUIRE_FALSE(backlog.empty());
  }

  void see_token() {
    const evs::TokenEvidence evidence{ring.id, cluster.now, cluster.now, true};
    backlog.handle_evidence(cluster.now, &evidence);
  }

  void wait(base::Duration time) { cluster.now = cluster.now + time; }
  const State& table() const { return *daemon.replica().last_table(); }
  SessionId newest_session() const { return table().sessions().rbegin()->first; }

  Cluster cluster{1};
  Daemon& daemon = cluster.daemon(0);
  base::Duration clock{};  // A slice has room for two events.
  Backlog backlog{daemon, 300ms, 2ms, [this] { return clock += 1ms; }};
  Client* client = nullptr;
  evs::Configuration ring;
  std::uint64_t sequence = 1000;
};

TEST_CASE("a token renews the lease only once earlier deliveries are applied [safety rule 118]") {
  BehindNode node;
  const base::Duration whole = node.daemon.replica().lease_left(node.cluster.now);
  node.client->acquire("a");
  node.deliver();
  node.wait(100ms);
  node.see_token();
  node.client->acquire("b");
  node.deliver();
  node.wait(100ms);
  const auto left_after_token = [&] {
    node.see_token();
    return node.daemon.replica().lease_left(node.cluster.now);
  };
  CHECK(left_after_token() == whole - 200ms);
  node.backlog.apply_next(node.cluster.now);
  CHECK(left_after_token() == whole - 100ms);
  node.backlog.apply_next(node.cluster.now);
  CHECK(left_after_token() == whole);
}

TEST_CASE("a wait counts from when its mark is applied [safety rule 118]") {
  BehindNode node;
  const SessionId session = node.newest_session();
  node.daemon.order(node.cluster.now, Detached{session, kFirstGeneration});
  node.deliver();
  node.wait(250ms);
  node.backlog.apply_next(node.cluster.now);
  CHECK(node.daemon.replica().wait_left(node.cluster.now, session) >= node.cluster.config().lease);
}

TEST_CASE("an HTTP client is overdue by the delivery of its renewal [safety rule 118]") {
  const auto overdue_after = [](base::Duration delay) {
    BehindNode node;
    const Instant delivered = node.cluster.now;
    node.daemon.order(delivered, OpenHttp{HttpTicket{1}, {}, "caller", 1000, 2000, true, "", ""});
    node.deliver();
    node.wait(delay);
    node.backlog.apply_next(node.cluster.now);
    base::Duration time = delay;
    while (time < 5s && !node.daemon.replica().is_overdue(delivered + time, node.newest_session()))
      time += 10ms;
    return time;
  };
  REQUIRE(overdue_after(0ms) < 2s);
  CHECK(overdue_after(250ms) == overdue_after(0ms));
}

TEST_CASE("nothing is reported or sent while a ring change is queued [safety rule 119]") {
  BehindNode node;
  node.client->acquire("a");
  node.client->acquire("b");
  node.deliver();
  evs::ConfigurationChange change{node.ring, {}, {}, node.cluster.now};
  change.configuration.kind = evs::ConfigurationKind::transitional;
  node.backlog.add(node.cluster.now, change);
  node.backlog.apply_next(node.cluster.now);
  CHECK(node.daemon.status(node.cluster.now).configuration == node.ring);
  node.see_token();
  CHECK(node.daemon.replica().table() == nullptr);
  CHECK(node.daemon.clients().statistics().granted_told == 0);
  CHECK_FALSE(node.backlog.may_send(node.cluster.now));

  node.backlog.apply_all(node.cluster.now);
  CHECK(node.table().counts().locks == 2);
  CHECK(node.daemon.status(node.cluster.now).configuration == change.configuration);
}

TEST_CASE("the age of the oldest event slows the senders, and then the node [safety rule 120]") {
  BehindNode node;
  for (const char* name : {"a", "b", "c", "d", "e", "f"}) node.client->acquire(name);
  node.deliver();
  CHECK(node.backlog.may_send(node.cluster.now));
  node.wait(20ms);
  CHECK(node.backlog.is_congested(node.cluster.now));
  CHECK_FALSE(node.backlog.may_send(node.cluster.now));
  node.backlog.finish_turn(node.cluster.now);
  CHECK(node.table().counts().locks == 2);
  node.wait(300ms);
  node.backlog.finish_turn(node.cluster.now);
  CHECK(node.table().counts().locks == 6);
  CHECK_FALSE(node.backlog.is_congested(node.cluster.now));
}

TEST_CASE("a CHECK is answered from the table at its place in the order [safety rule 123]") {
  BehindNode node;
  const SessionId session = node.newest_session();
  node.daemon.order(node.cluster.now, Detached{session, kFirstGeneration});
  node.deliver();
  base::Buffer check = encode(RingMessage{node.ring.id, CheckSessions{1, {session}}});
  check.push_back(static_cast<std::byte>(PayloadKind::replica));
  node.backlog.add(node.cluster.now, evs::Delivery{node.ring.members.front(), node.ring.id,
                                                   ++node.sequence, 0, evs::Service::safe, check});
  node.backlog.apply_all(node.cluster.now);
  base::Buffer answer = node.daemon.poll_multicast(evs::kMessageBytesMax).value().payload;
  answer.pop_back();
  const RingMessage::Body result = decode_ring_message(answer).value().body;
  CHECK(std::get<CheckResult>(result).sessions.at(0).kind == CheckedSession::Kind::orphan);
}

}  // namespace
}  // namespace lockd::test
