// Sessions that choose their lease, and the limit that bounds it.
#include <doctest/doctest.h>

#include "liblock/client/busy_check.h"
#include "tests/unit/has.h"
#include "tests/unit/lockd/clients/lease_rig.h"

namespace lockd::test {
namespace {

TEST_CASE("a lease is granted, raised to the node's, or refused with a remedy [safety rule 87]") {
  LeaseRig rig;
  const auto granted = [&](protocol::WantedLease wanted) {
    return rig.open(0, wanted).client->next<protocol::LeaseGranted>().value().lease;
  };
  CHECK(granted({15s}) == 15s);
  CHECK(granted({100ms}) == 2s);
  CHECK(granted({60s, true}) == 15s);
  CHECK_FALSE(rig.open(0).client->next<protocol::LeaseGranted>());

  const auto refused = rig.open(0, {15001ms}).client->next<protocol::Refused>();
  REQUIRE(refused);
  CHECK(refused->error == protocol::Refusal::limit);
  CHECK(has(refused->advice, "limit of 15000 ms"));
  CHECK(has(refused->advice, "lease_max_ms"));
}

TEST_CASE("a lease is promised only when the majority's table has it [safety rule 87]") {
  LeaseRig rig;
  Client& client = rig.cluster.connect(0, 0);
  client.library.lease = {15s};
  client.answers_welcome = false;
  client.hello();
  Holder holder{&client};
  rig.cluster.unheard = {0};
  client.introduce();
  CHECK(LeaseRig::renew(holder) < 2s);
  rig.cluster.break_ring_while_sending(0);
  CHECK(LeaseRig::renew(holder) < 2s);

  // The node returns, and the request is ordered again.
  rig.cluster.unheard.clear();
  rig.cluster.form({1, 2});
  rig.cluster.form_all();
  CHECK(client.next<protocol::LeaseGranted>().value().lease == 15s);
  CHECK(LeaseRig::renew(holder) > 14s);
}

TEST_CASE("each session of a failed node is freed after its own lease [safety rule 88]") {
  LeaseRig rig;
  Holder longest = rig.hold(0, "longest", 15s);
  Holder middle = rig.hold(0, "middle", 5s);
  Holder usual = rig.hold(0, "usual");
  rig.cluster.kill(0);
  rig.cluster.form_all();
  rig.check_rival_waits_for(usual, "usual");
  rig.check_rival_waits_for(middle, "middle");
  rig.check_rival_waits_for(longest, "longest");
}

TEST_CASE("the job of a failed node is not busy at any time until its lock is free") {
  LeaseRig rig;
  const Holder holder = rig.hold(0, "job");
  const auto is_busy = [&] {
    const auto page = rig.query<protocol::ShowPage>(2, protocol::Show{1, "default", "job"});
    REQUIRE(page.locks.size() == 1);
    REQUIRE_FALSE(page.stale);
    return liblock::BusyCheck().is_busy(page);
  };
  CHECK(is_busy());
  rig.cluster.kill(0);
  rig.cluster.form_all();
  CHECK_FALSE(is_busy());

  rig.cluster.unheard = {1};  // This node would send the PURGE.
  rig.cluster.pass(3s);
  CHECK_FALSE(is_busy());
  CHECK(rig.cluster.daemon(2).replica().table()->find(holder.welcome.session)->dead());
}

TEST_CASE("list and show mark a holder as orphaned from its session's end until its lock is free") {
  LeaseRig rig;
  const Holder holder = rig.hold(0, "job");
  const auto check_orphaned = [&](bool expected) {
    const auto list = rig.query<protocol::ListPage>(2, protocol::List{1, "default", "job", 0});
    REQUIRE(list.items.size() == 1);
    CHECK(list.items[0].orphaned == expected);
    const auto show = rig.query<protocol::ShowPage>(2, protocol::Show{1, "default", "job"});
    REQUIRE(show.locks.size() == 1);
    CHECK(show.locks[0].orphaned == expected);
  };
  check_orphaned(false);

  rig.cluster.kill(0);
  rig.cluster.form_all();
  rig.cluster.unheard = {1};  // This node would send the PURGE.
  rig.cluster.pass(3s);
  check_orphaned(true);
  CHECK(rig.cluster.daemon(2).replica().table()->find(holder.welcome.session)->dead());
}

TEST_CASE("a daemon waits for the whole lease of a client that has gone quiet [safety rule 88]") {
  LeaseRig rig;
  Holder holder = rig.hold(0, "a", 6s);
  SUBCASE("it is silent") {}
  SUBCASE("it is silent while the ring changes") {
    rig.cluster.pass(3s);
    rig.cluster.form({0, 2});
  }
  SUBCASE("its connection is broken") {
    holder.client->hang_up(HangUp::broken);
  }
  SUBCASE("it resumes elsewhere, and the connection breaks before it asks for its lease") {
    rig.resume(holder, 1, false);
    holder.client->hang_up(HangUp::broken);
  }
  rig.check_rival_waits_for(holder, "a");
}

TEST_CASE("a program with a long lease frees its locks at once when it exits") {
  LeaseRig rig;
  rig.hold(0, "a", 15s).client->hang_up();
  const base::Duration exited = rig.cluster.now.boot;
  CHECK(rig.await_rival("a") == exited);
}

TEST_CASE("a long lease outlasts a partition, a lost quorum and a restart") {
  LeaseRig rig;
  Holder holder = rig.hold(0, "a", 15s);
  SUBCASE("a partition") {
    rig.cluster.form({0});
    rig.cluster.form({1, 2});
    rig.cluster.pass(12s);
    rig.cluster.form_all();
  }
  SUBCASE("a lost quorum") {
    for (const std::size_t node : {0U, 1U, 2U}) rig.cluster.form({node});
    rig.cluster.pass(12s);
    rig.cluster.form_all();
  }
  SUBCASE("a restart") {
    rig.cluster.kill(0);
    rig.cluster.form_all();
    rig.cluster.pass(12s);
    rig.cluster.start(0);
    rig.cluster.form_all();
    rig.resume(holder, 0);
  }
  CHECK(rig.cluster.now.boot < holder.deadline);
  CHECK(LeaseRig::renew(holder) > 14s);
  CHECK(rig.cluster.daemon(1).replica().table()->locks().count_of(holder.welcome.session) == 1);
  CHECK(rig.events<LostLocks>().empty());
}

TEST_CASE("daemons that restart together wait briefly for the node that has the table") {
  LeaseRig rig;
  Holder holder = rig.hold(0, "a", 15s);
  rig.cluster.kill(1);
  rig.cluster.kill(2);
  rig.cluster.form_all();
  rig.cluster.start(1);
  rig.cluster.start(2);
  rig.cluster.form({1, 2});
  SUBCASE("it arrives, and its job goes on") {
    rig.cluster.pass(1s);
    rig.cluster.form_all();
    CHECK(LeaseRig::renew(holder) > 14s);
  }
  SUBCASE("it stays away, and the first grant comes no later") {
    rig.cluster.pass(kDefaultTableWait + 100ms);
    rig.check_rival_waits_for(holder, "a");
  }
}

TEST_CASE("the margin covers the drift over a long lease [safety rule 88]") {
  LeaseRig rig(10min);
  Client& client = *rig.open(0, {10min}).client;
  base::Duration margin{0};
  while (const auto told = client.next<protocol::Margin>()) margin = told->margin;
  CHECK(margin >= rig.cluster.config().wait_for(10min) - 10min + rig.cluster.config().lease_margin);
}

TEST_CASE("a session with a longer lease than its node gets no cached lock [safety rule 89]") {
  LeaseRig rig;
  const auto is_cached = [](const Holder& holder, const std::string& name) {
    RightsRig::earn(*holder.client, name);
    return RightsRig::take(*holder.client, name).under_right;
  };
  CHECK(is_cached(rig.open(0, {1s}), "short"));
  Holder holder = rig.open(0, {15s});
  CHECK_FALSE(is_cached(holder, "long"));

  // The earlier promise stands, whatever the client asks for now.
  holder.client->library = kCaches;
  rig.resume(holder, 1);
  CHECK_FALSE(is_cached(holder, "resumed"));
}

TEST_CASE("a cold start waits for every lease that may be running [safety rule 90]") {
  LeaseRig rig;
  Holder holder = rig.hold(0, "a", 15s);
  SUBCASE("the limit is lowered while all nodes are down") {
    rig.limit = 2s;
  }
  SUBCASE("the limit has been lowered under a running session") {
    rig.set_limit(2s);
    CHECK(LeaseRig::renew(holder) > 14s);
  }
  SUBCASE("the cold start is interrupted by another") {
    rig.limit = 2s;
    rig.restart_all();
    rig.cluster.pass(100ms);
  }
  rig.restart_all();
  rig.check_rival_waits_for(holder, "a");
}

TEST_CASE("the waits fall again when no long lease is running [safety rule 90]") {
  LeaseRig rig;
  const Holder holder = rig.hold(0, "a", 15s);
  rig.set_limit(2s);
  CHECK(rig.open(0, {3s}).client->next<protocol::Refused>());
  CHECK(rig.cluster.record(1).lease_max == 15s);
  holder.client->hang_up();
  CHECK(rig.cluster.record(1).lease_max == 2s);

  // One node runs for a while with a long lease of its own.
  for (const base::Duration lease : {10s, 2s}) {
    rig.cluster.configure = [=](std::size_t, ReplicaConfig& config) { config.lease = lease; };
    rig.cluster.start(1);
    rig.cluster.form_all();
    CHECK(rig.cluster.record(0).lease_max == lease);
  }
  const auto leases = rig.query<protocol::Leases>(0, protocol::LeasesQuery{});
  CHECK(leases.limit == 2s);
  CHECK(leases.failover_wait < 2100ms);
  CHECK(leases.cold_start_wait < 2100ms);
}

TEST_CASE("a raised limit applies without the loss of a lock") {
  LeaseRig rig(2s);
  Holder holder = rig.hold(0, "a");
  rig.set_limit(2min);
  CHECK(LeaseRig::renew(holder) > 1s);
  const Holder patient = rig.open(1, {2min});
  const protocol::LeasesQuery query{1, {holder.welcome.session, patient.welcome.session, {}}};
  CHECK(rig.query<protocol::Leases>(2, query).sessions ==
        std::vector<protocol::SessionLease>{{2s, false, 1}, {2min, false, 0}, {}});
}

TEST_CASE("only the first founding of a new uuid skips the wait for the limit [safety rule 91]") {
  for (const bool new_uuid : {false, true}) {
    Cluster cluster(3);
    cluster.configure = [=](std::size_t node, ReplicaConfig& config) {
      config.lease_limit = 15s;
      config.new_uuid = new_uuid && node == 1;
    };
    const auto time_to_start = [&] {
      for (const std::size_t node : {0U, 1U, 2U}) cluster.start(node);
      cluster.form_all();
      const base::Duration start = cluster.now.boot;
      while (cluster.daemon(0).replica().table()->cold()) cluster.pass(100ms);
      return std::chrono::floor<std::chrono::seconds>(cluster.now.boot - start);
    };
    for (const std::size_t node : {0U, 1U, 2U}) cluster.record(node).lease_max = 15s;
    CHECK(time_to_start() == (new_uuid ? 2s : 15s));
    CHECK(time_to_start() == 15s);
  }
}

}  // namespace
}  // namespace lockd::test
