// What whole daemons order, report and advise in a retaining lockspace.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/unit/lockd/clients/lease_rig.h"

namespace lockd::test {
namespace {

using base::FailureCause;
using Causes = std::vector<FailureCause>;

struct RetainingRig : LeaseRig {
  explicit RetainingRig(bool marked = true) : LeaseRig(4s) {
    cluster.pass(5s);
    if (marked) mark();
  }

  void mark() {
    const protocol::SetRetention wish{1, {"default", true, true, true}};
    for (int turns = 0;
         query<protocol::ChangeAnswer>(0, wish).outcome != protocol::ChangeOutcome::done; ++turns) {
      REQUIRE(turns < 100);
      if (cluster.daemon(0).poll_new_ring()) cluster.form_all();
      cluster.pass(10ms);
    }
  }

  const State& table() { return *cluster.daemon(2).replica().table(); }
  SessionId failure() {
    REQUIRE(causes().size() == 1);
    return table().failures().all().begin()->first;
  }
  Causes causes() {
    Causes found;
    for (const auto& [id, one] : table().failures().all()) found.push_back(one.cause);
    return found;
  }

  template <typename What>
  protocol::Reply order(Client& client, const What& what) {
    return ask(client, protocol::Asked<What>{{}, what});
  }
  void check_advice(Client& client, const auto& what, const std::string& text) {
    const std::string advice = order(client, what).advice;
    CHECK_MESSAGE(advice.find(text) != std::string::npos, advice);
  }

  Client& gateway() {
    Client& client = cluster.connect(0, 0);
    client.send(protocol::ActFor{"billing"});
    client.hello(protocol::HelloKind::query);
    return client;
  }
};

namespace operations = liblock::operations;

TEST_CASE("retaining: CLOSE says how the session has ended") {
  RetainingRig rig;
  Client& client = *rig.hold(0, "a").client;
  Causes expected{FailureCause::lost};
  SUBCASE("a close") {
    client.send(protocol::Close{});
    expected.clear();
  }
  SUBCASE("an exit") {
    client.hang_up();
    expected = {FailureCause::died};
  }
  SUBCASE("a close after a loss") {
    client.send(protocol::Close{true});
  }
  SUBCASE("an exit after a loss") {
    client.send(protocol::LocksLost{1, {}});
    client.hang_up();
  }
  SUBCASE("an exit near the deadline") {
    rig.cluster.pass(1500ms);
    client.hang_up();
  }
  SUBCASE("a broken connection") {
    client.hang_up(HangUp::broken);
  }
  SUBCASE("silence") {}
  rig.cluster.pass(3s);
  CHECK(rig.causes() == expected);
  CHECK(rig.counter(1, "failures") == expected.size());
  CHECK(rig.counter(1, "locks_retained") == expected.size());
  CHECK(rig.events<NewFailure>().size() == 3 * expected.size());
}

TEST_CASE("retaining: a close does not change the meaning of a release that is not ordered yet") {
  RetainingRig rig;
  const Holder holder = rig.hold(0, "a");
  base::LockFlags flags = base::lock_flag::lost;
  Causes expected{FailureCause::lost};
  SUBCASE("the lock was lost") {}
  SUBCASE("its work was aborted") {
    flags = base::lock_flag::aborted;
    expected = {FailureCause::died};
  }

  // The daemon submits no request while it resumes a session that has become an orphan.
  rig.cluster.break_ring(0);
  rig.cluster.form({1, 2});
  rig.cluster.send_room = ReplicaConfig().chunk_bytes;
  rig.cluster.form_all();
  holder.client->send(protocol::Release{{RequestId{9}, {}, rig.cluster.now},
                                        {holder.lock.request, holder.lock.token, flags}});
  REQUIRE(rig.causes().empty());
  holder.client->send(protocol::Close{});
  rig.cluster.send_room = evs::kMessageBytesMax;
  rig.cluster.pass(50ms);
  CHECK(rig.causes() == expected);
}

TEST_CASE("retaining: an exit does not retain a lock whose ordinary release is not ordered yet") {
  RetainingRig rig;
  const Holder holder = rig.hold(0, "a");
  rig.cluster.unheard = {0};
  REQUIRE_FALSE(
      holder.client->answer(holder.client->release(holder.lock.request, holder.lock.token)));
  holder.client->hang_up();
  rig.cluster.unheard.clear();
  rig.cluster.settle();
  CHECK(rig.table().counts().locks == 0);
}

TEST_CASE("retaining: a keep-alive withdraws the confirmation that its machine was fenced") {
  RetainingRig rig;
  Peer machine;
  machine.uid = kFirstUidOfAgents;
  machine.agent = "web";
  Client& remote = rig.cluster.connect(0, machine, 9);
  remote.hello();
  RightsRig::take(remote, "a");
  const auto is_fenced = [&] {
    return std::ranges::any_of(rig.table().failures().suspects(),
                               [](const auto& one) { return one.second.fenced; });
  };
  rig.order(*rig.open(1).client, operations::ConfirmFencing{{}, "web", rig.table().next_token()});
  REQUIRE(is_fenced());
  remote.keepalive();
  CHECK_FALSE(is_fenced());
  CHECK(rig.table().counts().locks == 1);
}

TEST_CASE("retaining: a mark stays while it protects a failure or an unreachable holder") {
  RetainingRig rig;
  const auto refusal = [&](const protocol::SetRetention& wish) {
    const auto answer = rig.query<protocol::ChangeAnswer>(0, wish);
    return answer.outcome == protocol::ChangeOutcome::refused ? answer.text : "";
  };
  const protocol::SetRetention off{1, {"default"}, false, 0, true};
  const protocol::SetRetention without_repair{1, {"default", true}, true, 0, true};
  rig.hold(1, "a");
  CHECK(refusal(off).empty());
  rig.cluster.kill(1);
  rig.cluster.form({0, 2});
  CHECK(refusal(off).find("unreachable") != std::string::npos);
  CHECK(refusal(without_repair).empty());
  rig.cluster.pass(5s);
  CHECK(refusal(without_repair).find("--repair") != std::string::npos);
}

TEST_CASE("retaining: the release of a lost lock leaves no cache entry") {
  RetainingRig rig(false);
  Client& client = *rig.open(0).client;
  for (int i = 0; i < 4; ++i) {
    const auto lock = RightsRig::take(client, "a");
    CHECK(rig.order(client, operations::Release{lock.request, lock.token, base::lock_flag::lost})
              .answer == protocol::Answer::released);
  }
  CHECK(rig.table().counts().rights == 0);
}

TEST_CASE("retaining: a mark recalls cached and lent locks, and no more are cached") {
  RetainingRig rig(false);
  Client& client = rig.cluster.open(1, 0, 1, kBorrows);
  RightsRig::earn(client, "lent", 4);
  REQUIRE(client.next<protocol::Lent>());
  RightsRig::earn(client, "unused");
  REQUIRE(rig.table().counts().rights == 2);
  rig.mark();
  CHECK(rig.table().counts().rights == 0);
  RightsRig::earn(client, "lent", 4);
  CHECK_FALSE(RightsRig::take(client, "lent").under_right);
}

TEST_CASE("retaining: a program behind an agent learns why it cannot join") {
  RetainingRig rig;
  Client& client = rig.cluster.connect(0, peer_behind("db7", 0, 1));
  client.hello();
  rig.check_advice(client, operations::JoinLockspace{protocol::JoinKind::open, 0, "default"},
                   "run the program on a node");
}

TEST_CASE("retaining: an HTTP session frees locks only before its deadline") {
  RetainingRig rig;
  Client& gateway = rig.gateway();
  gateway.send(protocol::HttpOpen{1, 4000, false, "job", "192.0.2.1"});
  const auto opened = gateway.next<protocol::HttpAnswer>().value();
  const auto operate = [&](HttpOperation::Kind kind, std::uint64_t lock) {
    gateway.send(protocol::HttpOperate{
        {1, opened.key}, {}, {{kind, RequestId{lock}, "default", std::to_string(lock)}}});
    REQUIRE(gateway.next<protocol::HttpAnswer>().value().error == protocol::HttpError::none);
  };
  for (const std::uint64_t lock : {1U, 2U, 3U}) operate(HttpOperation::Kind::lock, lock);
  rig.cluster.pass(opened.valid_for * 9 / 10 - 300ms);
  operate(HttpOperation::Kind::release, 1);
  CHECK(rig.causes().empty());
  rig.cluster.pass(200ms);
  operate(HttpOperation::Kind::release, 2);
  gateway.send(protocol::HttpClose{{1, opened.key}});
  CHECK(rig.counter(1, "locks_retained") == 2);
}

TEST_CASE("retaining: a daemon announces its stop in each epoch, and waits until that is ordered") {
  RetainingRig rig;
  Daemon& daemon = rig.cluster.daemon(1);
  rig.cluster.unheard = {1};
  daemon.stop(rig.cluster.now);
  CHECK_FALSE(daemon.may_leave(rig.cluster.now));
  SUBCASE("the ring works") {
    rig.cluster.unheard.clear();
    rig.cluster.settle();
    CHECK(daemon.may_leave(rig.cluster.now));
    CHECK(rig.table().failures().stopped().size() == 1);
    rig.cluster.form_all();
    CHECK(rig.table().failures().stopped().size() == 1);
  }
  SUBCASE("the ring is stuck") {
    rig.cluster.pass(1s);
    CHECK(daemon.may_leave(rig.cluster.now));
  }
}

TEST_CASE("retaining: each refusal says what to do, and a repeated adoption has the same result") {
  using Step = operations::Recover::Step;
  RetainingRig rig;
  rig.hold(0, "a").client->send(protocol::Close{true});
  const SessionId id = rig.failure();
  const dlm::LockView lock = rig.table().locks_of(id, 1).at(0);
  operations::Acquire adoption{"default", "a"};
  adoption.adopts = {id, lock.lock.acquired_by};
  Holder repairer = rig.open(1);
  Client& client = *repairer.client;
  rig.check_advice(client, operations::Recover{"default", SessionId{1}}, "has no failure 1");
  rig.check_advice(client, operations::Recover{"default", id, Step::finish}, "failures confirm");
  rig.check_advice(client, operations::ConfirmFencing{{}, "db7", UINT64_MAX}, "has not issued");
  rig.check_advice(client, operations::ConfirmFencing{{}, "db7", 1}, "nothing was confirmed");
  rig.check_advice(client, operations::Revoke{id, lock.lock.acquired_by, lock.token}, "retained");
  rig.order(client, operations::Recover{"default", id, Step::tokens_checked});
  CHECK(rig.events<RecoveryStep>().at(0).author.node == repairer.welcome.node);
  rig.check_advice(client, adoption, "try again later");
  rig.cluster.pass(3s);

  const protocol::Reply first = rig.order(client, adoption);
  REQUIRE(first.answer == protocol::Answer::granted);
  rig.resume(repairer, 2);
  repairer.client->send(protocol::Acquire{{first.request, {}, rig.cluster.now}, adoption});
  CHECK(repairer.client->answer(first.request).value().token == first.token);
}

TEST_CASE("ranges: a client that has missed the result of a change of range gets it later") {
  RetainingRig rig(false);
  Holder holder = rig.open(0);
  Client& neighbour = *rig.open(1).client;
  operations::Acquire acquire{"default", "file"};
  acquire.range = {0, 10};
  const protocol::Reply held = rig.order(*holder.client, acquire);
  acquire.range = {10, 20};
  const protocol::Reply blocker = rig.order(neighbour, acquire);
  acquire.flags = base::lock_flag::value_block;
  rig.check_advice(neighbour, acquire, "cannot use the value block");

  const operations::Convert widen{held.request, protocol::Mode::ex, 0, 200, {}, base::Range{0, 20}};
  const protocol::Reply queued = rig.order(*holder.client, widen);
  REQUIRE(queued.answer == protocol::Answer::queued);
  holder.client->reads = false;
  auto expected = protocol::Answer::queued;
  SUBCASE("it still waits") {}
  SUBCASE("it was granted") {
    neighbour.release(blocker.request, blocker.token);
    expected = protocol::Answer::granted;
  }
  SUBCASE("it has timed out") {
    rig.cluster.pass(300ms);
    expected = protocol::Answer::timed_out;
  }
  holder.client->hang_up(HangUp::broken);
  rig.resume(holder, 2);
  holder.client->send(protocol::Convert{{queued.request, queued.request, rig.cluster.now}, widen});
  const protocol::Reply result = holder.client->answer(queued.request).value();
  CHECK(result.answer == expected);
  CHECK((result.token > held.token) == (expected == protocol::Answer::granted));
  CHECK(result.notes == 0);
}

}  // namespace
}  // namespace lockd::test
