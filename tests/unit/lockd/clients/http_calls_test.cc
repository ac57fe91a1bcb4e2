// How daemons answer the calls of gateways on HTTP sessions.
#include "lockd/clients/http/http_calls.h"

#include <doctest/doctest.h>

#include "tests/unit/lockd/clients/lease_rig.h"
#include "tests/unit/lockd/http_operations.h"

namespace lockd::test {
namespace {

using namespace http_operations;
using protocol::HttpAnswer;
using protocol::HttpError;
using Reported = protocol::HttpResult::State;

Client& connect_gateway(Cluster& cluster, std::size_t node) {
  Client& gateway = cluster.connect(node, 0);
  gateway.send(protocol::ActFor{"billing"});
  gateway.hello(protocol::HelloKind::query);
  return gateway;
}

HttpAnswer answer_at(Client& gateway) {
  return gateway.next<HttpAnswer>().value();
}

protocol::HttpOpen open_call(std::uint32_t lease_ms = 4000) {
  return {1, lease_ms, false, "job", "192.0.2.1"};
}

// A session with a lease of 4 s, opened at the first node. Each call uses a new connection.
struct HttpRig : LeaseRig {
  HttpRig() : LeaseRig(4s) {
    cluster.pass(5s);
    const HttpAnswer opened = answer_at(send(0, open_call()));
    REQUIRE(opened.error == HttpError::none);
    key = opened.key;
    holder.deadline = cluster.now.boot + opened.valid_for;
  }

  Client& send(std::size_t node, const protocol::Request& call) {
    Client& gateway = connect_gateway(cluster, node);
    gateway.send(call);
    return gateway;
  }
  Client& send_renewal(std::size_t node) { return send(node, protocol::HttpRenew{{1, key}}); }
  Client& poll(std::size_t node, std::uint64_t after = 0) {
    return send(node, protocol::HttpPoll{{1, key}, after});
  }
  protocol::HttpResult operate(std::size_t node, const HttpOperation& operation) {
    return answer_at(send(node, protocol::HttpOperate{{1, key}, {}, {operation}})).results.at(0);
  }

  // Sends `count` copies with the numbers from 1 on, none of which may be answered.
  template <typename Call>
  static void fill(Client& gateway, Call& call, std::size_t count) {
    base::Buffer bytes;
    for (call.call = 1; call.call <= count; ++call.call) protocol::encode(call, bytes);
    gateway.send_bytes(bytes);
    REQUIRE_FALSE(gateway.next<HttpAnswer>());
  }

  HttpSessionKey key;
  Holder holder;
};

TEST_CASE(
    "a silent HTTP client keeps its lock until its deadline and the margin [safety rule 96]") {
  HttpRig rig;
  REQUIRE(rig.operate(1, lock(1, "a")).state == Reported::granted);
  rig.cluster.pass(3s);
  rig.holder.deadline = rig.cluster.now.boot + answer_at(rig.send_renewal(2)).valid_for;
  CHECK(rig.holder.deadline == rig.cluster.now.boot + 4s - rig.cluster.config().lease_margin);
  SUBCASE("all nodes stay") {}
  SUBCASE("the node that opened it fails") {
    rig.cluster.pass(1s);
    rig.cluster.kill(0);
    rig.cluster.form_all();
  }
  SUBCASE("each node restarts and loads the table") {
    for (const std::size_t node : {0U, 1U, 2U}) {
      rig.cluster.kill(node);
      rig.cluster.start(node);
      rig.cluster.form_all();
    }
    REQUIRE(rig.operate(1, lock(1, "a")).state == Reported::granted);
  }
  SUBCASE("the cluster starts cold") {
    rig.restart_all();
  }
  rig.check_rival_waits_for(rig.holder, "a");
  CHECK(answer_at(rig.send_renewal(1)).error == HttpError::gone);
}

TEST_CASE("a renewal is answered only by a command that follows it [safety rule 97]") {
  HttpRig rig;
  rig.cluster.unheard = {0};
  Client& first = rig.send_renewal(0);
  Client& second = rig.send_renewal(0);
  Client& third = rig.send_renewal(0);
  CHECK_FALSE(first.next<HttpAnswer>());
  rig.cluster.unheard = {};
  rig.cluster.settle();
  CHECK(answer_at(first).valid_for > 0s);
  CHECK_FALSE(second.next<HttpAnswer>());

  const std::uint64_t commands = rig.cluster.daemon(0).replica().statistics().applied;
  rig.cluster.pass(HttpCalls::kRenewalInterval);
  CHECK(answer_at(second).valid_for > 0s);
  CHECK(answer_at(third).valid_for > 0s);
  CHECK(rig.cluster.daemon(0).replica().statistics().applied == commands + 1);
  CHECK(rig.counter(0, "http_renewals") == 3);
  CHECK(rig.counter(1, "http_sessions") == 1);
}

TEST_CASE("a node does not call a session gone that it may not have seen yet [safety rule 95]") {
  HttpRig rig;
  rig.key.session = SessionId{rig.cluster.daemon(1).replica().table()->next_token()};
  Client& poll = rig.poll(1);
  rig.cluster.unheard = {1};
  Client& renewal = rig.send_renewal(1);
  CHECK_FALSE(poll.next<HttpAnswer>());
  CHECK_FALSE(renewal.next<HttpAnswer>());

  rig.cluster.unheard = {};
  rig.send(0, open_call());  // It gets that id, but another secret.
  CHECK(answer_at(poll).error == HttpError::gone);
  CHECK(answer_at(renewal).error == HttpError::gone);
}

TEST_CASE("every node reports the same events, also from a loaded table [safety rule 99]") {
  HttpRig rig;
  rig.operate(0, lock(1, "a"));
  CHECK(rig.operate(0, lock_with_notify(2, "a")).state == Reported::waiting);
  Client& present = rig.poll(1);
  Client& absent = rig.poll(2);
  rig.cluster.standing_still = {2};
  rig.cluster.form({2});
  rig.cluster.form({0, 1});
  rig.operate(0, release(1));
  rig.cluster.standing_still = {};
  rig.cluster.form_all();

  const auto events = answer_at(present).results;
  REQUIRE(events.size() == 1);
  CHECK(events[0].token == rig.operate(1, lock_with_notify(2, "a")).token);
  CHECK_FALSE(events[0].wanted);
  CHECK(answer_at(absent).results == events);
  CHECK(answer_at(rig.send_renewal(0)).last_event == events[0].event);

  Client& later = rig.poll(0, events[0].event);
  CHECK_FALSE(later.next<HttpAnswer>());
  rig.open(1).client->acquire("a");
  CHECK(answer_at(later).results.at(0).wanted);
}

TEST_CASE("a try for a cached lock is answered when its node has returned it [safety rule 99]") {
  for (const bool in_use : {false, true}) {
    HttpRig rig;
    Client& native = *rig.open(0).client;
    RightsRig::earn(native, "a");
    if (in_use) REQUIRE(RightsRig::take(native, "a").under_right);
    rig.cluster.unheard = {0};
    Client& gateway =
        rig.send(1, protocol::HttpOperate{{1, rig.key}, {}, {lock(1, "a", Wait::once)}});
    REQUIRE_FALSE(gateway.next<HttpAnswer>());
    rig.cluster.unheard = {};
    rig.cluster.settle();
    CHECK(answer_at(gateway).results.at(0).state == (in_use ? Reported::busy : Reported::granted));
  }
}

TEST_CASE("once skips a job only for a program or a minimum hold") {
  HttpRig rig;
  rig.hold(0, "a");
  CHECK(rig.operate(1, lock(1, "a", Wait::once)).state == Reported::busy);
  rig.cluster.kill(0);
  rig.cluster.form_all();
  CHECK(rig.operate(1, lock(2, "a", Wait::once)).state == Reported::retry);
  CHECK(rig.operate(1, lock(3, "a", Wait::only_try)).state == Reported::busy);

  CHECK(rig.operate(1, lock(4, "b", Wait::once)).state == Reported::granted);
  CHECK(rig.operate(1, keep(4)).state == Reported::kept);
  CHECK(rig.operate(1, release(4)).state == Reported::released);
  CHECK(rig.operate(1, lock(5, "b", Wait::once)).state == Reported::busy);
}

TEST_CASE("a keep waits for the disks, or reports their outcome in an event") {
  HttpRig rig;
  rig.cluster.slow_hold_disks = {0, 1, 2};
  for (const std::uint64_t number : {1U, 2U})
    REQUIRE(rig.operate(1, lock(number, std::to_string(number))).state == Reported::granted);
  Client& waiting = rig.send(1, protocol::HttpOperate{{1, rig.key}, {}, {keep(1)}});
  HttpOperation async = keep(2);
  async.kind = HttpOperation::Kind::keep_async;
  CHECK(rig.operate(1, async).state == Reported::waiting);
  Client& poll = rig.poll(2);
  CHECK_FALSE(waiting.next<HttpAnswer>());
  CHECK_FALSE(poll.next<HttpAnswer>());

  HttpError error = HttpError::none;
  SUBCASE("they store it") {
    rig.cluster.slow_hold_disks.clear();
  }
  SUBCASE("they fail") {
    error = HttpError::unavailable;
  }
  for (int second = 0; second < 5; ++second) {
    rig.send_renewal(0);
    rig.cluster.pass(1s);
  }
  const auto events = answer_at(poll).results;
  REQUIRE(events.size() == 1);
  for (const auto& result : {answer_at(waiting).results.at(0), events[0], rig.operate(0, async)}) {
    CHECK(result.error == error);
    CHECK((error != HttpError::none || result.state == Reported::kept));
  }
}

TEST_CASE("a failed operation does not affect the rest of its batch") {
  HttpRig rig;
  rig.cluster.set_rules(
      {{false, base::AccessRule::Who::agent, 0, "caller:billing", base::Access::lock, "", "no"}});
  HttpOperation shared_semaphore = lock(3, "s");
  shared_semaphore.shared = true;
  shared_semaphore.slots = 2;
  const protocol::HttpOperate batch{
      {1, rig.key},
      {},
      {lock(1, "a"), lock(1, "b"), lock(2, "no"), shared_semaphore, lock(1025, "c"), lock(4, "d")}};
  for (const std::size_t node : {0U, 1U}) {
    std::vector<HttpError> errors;
    for (const protocol::HttpResult& result : answer_at(rig.send(node, batch)).results) {
      errors.push_back(result.error);
      CHECK(result.advice.empty() == (result.state == Reported::granted));
    }
    CHECK(errors == std::vector{HttpError::none, HttpError::conflict, HttpError::denied,
                                HttpError::invalid, HttpError::limit, HttpError::none});
    rig.cluster.set_rules({});
  }
}

TEST_CASE("a poll ends with its session, or when its node loses the quorum") {
  HttpRig rig;
  const Token token = rig.operate(0, lock(1, "a")).token;
  Client& poll = rig.poll(1);
  HttpError expected = HttpError::gone;
  SUBCASE("the session is closed") {
    rig.send(0, protocol::HttpClose{{1, rig.key}});
  }
  SUBCASE("the session expires") {
    rig.cluster.pass(5s);
  }
  SUBCASE("the session is revoked") {
    rig.ask(*rig.open(0).client, protocol::Revoke{{}, {rig.key.session, RequestId{1}, token}});
    CHECK(rig.operate(0, lock(1, "a")).error == HttpError::gone);
  }
  SUBCASE("the node is cut off") {
    rig.cluster.form({1});
    rig.cluster.pass(2s);
    expected = HttpError::unavailable;
  }
  CHECK(answer_at(poll).error == expected);
  CHECK(answer_at(rig.send_renewal(1)).error == expected);
}

TEST_CASE("an open is refused by a witness, and above the lease limit") {
  const auto error_of = [](std::size_t node, const protocol::Request& call) {
    Cluster cluster(3, true);
    cluster.form_all();
    Client& gateway = connect_gateway(cluster, node);
    gateway.send(call);
    return answer_at(gateway).error;
  };
  CHECK(error_of(0, open_call(2000)) == HttpError::none);
  CHECK(error_of(0, open_call(2001)) == HttpError::unsupported);
  CHECK(error_of(2, open_call(2000)) == HttpError::unavailable);
}

TEST_CASE("a call needs a gateway's connection for queries, and a number that is not in use") {
  HttpRig rig;
  Client& no_gateway = rig.cluster.connect(0, 0);
  no_gateway.hello(protocol::HelloKind::query);
  Client& with_session = rig.cluster.connect(0, 0);
  with_session.send(protocol::ActFor{"billing"});
  with_session.hello();
  for (Client* client : {&no_gateway, &with_session, &rig.poll(0)}) {
    client->send(protocol::HttpClose{{1, rig.key}});
    CHECK(client->next<protocol::Refused>().value().error == protocol::Refusal::malformed);
  }
  CHECK(answer_at(rig.send_renewal(0)).error == HttpError::none);
}

TEST_CASE("a connection has separate limits for its commands and its renewals") {
  HttpRig rig;
  rig.cluster.unheard = {0};
  Client& gateway = connect_gateway(rig.cluster, 0);
  protocol::HttpOperate batch{{0, rig.key}, {}, {release(1), release(2)}};
  protocol::HttpRenew renewal{{0, rig.key}};
  std::size_t accepted = 0;
  SUBCASE("commands") {
    accepted = protocol::kHttpCommandsMax / 2;
    HttpRig::fill(gateway, batch, accepted);
    gateway.send(batch);
    CHECK(answer_at(gateway).error == HttpError::unavailable);
    gateway.send(renewal);
  }
  SUBCASE("renewals") {
    accepted = HttpCalls::kRenewalsPerConnectionMax;
    HttpRig::fill(gateway, renewal, accepted);
    gateway.send(renewal);
    CHECK(answer_at(gateway).error == HttpError::unavailable);
    gateway.send(batch);
  }
  rig.cluster.unheard = {};
  rig.cluster.pass(HttpCalls::kRenewalInterval);
  gateway.send(batch);
  gateway.send(renewal);
  rig.cluster.pass(HttpCalls::kRenewalInterval);
  for (std::size_t i = 0; i < accepted + 3; ++i)
    REQUIRE(answer_at(gateway).error == HttpError::none);
}

TEST_CASE("a node refuses calls while too many commands wait for the ring") {
  HttpRig rig;
  rig.cluster.unheard = {0};
  protocol::HttpOperate batch{
      {0, rig.key}, {}, std::vector(protocol::kHttpOperationsMax, release(1))};
  const Replica& replica = rig.cluster.daemon(0).replica();
  for (std::size_t sent = 0; sent < replica.pending_commands() + HttpCalls::kQueuedCommandsMax;
       sent += protocol::kHttpOperationsMax) {
    HttpRig::fill(connect_gateway(rig.cluster, 0), batch, 1);
  }
  CHECK(answer_at(rig.send(0, batch)).error == HttpError::unavailable);
}

TEST_CASE("the polls of a session are limited, and those that were given up do not count") {
  HttpRig rig;
  Client& gateway = connect_gateway(rig.cluster, 0);
  protocol::HttpPoll poll{{0, rig.key}};
  HttpRig::fill(gateway, poll, HttpCalls::kPollsPerSessionMax);
  CHECK(answer_at(rig.poll(0)).error == HttpError::limit);
  SUBCASE("one is cancelled") {
    gateway.send(protocol::HttpCancel{1});
  }
  SUBCASE("their gateway dies") {
    gateway.hang_up();
    rig.cluster.pass(500ms);
  }
  CHECK_FALSE(rig.poll(0).next<HttpAnswer>());
}

TEST_CASE("events beyond the limit of one answer come with the next poll") {
  HttpRig rig;
  rig.operate(0, lock(1, "a"));
  for (std::uint64_t i = 0; i <= protocol::kHttpEventsMax; ++i) {
    HttpOperation reader = lock(2 + i, "a");
    reader.shared = true;
    rig.operate(i % 3, reader);
  }
  rig.operate(0, release(1));
  const auto first = answer_at(rig.poll(1)).results;
  REQUIRE(first.size() == protocol::kHttpEventsMax);
  CHECK(answer_at(rig.poll(2, first.back().event)).results.size() == 1);
}

TEST_CASE("any node gives the outcome of an arrival in pages, even if it is asked too early") {
  constexpr std::uint32_t kParties = protocol::kHttpValuesMax + 2;
  HttpRig rig;
  const auto read = [&](std::uint64_t number, std::uint32_t first_value) -> Client& {
    return rig.send(2, protocol::HttpPoll{{1, rig.key}, 0, RequestId{number}, first_value});
  };
  Client& early = read(2, 0);
  Client& events = rig.poll(1);
  Client& gateway = connect_gateway(rig.cluster, 0);
  for (std::uint32_t i = 1; i < kParties; ++i) {
    gateway.send(protocol::HttpOperate{{i, rig.key}, {}, {arrive(i, "b", kParties, "v")}});
    REQUIRE(answer_at(gateway).results.at(0).state == Reported::waiting);
  }
  CHECK_FALSE(early.next<HttpAnswer>());
  CHECK(rig.operate(1, arrive(kParties, "b", kParties, "last")).state == Reported::granted);
  CHECK(answer_at(events).results.size() == kParties);
  CHECK(rig.operate(0, withdraw(2)).state == Reported::granted);

  const protocol::HttpOutcomePage first = answer_at(early).outcome.value();
  CHECK(first.participants == kParties);
  CHECK(first.index == 1);
  CHECK(first.values.size() == protocol::kHttpValuesMax);
  CHECK(answer_at(read(2, protocol::kHttpValuesMax)).outcome.value().values.at(1).text == "last");
  rig.operate(0, release(2));
  CHECK(answer_at(read(2, 0)).error == HttpError::conflict);
}

}  // namespace
}  // namespace lockd::test
