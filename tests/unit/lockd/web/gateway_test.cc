// A gateway against whole daemons, in virtual time.
#include "lockd/web/gateway/gateway.h"

#include <doctest/doctest.h>

#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

namespace gateway = lockd::web::gateway;

// One caller holds the lock "a" through the gateway, and an ordinary client waits for it.
struct GatewayRig {
  explicit GatewayRig(bool leads) {
    cluster.form_all();
    cluster.pass(5s);
    start(gateway::Take{
        "secret", {"default", "a"}, leads ? std::optional<std::string>("value") : std::nullopt});
    REQUIRE(deadline > cluster.now.boot);
    rival = &cluster.open(1);
    rival->acquire("a");
    pass(100ms);
  }

  void start(const gateway::Call& call, const std::string& caller = "caller") {
    core.start(cluster.now, gateway::CallId{++calls}, caller, call);
    carry();
  }

  // Returns whether the lock was held until then.
  bool release(const std::string& hold, const std::string& caller = "caller") {
    start(gateway::Release{hold}, caller);
    return std::exchange(was_held, std::nullopt).value();
  }

  void carry() {
    while (const auto number = core.poll_changed()) {
      Client*& link = links[*number];
      if (link == nullptr) {
        if (!core.wants_connection(*number)) continue;
        link = &cluster.connect(0, 0);
        core.handle_connected(cluster.now, *number);
      }
      if (const auto bytes = core.poll_transmit(*number)) link->send_bytes(*bytes);
      if (hears) receive(*number, link);
    }
    while (const auto reply = core.poll_reply()) {
      if (const auto* held = std::get_if<gateway::Held>(&reply->outcome))
        deadline = cluster.now.boot + held->valid_for;
      if (const auto* renewed = std::get_if<gateway::Renewed>(&reply->outcome))
        deadline = cluster.now.boot + renewed->valid_for.value();
      if (const auto* freed = std::get_if<gateway::Freed>(&reply->outcome))
        was_held = freed->was_held;
      if (std::holds_alternative<gateway::Wanted>(reply->outcome))
        wanted.push_back(base::value(reply->call));
    }
  }

  void receive(gateway::SessionNumber number, Client*& link) {
    base::Buffer bytes;
    for (const auto& response : std::exchange(link->received, {}))
      protocol::encode(response, bytes);
    if (!bytes.empty()) core.handle_bytes(cluster.now, number, bytes);
    if (!link->closed && core.wants_connection(number)) return;
    std::exchange(link, nullptr)->hang_up();
    core.handle_disconnected(cluster.now, number);
  }

  // The caller renews all the time, so it has the latest deadline that it can get.
  void pass(base::Duration time) {
    for (; time > 0ms; time -= 5ms) {
      cluster.pass(5ms);
      rival->keepalive();
      if (runs) {
        core.handle_timeout(cluster.now);
        start(gateway::Renew{"secret", gateway::ClientClock::protected_from_slew});
      }
      while (const auto reply = rival->next<protocol::Reply>()) {
        if (reply->answer == protocol::Answer::granted) taken_over = cluster.now.boot;
      }
    }
  }

  Cluster cluster{3};
  gateway::Gateway core{{}, 10};
  std::map<gateway::SessionNumber, Client*> links;
  std::uint64_t calls = 0;
  Client* rival = nullptr;
  bool runs = true;
  bool hears = true;
  base::Duration deadline{};
  std::optional<base::Duration> taken_over;
  std::optional<bool> was_held;
  std::vector<std::uint64_t> wanted;  // The numbers of the calls that were notified.
};

void check_takeover_after(void (*fault)(GatewayRig&)) {
  for (const bool leads : {false, true}) {
    for (base::Duration held = 2000ms; held < 2500ms; held += 55ms) {
      GatewayRig rig(leads);
      rig.pass(held);
      REQUIRE(rig.deadline > rig.cluster.now.boot);
      fault(rig);
      rig.pass(5s);
      REQUIRE(rig.taken_over);
      CHECK(*rig.taken_over >= rig.deadline + 200ms);
    }
  }
}

TEST_CASE("the locks of a killed gateway wait for its callers [safety rules 74, 75]") {
  check_takeover_after([](GatewayRig& rig) {
    rig.runs = false;
    rig.links.begin()->second->hang_up(HangUp::closed_by_client);
  });
}

TEST_CASE("a caller that disconnects keeps its time, and no more [safety rules 76, 77]") {
  check_takeover_after(
      [](GatewayRig& rig) { rig.core.abandon(rig.cluster.now, gateway::CallId{1}); });
}

TEST_CASE("a gateway that loses a lock waits for the margin [safety rule 76]") {
  check_takeover_after([](GatewayRig& rig) { rig.hears = false; });
}

TEST_CASE("a stream gets a tenth less unless its client allows for slew [safety rule 108]") {
  GatewayRig rig(false);
  const base::Duration whole = rig.deadline - rig.cluster.now.boot;
  rig.start(gateway::Renew{"secret"});
  CHECK(rig.deadline - rig.cluster.now.boot == whole / 10 * 9);
  rig.start(gateway::Take{.hold = "other",
                          .lock = {"default", "b"},
                          .clock = gateway::ClientClock::protected_from_slew});
  const base::Duration granted = rig.deadline - rig.cluster.now.boot;
  CHECK(granted >= whole);
  rig.start(gateway::Take{"third", {"default", "c"}});
  CHECK(rig.deadline - rig.cluster.now.boot == granted / 10 * 9);
}

TEST_CASE("a gateway closes a session that it no longer uses") {
  GatewayRig rig(false);
  rig.start(gateway::Release{"secret"});
  rig.pass(5ms);
  CHECK(rig.taken_over);
  CHECK(rig.core.sessions() == 1);
  rig.pass(62s);
  CHECK(rig.core.sessions() == 0);
}

TEST_CASE("only a stream that asks for it is notified of a waiter") {
  GatewayRig rig(false);
  gateway::Take take{"other", {"default", "b"}};
  take.lock.flags = base::lock_flag::notify;
  rig.start(take);
  const std::uint64_t call = rig.calls;
  rig.pass(10ms);
  CHECK(rig.wanted.empty());
  rig.rival->acquire("b");
  rig.pass(10ms);
  CHECK(rig.wanted == std::vector{call});
  CHECK(rig.release("other"));
}

TEST_CASE("a repeated release gets the same answer for a minute") {
  for (const bool leads : {false, true}) {
    GatewayRig rig(leads);
    CHECK(rig.release("secret"));
    CHECK_FALSE(rig.release("secret", "another"));
    rig.pass(59s);
    CHECK(rig.release("secret"));
    rig.pass(1s);
    CHECK_FALSE(rig.release("secret"));
  }
}

TEST_CASE("a reused id does not inherit the answer to an earlier release") {
  GatewayRig rig(false);
  REQUIRE(rig.release("secret"));
  rig.start(gateway::Take{"secret", {"default", "a"}});  // It waits behind the rival.
  CHECK_FALSE(rig.release("secret"));
  CHECK_FALSE(rig.release("secret"));
}

TEST_CASE("beyond the limit, the oldest release is forgotten") {
  gateway::RecentReleases releases;
  for (std::size_t i = 0; i <= gateway::RecentReleases::kReleasesMax; ++i)
    releases.add({}, {"caller", std::to_string(i)});
  CHECK_FALSE(releases.contains({}, {"caller", "0"}));
  CHECK(releases.contains({}, {"caller", "1"}));
}

TEST_CASE("a caller is named once, validly, and before Hello") {
  Cluster cluster(1);
  cluster.form_all();
  Client& twice = cluster.connect(0, 0);
  twice.send(protocol::ActFor{"a"});
  for (const auto& [client, name] : {std::pair(&twice, "b"), std::pair(&cluster.open(0, 0), "a"),
                                     std::pair(&cluster.connect(0, 0), "a: b")}) {
    client->send(protocol::ActFor{name});
    const auto refused = client->next<protocol::Refused>();
    CHECK(refused.value().error == protocol::Refusal::malformed);
  }
}

}  // namespace
}  // namespace lockd::test
