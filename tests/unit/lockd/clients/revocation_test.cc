// What an administrator can do about a hung holder, and what ordinary users cannot do.
#include <doctest/doctest.h>

#include "tests/unit/lockd/clients/lease_rig.h"

namespace lockd::test {
namespace {

using protocol::Answer;

struct RevocationRig : LeaseRig {
  Answer revoke(const liblock::operations::Revoke& grant, std::uint32_t uid = 0) {
    return ask(*open(1, {}, uid).client, protocol::Revoke{{}, grant}).answer;
  }
  Answer revoke(const Holder& holder, bool force = false, std::uint32_t uid = 0) {
    return revoke({holder.welcome.session, holder.lock.request, holder.lock.token, force}, uid);
  }
  liblock::operations::Revoke first_grant_on(const std::string& name) {
    const auto page = query<protocol::ShowPage>(1, protocol::Show{1, "default", name});
    return {page.locks.at(0).session, page.locks.at(0).request, page.locks.at(0).token};
  }
};

TEST_CASE("a revoked lock is free after its deadline and the margin [safety rules 93, 94]") {
  RevocationRig rig;
  Holder holder = rig.hold(0, "a", 6s);
  const base::Duration deadline = holder.deadline;
  SUBCASE("the holder goes on asking for time") {
    REQUIRE(rig.revoke(holder) == Answer::done);
    CHECK(holder.client->next<protocol::Revoked>().value().cause ==
          "the lock was revoked by root on node 2");
  }
  SUBCASE("the holder tries to resume at its own daemon") {
    REQUIRE(rig.revoke(holder) == Answer::done);
    holder.client->hang_up(HangUp::broken);
    rig.cluster.pass(3s);
    rig.resume(holder, 0);
    CHECK(holder.client->next<protocol::Refused>().value().advice.starts_with(
        "the lock was revoked"));
  }
  SUBCASE("its daemon is down, and the holder tries to resume at another") {
    rig.cluster.kill(0);
    rig.cluster.form_all();
    REQUIRE(rig.revoke(holder) == Answer::done);
    rig.cluster.pass(3s);
    rig.resume(holder, 1);
    CHECK(holder.client->next<protocol::Refused>().value().advice.starts_with(
        "the lock was revoked"));
  }
  SUBCASE("its node is cut off during the revocation, and returns") {
    rig.cluster.form({0});
    rig.cluster.form({1, 2});
    REQUIRE(rig.revoke(holder) == Answer::done);
    rig.cluster.pass(1s);
    rig.cluster.form_all();
    CHECK(holder.client->next<protocol::Revoked>());
  }
  SUBCASE("the revocation overtakes a resume at its own daemon") {
    holder.client->hang_up(HangUp::broken);
    rig.cluster.unheard = {0};
    rig.resume(holder, 0);
    REQUIRE(rig.revoke(holder) == Answer::done);
    rig.cluster.unheard.clear();
    rig.cluster.settle();
  }
  rig.check_rival_waits_for(holder, "a", 500ms, true);
  CHECK(holder.deadline == deadline);
  CHECK(holder.client->closed);
}

TEST_CASE("a revocation is logged with its author on every node, and counted once") {
  RevocationRig rig;
  const Holder holder = rig.hold(0, "a");
  CHECK(rig.revoke(holder) == Answer::done);
  CHECK(rig.revoke(holder) == Answer::done);
  const auto reports = rig.events<RevokedGrant>();
  REQUIRE(reports.size() == 3);
  CHECK(reports[0].lock.resource == "a");
  CHECK(reports[0].author.node == base::NodeId{2});
  CHECK(reports[0].holder.node == base::NodeId{1});
  CHECK(rig.counter(0, "revocations") + rig.counter(1, "revocations") +
            rig.counter(2, "revocations") ==
        1);
  rig.await_rival("a");
  CHECK(rig.events<LostLocks>().at(0).cause == "the lock was revoked by root on node 2");
}

TEST_CASE("a late revocation hits nobody [safety rule 93]") {
  RevocationRig rig;
  Holder holder = rig.hold(0, "a");
  const Holder earlier = holder;
  SUBCASE("the same session holds the lock again") {
    RightsRig::give(*holder.client, holder.lock);
    holder.lock = RightsRig::take(*holder.client, "a");
  }
  SUBCASE("the lock has been converted") {
    rig.ask(*holder.client, protocol::Convert{{}, {holder.lock.request, protocol::Mode::pr}});
  }
  SUBCASE("another session holds it") {
    holder.client->hang_up();
    holder = rig.hold(0, "a");
  }
  CHECK(rig.revoke(earlier) == Answer::not_found);
  CHECK(LeaseRig::renew(holder) > 1s);
}

TEST_CASE("a session with other locks is revoked only by force, and gets no new lock") {
  RevocationRig rig;
  const Holder other = rig.hold(2, "b");
  Holder holder = rig.hold(0, "a");
  const base::RequestId wait = holder.client->acquire("b");
  CHECK(rig.revoke(holder) == Answer::in_use);
  CHECK(LeaseRig::renew(holder) > 1s);
  CHECK(rig.revoke(holder, true) == Answer::done);
  other.client->hang_up();
  CHECK_FALSE(holder.client->answer(wait));
  CHECK(rig.ask(*holder.client, protocol::KeepLock{{}, {holder.lock.request, 60'000}}).answer ==
        Answer::not_held);
  rig.await_rival("b");
}

TEST_CASE("a revoked session leaves no persistent lock behind [safety rule 94]") {
  RevocationRig rig;
  Holder holder = rig.open(0);
  const protocol::Reply granted = rig.ask(
      *holder.client,
      protocol::Acquire{{}, {"default", "a", protocol::Mode::ex, base::lock_flag::persistent}});
  holder.lock = {granted.request, granted.token};
  SUBCASE("it exits after the revocation") {
    CHECK(rig.revoke(holder) == Answer::done);
    holder.client->hang_up();
  }
  SUBCASE("it has exited before") {
    holder.client->hang_up();
    CHECK(rig.revoke(holder) == Answer::done);
  }
  const base::Duration now = rig.cluster.now.boot;
  CHECK(rig.await_rival("a") == now);
}

TEST_CASE("a revocation ends the minimum holds on its lock") {
  RevocationRig rig;
  const Holder holder = rig.hold(0, "a");
  for (int hold = 0; hold < 2; ++hold) {
    REQUIRE(
        rig.ask(*holder.client, protocol::KeepLock{{}, {holder.lock.request, 86'400'000}}).answer ==
        Answer::done);
  }
  SUBCASE("while the program runs") {}
  SUBCASE("after it has exited") {
    holder.client->hang_up();
  }
  // A null lock is a holder too, but revoking it changes nothing for the others.
  Holder bystander = rig.open(2);
  const protocol::Reply null = rig.ask(
      *bystander.client,
      protocol::Acquire{{}, {"default", "a", protocol::Mode::nl, base::lock_flag::expedite}});
  bystander.lock = {null.request, null.token};
  CHECK(rig.revoke(bystander) == Answer::done);
  CHECK(rig.cluster.daemon(2).replica().table()->minimum_holds().all().size() == 2);
  CHECK(rig.revoke(rig.first_grant_on("a")) == Answer::done);
  CHECK(rig.cluster.daemon(2).replica().table()->minimum_holds().all().empty());
  rig.await_rival("a");
}

TEST_CASE("only an owner of a node revokes, and never a daemon's own session [safety rule 93]") {
  RevocationRig rig;
  Holder holder = rig.hold(0, "a");
  CHECK(rig.revoke(holder, false, 1000) == Answer::not_permitted);
  CHECK(LeaseRig::renew(holder) > 1s);

  RightsRig::earn(*holder.client, "cached");
  const State& table = *rig.cluster.daemon(1).replica().table();
  const base::SessionId house = *table.houses().begin();
  const dlm::LockView entry = table.locks_of(house, 1).at(0);
  CHECK(rig.revoke({house, entry.lock.acquired_by, entry.token, true}) == Answer::not_permitted);
}

TEST_CASE("an ordinary user cannot use the lockspace of lockd-restart") {
  LeaseRig rig;
  Client& user = *rig.open(0, {}, 1000).client;
  const protocol::Acquire restart{{}, {"lockd", "restart", protocol::Mode::ex}};
  CHECK(rig.ask(user, restart).answer == Answer::not_permitted);
  CHECK(rig.ask(user,
                protocol::AcquireAll{{}, {0, {}, 0, {{"lockd", "restart", protocol::Mode::ex}}}})
            .answer == Answer::not_permitted);
  CHECK(rig.ask(user, protocol::JoinLockspace{{}, {protocol::JoinKind::create, 0600, "lockd"}})
            .answer == Answer::not_permitted);
  CHECK(rig.ask(*rig.open(1).client, restart).answer == Answer::granted);
}

}  // namespace
}  // namespace lockd::test
