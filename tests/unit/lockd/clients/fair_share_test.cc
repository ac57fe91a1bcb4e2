// No user and no agent can use up the connections, EVS instances, process groups or memory of a
// daemon, or its turns on the ring.
#include "lockd/clients/connections/fair_share.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/has.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

Peer local_user(std::uint32_t uid) {
  return {uid, uid, 1};
}

base::GroupKey numbered_group(std::size_t number) {
  base::GroupKey group;
  std::ranges::copy(base::bytes_of("g" + std::to_string(number)), group.bytes.begin());
  return group;
}

// A daemon outside any ring, with small limits. Its clients only connect.
class SmallDaemon {
 public:
  static constexpr std::size_t kLimit = 300;

  // Connects until the daemon refuses, and returns how many connections it accepted.
  std::size_t fill(const Peer& peer) {
    for (std::size_t accepted = 0;; ++accepted) {
      daemon_.handle_connect({}, ConnectionId{++last_}, peer);
      if (const auto refusal = daemon_.poll_output()) {
        advice = base::text_of(refusal->bytes);
        return accepted;
      }
    }
  }

  std::string advice;  // The frame of the last refusal.

 private:
  static DaemonConfig config() {
    ReplicaConfig replica;
    replica.self = base::NodeId{1};
    replica.nodes.push_back({replica.self, 1, false});
    DaemonConfig config = DaemonConfig::from(replica);
    config.sessions.connections_max = config.sessions.agent_connections_max = kLimit;
    return config;
  }

  Daemon daemon_{
      config(), {base::NodeId{1}, base::Incarnation{1}}, std::nullopt, [] { return Secret(); }};
  std::uint64_t last_ = 0;
};

struct SharedNode {
  Cluster cluster;
  std::uint32_t last_pid = 0;

  SharedNode() : cluster(1) {
    cluster.form_all();
    cluster.pass(5s);
  }

  Client& open(const Peer& peer) {
    Client& client = cluster.connect(0, peer);
    client.hello(protocol::HelloKind::evs);
    return client;
  }

  std::size_t open_all(const Peer& peer) {
    std::size_t opened = 0;
    while (!open(peer).closed) ++opened;
    return opened;
  }

  bool enter(Client& client, const base::GroupKey& group) {
    client.send(protocol::EvsEnter{1, group, ++last_pid, "program", ""});
    return !client.next<protocol::EvsDenied>();
  }

  // Enters ever new groups until the user's share is used up.
  std::size_t enter_all(std::uint32_t uid) {
    std::size_t entered = 0;
    for (;;) {
      Client& client = open(local_user(uid));
      for (std::size_t i = 0; i < evs::kGroupsMax; ++i, ++entered) {
        if (!enter(client, numbered_group(last_pid))) return entered;
      }
    }
  }
};

}  // namespace

TEST_CASE("every entry of a table can be used, however small its limit is") {
  for (std::size_t limit = 1; limit < 200; ++limit) {
    CHECK(is_within_share(limit, limit - 1, 0));
    CHECK_FALSE(is_within_share(limit, limit, 0));
  }
}

TEST_CASE_FIXTURE(SmallDaemon, "an agent that takes all connections it can leaves some to others") {
  CHECK(fill(peer_behind("web1", 1001, 1)) == 236);
  CHECK(has(advice, "agent web1 has 236 of the 300 connections"));
  CHECK(has(advice, "clients in [agents]"));
  CHECK(fill(peer_behind("web1", 0, 1)) == 0);
  CHECK(fill(peer_behind("web2", 0, 1)) == 48);
  CHECK(fill(peer_behind("web3", 0, 1)) == 9);
  CHECK(fill(local_user(1000)) == 236);
}

TEST_CASE_FIXTURE(SmallDaemon, "a user who takes all connections it can leaves some to others") {
  CHECK(fill(local_user(1000)) == 236);
  CHECK(has(advice, "connections in [limits]"));
  CHECK(fill(local_user(1001)) == 48);
  CHECK(fill(local_user(0)) > kLimit - 236 - 48);
}

TEST_CASE_FIXTURE(SharedNode,
                  "agents leave EVS instances to other users, and root always has its own") {
  const InstancesConfig limits;
  for (int agent = 0; agent < 6; ++agent) {
    CHECK(open_all(peer_behind("web" + std::to_string(agent), 0, 1)) > 0);
  }
  CHECK(open_all(local_user(1000)) > 0);
  for (std::uint32_t uid = 1001; open_all(local_user(uid)) > 0;) ++uid;
  CHECK(cluster.daemon(0).instances().size() == limits.instances_max);
  CHECK(open_all(local_user(0)) == limits.instances_per_privileged_user_max);
}

TEST_CASE_FIXTURE(SharedNode,
                  "a user who enters all groups it can leaves some to others and to root") {
  cluster.unheard = {0};  // Thousands of views would only cost time.
  CHECK(enter_all(1000) == 3225);
  CHECK(enter_all(1001) == 645);
  for (std::uint32_t uid = 1002; enter_all(uid) > 0;) ++uid;
  CHECK(enter_all(0) >= evs::kProcessLimits.all / 64);
}

TEST_CASE_FIXTURE(SharedNode,
                  "a user who crowds one group leaves room in it for others and for root") {
  cluster.unheard = {0};  // A thousand views would only cost time.
  const auto crowd = [&](std::uint32_t uid) {
    for (std::size_t entered = 0;;) {
      Client& client = open(local_user(uid));
      for (std::size_t i = 0; i < evs::kGroupsMax; ++i, ++entered) {
        if (!enter(client, numbered_group(0))) return entered;
      }
    }
  };
  CHECK(crowd(1000) == 806);
  CHECK(crowd(1001) == 161);
  for (std::uint32_t uid = 1002; crowd(uid) > 0;) ++uid;
  CHECK(crowd(0) > 0);
}

TEST_CASE_FIXTURE(SharedNode, "a user's share of process groups returns when its programs end") {
  Client& first = open(local_user(1000));
  REQUIRE(enter(first, numbered_group(0)));
  cluster.unheard = {0};
  REQUIRE(enter_all(1000) > 0);
  REQUIRE_FALSE(enter(open(local_user(1000)), numbered_group(0)));
  cluster.unheard.clear();
  first.hang_up();
  CHECK(enter(open(local_user(1000)), numbered_group(0)));
}

TEST_CASE_FIXTURE(SharedNode, "one user's stalled readers leave memory for the reader of another") {
  const auto stalled_reader = [&](std::uint32_t uid, const base::GroupKey& group) {
    Client& client = open(local_user(uid));
    REQUIRE(enter(client, group));
    client.reads = false;
  };
  const auto deliver = [&](const base::GroupKey& group, int megabytes) {
    evs::Delivery delivery;
    evs::encode_group_message(std::span(&group, 1), base::Buffer(1 << 20), delivery.payload);
    delivery.payload.push_back(static_cast<std::byte>(PayloadKind::group));
    for (int i = 0; i < megabytes; ++i) cluster.daemon(0).handle_event(cluster.now, delivery);
  };
  const auto cut_off = [&] { return cluster.daemon(0).clients().statistics().slow_readers; };
  for (int i = 0; i < 12; ++i) stalled_reader(1000, numbered_group(0));
  stalled_reader(1001, numbered_group(1));
  deliver(numbered_group(0), 30);
  REQUIRE(cut_off() == 12);
  deliver(numbered_group(1), 16);
  CHECK(cut_off() == 12);
}

TEST_CASE("users take turns at the ring, however many instances each one has") {
  const InstancesConfig config;
  Instances instances(config, {});
  const std::vector groups{numbered_group(0)};
  const std::string senders = "abcz";  // The last one belongs to another user.
  for (const char sender : senders) {
    const ConnectionId id{static_cast<std::uint64_t>(sender)};
    REQUIRE(instances.open(id, sender == 'z' ? 1001 : 1000));
    for (int i = 0; i < 2; ++i) {
      REQUIRE(instances.multicast(id, {{}, groups, base::bytes_of(std::string(1, sender))}));
    }
  }
  std::string order;
  while (const auto next = instances.poll_multicast(config.ring_queue_bytes_max)) {
    order += static_cast<char>(next->message.back());
    instances.check_invariants();
  }
  CHECK(order == "azbzcabc");
}

}  // namespace lockd::test
