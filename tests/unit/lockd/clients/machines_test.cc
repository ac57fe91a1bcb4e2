// A failure belongs to a machine, and only that machine is fenced for it.
#include "tests/unit/lockd/clients/recovery_rig.h"

namespace lockd::test {
namespace {

const base::RetainingLockspace kOpenToAll{.name = "default", .repair = true, .trust_exits = true};

protocol::ChangeMember removal_of_host() {
  protocol::ChangeMember request;
  request.change = protocol::MemberChange::remove;
  request.node = RecoveryRig::kHostId;
  return request;
}

Holder open_forwarded(RecoveryRig& rig) {
  Holder holder{&rig.cluster.connect(RecoveryRig::kHost, Peer{0, 0, 41}, ++rig.processes)};
  holder.client->pid = 42;
  holder.client->hello();
  return holder;
}

TEST_CASE("nothing that happens to the next machine covers the old one [safety rules 129, 130]") {
  RecoveryRig rig(kOpenToAll);
  const RecoveryRig::Program old = rig.run();
  rig.take_away();
  CHECK(rig.failure().targets == RecoveryRig::Targets{{RecoveryRig::kHostId, false}});
  rig.install(RecoveryRig::kHost);
  rig.bring_back();
  CHECK(rig.listing().machines.at(RecoveryRig::kHost).replaced);
  rig.take_away();
  CHECK(rig.confirm_fencing(rig.listing().ticket) == protocol::Answer::not_found);
  CHECK(rig.failure().presence == protocol::Presence::unknown);
  CHECK(rig.failure().targets.empty());
  CHECK_FALSE(rig.failure().harmless);
}

TEST_CASE("a ticket from before a machine was recorded does not cover it [safety rule 130]") {
  RecoveryRig rig(kOpenToAll);
  rig.take_away();
  rig.install(RecoveryRig::kHost);
  rig.cluster.start(RecoveryRig::kHost);
  rig.cluster.form_all();
  const RecoveryRig::Program program = rig.run();
  const protocol::Retention before = rig.listing();
  REQUIRE_FALSE(before.machines.at(RecoveryRig::kHost).replaced);
  rig.pass(1s);
  rig.take_away();
  CHECK(rig.confirm_fencing(before.ticket) == protocol::Answer::not_found);
  CHECK(rig.confirm_fencing(rig.listing().ticket) == protocol::Answer::done);
}

TEST_CASE("a removed machine can be fenced while its id is unused [safety rule 130]") {
  RecoveryRig rig(kOpenToAll);
  const RecoveryRig::Program program = rig.run();
  rig.take_away();
  REQUIRE(rig.change(removal_of_host()).empty());
  CHECK(rig.failure().targets.empty());
  CHECK(rig.confirm_fencing(rig.listing().ticket) == protocol::Answer::done);
}

TEST_CASE("a forwarded or moved session has no machine [safety rule 129]") {
  RecoveryRig rig(kOpenToAll);
  SUBCASE("a forwarded one") {
    RightsRig::take(*open_forwarded(rig).client, "a");
  }
  SUBCASE("a moved one") {
    Holder holder = rig.hold(RecoveryRig::kHost, "a");
    rig.resume(holder, 2);
    rig.resume(holder, RecoveryRig::kHost);
  }
  rig.take_away();
  rig.host().reboot();
  rig.bring_back();
  CHECK(rig.confirm_fencing(rig.listing().ticket) == protocol::Answer::not_found);
  CHECK_FALSE(rig.failure().harmless);
}

TEST_CASE("a lockspace for members only admits no other holder [safety rule 135]") {
  RecoveryRig rig(kOpenToAll);
  const Holder remote = open_forwarded(rig);
  const RightsRig::Lock lock = RightsRig::take(*remote.client, "a");
  CHECK(rig.mark(RecoveryRig::recipe()).find("not on a member's machine") != std::string::npos);
  RightsRig::give(*remote.client, lock);
  REQUIRE(rig.mark(RecoveryRig::recipe()).empty());
  Client& behind_agent = rig.cluster.connect(0, peer_behind("db7", 0, 5));
  behind_agent.hello();
  for (Client* client : {remote.client, &behind_agent}) {
    const protocol::Reply reply = client->answer(client->acquire("a")).value();
    CHECK(reply.answer == protocol::Answer::not_permitted);
    CHECK(reply.advice.find("run the program on a node") != std::string::npos);
  }

  Holder local = rig.hold(RecoveryRig::kHost, "a");
  rig.resume(local, 2);
  CHECK(local.client->next<protocol::Refused>().has_value());
}

TEST_CASE("a machine that may have holders stays in the member set [safety rules 134, 135]") {
  RecoveryRig rig;
  const RecoveryRig::Program program = rig.run();
  rig.take_away();
  CHECK(rig.change(removal_of_host()).find("unconfirmed failures") != std::string::npos);
  rig.install(RecoveryRig::kHost);
  rig.bring_back();
  rig.start_cold();
  CHECK(rig.change(removal_of_host()).find("unconfirmed failures") != std::string::npos);
  CHECK_FALSE(rig.listing().machines.at(RecoveryRig::kHost).replaced);
  rig.cluster.daemon(RecoveryRig::kHost).order(rig.cluster.now, HolderGone{{rig.failure().id}});
  rig.pass(100ms);
  CHECK(rig.failure().awaited == std::vector{RecoveryRig::kHostId});

  rig.confirm_fencing(rig.listing().ticket);
  rig.pass(1s);
  CHECK(rig.listing().machines.at(RecoveryRig::kHost).replaced);
}

TEST_CASE("a recovered cluster has no lockspace for members only [safety rule 135]") {
  RecoveryRig lost;
  Cluster recovered(1);
  recovered.configure = [&](std::size_t, ReplicaConfig& config) {
    config.inherited = lost.cluster.daemon(0).replica().member_set();
  };
  recovered.kill(0);
  recovered.record(0) = initial_record(recovered.config().cluster, {}, base::NodeId{1});
  recovered.start(0);
  const auto marks = recovered.daemon(0).replica().member_set()->settings.retaining;
  CHECK(marks == std::vector{kOpenToAll});
}

TEST_CASE(
    "a returned node is rebooted only for a loss, and if it can be spared [safety rule 136]") {
  RecoveryRig rig;
  const RecoveryRig::Program program = rig.run();
  const RecoveryRig::Targets reboot{{RecoveryRig::kHostId, true}};
  SUBCASE("after an outage") {
    rig.take_away();
    rig.bring_back();
    CHECK(rig.failure().targets == reboot);
    rig.cluster.kill(2);
    rig.cluster.form_all();
  }
  SUBCASE("after an orderly stop") {
    rig.cluster.daemon(RecoveryRig::kHost).stop(rig.cluster.now);
    rig.pass(100ms);
    rig.take_away();
    CHECK(rig.failure().targets.empty());
    rig.bring_back();
    CHECK(rig.failure().targets == reboot);
    rig.confirm_fencing(rig.listing().ticket);
  }
  SUBCASE("after a request to retain a valid lock") {
    rig.ask(*program.client,
            protocol::Release{{},
                              {program.lock.request, program.lock.token,
                               base::lock_flag::lost | base::lock_flag::abandoned}});
    rig.pass(3s);
    REQUIRE(rig.failure().stage == base::FailureStage::fencing);
  }
  CHECK(rig.failure().targets.empty());
}

TEST_CASE("machines and awaited nodes are part of the table's image [safety rule 129]") {
  RecoveryRig rig;
  const RecoveryRig::Program program = rig.run();
  rig.start_cold();
  const Holder holder = rig.open(RecoveryRig::kHost);
  base::Buffer image;
  rig.table().serialize(image);
  const State loaded = State::deserialize(image).value();
  CHECK(loaded.digest() == rig.table().digest());
  CHECK(loaded.find(holder.welcome.session)->host.boot == rig.host().boot);
  CHECK(loaded.failures().all().begin()->second.awaited == std::vector{RecoveryRig::kHostId});
}

}  // namespace
}  // namespace lockd::test
