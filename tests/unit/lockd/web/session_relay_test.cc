// How a gateway relays calls on HTTP sessions. The test plays the daemon.
#include "lockd/web/gateway/session_relay.h"

#include <doctest/doctest.h>

#include "lockd/web/gateway/gateway.h"
#include "tests/unit/lockd/http_operations.h"

namespace lockd::web::gateway {
namespace {

using namespace std::chrono_literals;
using http_operations::lock;
using protocol::HttpAnswer;

struct RelayRig {
  std::uint64_t start(const SessionCall& call) {
    core.start(now, CallId{++calls}, "billing", call);
    carry();
    return calls;
  }

  void abandon(std::uint64_t call) {
    core.abandon(now, CallId{call});
    carry();
  }

  void respond(const protocol::Response& response) {
    deliver(response);
    carry();
  }

  void deliver(const protocol::Response& response) {
    base::Buffer bytes;
    protocol::encode(response, bytes);
    core.handle_bytes(now, link.value(), bytes);
  }

  void carry() {
    while (const auto number = core.poll_changed()) {
      if (!core.wants_connection(*number)) {
        core.handle_disconnected(now, *number);
      } else if (std::exchange(link, number) != number) {
        core.handle_connected(now, *number);
      } else if (const auto bytes = core.poll_transmit(*number)) {
        receive(*bytes);
      }
    }
  }

  void receive(base::Bytes bytes) {
    protocol::FrameCutter frames(protocol::kRequestBytesMax);
    frames.append(bytes);
    for (auto frame = frames.next(); *frame; frame = frames.next()) {
      const protocol::Request& request = received.emplace_back(*protocol::decode_request(**frame));
      protocol::Welcome welcome;
      welcome.version = version;
      if (responds && std::holds_alternative<protocol::Hello>(request)) deliver(welcome);
      if (responds && std::holds_alternative<protocol::Keepalive>(request))
        deliver(protocol::State{});
    }
  }

  // The gateway runs only at the times that it asks for.
  void pass(Duration time) {
    const Instant end = now + time;
    while (core.next_timeout().value_or(Duration::max()) <= end.boot) {
      now = now + (*core.next_timeout() - now.boot);
      core.handle_timeout(now);
      carry();
    }
    now = end;
  }

  template <typename Message>
  std::vector<Message> sent() const {
    std::vector<Message> found;
    for (const protocol::Request& request : received) {
      if (const auto* one = std::get_if<Message>(&request)) found.push_back(*one);
    }
    return found;
  }

  template <typename Outcome>
  Outcome reply() {
    return std::get<Outcome>(core.poll_reply().value().outcome);
  }

  Gateway core{{}, 5};
  Instant now{1000s, 900s};
  std::uint16_t version = base::kNewestProtocolVersion;
  bool responds = true;
  std::uint64_t calls = 0;
  std::optional<SessionNumber> link;
  std::vector<protocol::Request> received;
};

TEST_CASE("only an open without a lease accepts a lower one") {
  RelayRig rig;
  rig.start(OpenSession{std::nullopt, "job", "::1"});
  rig.start(OpenSession{3000, "", "", ClientClock::protected_from_slew});
  CHECK(rig.sent<protocol::ActFor>().at(0).caller == "billing");
  CHECK(rig.sent<protocol::HttpOpen>() ==
        std::vector<protocol::HttpOpen>{{1, 15'000, true, "job", "::1"}, {2, 3000, false, "", ""}});
  rig.respond(HttpAnswer{.call = 2, .lease = 3s, .valid_for = 2800ms});
  const Reply reply = rig.core.poll_reply().value();
  CHECK(reply.call == CallId{2});
  CHECK(std::get<SessionOpened>(reply.outcome).valid_for == 2800ms);
}

TEST_CASE("only a client that allows for slew is promised the whole time [safety rule 108]") {
  for (const auto& [clock, expected] : {std::pair(ClientClock::unprotected, 9s),
                                        std::pair(ClientClock::protected_from_slew, 10s)}) {
    RelayRig rig;
    rig.start(OpenSession{11'000, "", "", clock});
    rig.start(RenewSession{{}, clock});
    rig.respond(HttpAnswer{.call = 1, .lease = 11s, .valid_for = 10s});
    rig.respond(HttpAnswer{.call = 2, .lease = 11s, .valid_for = 10s});
    CHECK(std::get<SessionOpened>(rig.core.poll_reply().value().outcome).valid_for == expected);
    CHECK(std::get<SessionRenewed>(rig.core.poll_reply().value().outcome).valid_for == expected);
  }
}

TEST_CASE("invalid operations keep their places among the results") {
  RelayRig rig;
  const HttpResult invalid{.error = protocol::HttpError::invalid};
  const HttpResult granted{RequestId{1}, HttpResult::State::granted};
  const Operate batch{.key = {}, .operations = {invalid, lock(1, "a"), invalid}};
  rig.respond(HttpAnswer{.call = rig.start(batch), .results = {granted}});
  CHECK(rig.sent<protocol::HttpOperate>().at(0).operations == std::vector{lock(1, "a")});
  CHECK(rig.reply<Results>().results == std::vector{invalid, granted, invalid});

  rig.respond(HttpAnswer{rig.start(batch)});  // A result is missing.
  CHECK(rig.reply<Refusal>().error == Error::unavailable);
}

TEST_CASE("a single lock request waits for its grant only when it is repeated") {
  RelayRig rig;
  const Operate single{{}, {}, {lock(7, "a")}, true};
  HttpResult result{RequestId{7}, HttpResult::State::waiting};
  rig.respond(HttpAnswer{.call = rig.start(single), .results = {result}});
  CHECK(rig.reply<HttpResult>() == result);

  result.repeated = true;
  rig.respond(HttpAnswer{.call = rig.start(single), .results = {result}});
  CHECK(rig.sent<protocol::HttpPoll>().at(0).lock == RequestId{7});
  rig.pass(9s);
  CHECK_FALSE(rig.core.poll_reply());
  SUBCASE("the lock is granted") {
    result.state = HttpResult::State::granted;
    rig.respond(HttpAnswer{.call = rig.calls, .results = {result}});
  }
  SUBCASE("the time is over") {
    rig.pass(1s);
    CHECK(rig.sent<protocol::HttpCancel>().size() == 1);
  }
  CHECK(rig.reply<HttpResult>() == result);
}

TEST_CASE("no relayed call outlasts 10 s, and an unused relay is closed") {
  RelayRig rig;
  rig.abandon(rig.start(PollEvents{}));
  rig.start(PollEvents{});
  rig.start(RenewSession{});
  rig.pass(10s);
  CHECK(rig.reply<Events>().events.empty());
  CHECK(rig.reply<Refusal>().error == Error::unavailable);
  CHECK(rig.sent<protocol::HttpCancel>() == std::vector<protocol::HttpCancel>{{1}, {2}});
  rig.respond(HttpAnswer{3});
  CHECK_FALSE(rig.core.poll_reply());
  rig.pass(kChannelLinger);
  CHECK(rig.core.sessions() == 0);
  CHECK(rig.core.open_calls() == 0);
}

TEST_CASE("the relay joins the pages of an outcome") {
  RelayRig rig;
  const auto page = [](std::uint64_t call, base::BarrierEnding ending, const char* value) {
    return HttpAnswer{.call = call, .outcome = protocol::HttpOutcomePage{ending, 2, 1, {{value}}}};
  };
  const std::uint64_t call = rig.start(ReadOutcome{{}, RequestId{7}});
  rig.respond(page(call, base::BarrierEnding::released, "a"));
  CHECK(rig.sent<protocol::HttpPoll>().at(1).first_value == 1);
  rig.respond(page(call, base::BarrierEnding::released, "b"));
  const auto passed = rig.reply<Passed>();
  CHECK(passed.values == std::vector<std::string>{"a", "b"});
  CHECK(passed.index == 1);

  rig.respond(page(rig.start(ReadOutcome{}), base::BarrierEnding::participant_died, ""));
  CHECK(rig.reply<Refusal>().error == Error::broken);
  rig.start(ReadOutcome{});
  rig.pass(10s);
  CHECK(rig.reply<HttpResult>().state == HttpResult::State::waiting);
}

TEST_CASE("batches wait for room at the daemon, and renewals overtake them") {
  constexpr std::size_t kBatches = protocol::kHttpCommandsMax / protocol::kHttpOperationsMax;
  RelayRig rig;
  Operate batch;
  batch.operations.assign(protocol::kHttpOperationsMax, lock(1, "a"));
  for (std::size_t i = 0; i < kBatches + 2; ++i) rig.start(batch);
  rig.start(RenewSession{});
  CHECK(rig.sent<protocol::HttpRenew>().size() == 1);
  rig.abandon(1);  // The daemon still works on it.
  rig.abandon(kBatches + 1);
  CHECK(rig.sent<protocol::HttpOperate>().size() == kBatches);
  rig.respond(HttpAnswer{1});
  CHECK(rig.sent<protocol::HttpOperate>().back().call == kBatches + 2);
}

TEST_CASE("a caller whose polls use up its quota can still renew and release") {
  RelayRig rig;
  for (int i = 0; i < 5; ++i) rig.start(PollEvents{});
  CHECK(rig.reply<Refusal>().error == Error::limit);
  rig.start(RenewSession{});
  rig.start(Operate{{}, {}, {http_operations::release(1)}, true});
  CHECK(rig.sent<protocol::HttpRenew>().size() == 1);
  CHECK(rig.sent<protocol::HttpOperate>().size() == 1);
}

TEST_CASE("relayed calls fail with their daemon, and are not repeated") {
  RelayRig rig;
  rig.start(RenewSession{});
  SUBCASE("the connection ends") {
    rig.core.handle_disconnected(rig.now, *rig.link);
  }
  SUBCASE("the daemon hangs") {
    rig.responds = false;
    rig.pass(3s);
  }
  SUBCASE("its response is malformed") {
    rig.core.handle_bytes(rig.now, *rig.link, base::bytes_of("no message of ours"));
  }
  CHECK(rig.reply<Refusal>().error == Error::unavailable);
  rig.responds = true;
  rig.respond(HttpAnswer{rig.start(CloseSession{})});
  CHECK_NOTHROW(rig.reply<SessionClosed>());
  CHECK(rig.sent<protocol::HttpRenew>().size() == 1);
  CHECK(rig.core.sessions() == 1);
}

TEST_CASE("a daemon before 0.11.0 gets no call, and the caller learns the remedy") {
  RelayRig rig;
  rig.version = base::kOldestProtocolVersion - 1;
  rig.start(OpenSession{});
  const auto refusal = rig.reply<Refusal>();
  CHECK(refusal.error == Error::unavailable);
  CHECK(refusal.message.contains("0.11.0"));
  CHECK(rig.sent<protocol::HttpOpen>().empty());
}

}  // namespace
}  // namespace lockd::web::gateway
