// A healthy majority stays together, whatever a sick node does (internals/protocol.md, "Unhealthy
// nodes").
#include <doctest/doctest.h>

#include <algorithm>

#include "evs/stall_budget.h"
#include "tests/unit/evs/test_ring.h"

namespace evs {
namespace {

using namespace std::chrono_literals;

struct WatchedRing : TestRing {
  explicit WatchedRing(Number count, bool heartbeats = true) : TestRing(count) {
    config.heartbeats = heartbeats;
    for (Number node = 1; node <= count; ++node) all.push_back(node);
  }

  // Forms the ring, and waits until all links are steady.
  void begin() {
    start_all();
    REQUIRE(run_until([&] { return formed(all); }));
    run_for(4s);
  }

  // From now on every regular configuration of these nodes must contain all of them.
  void keep_together(const std::vector<Number>& healthy) {
    told = [healthy](Number node, const Event& event) {
      const auto* change = std::get_if<ConfigurationChange>(&event);
      if (change == nullptr || change->configuration.kind != ConfigurationKind::regular) return;
      if (!std::ranges::binary_search(healthy, node)) return;
      CHECK(std::ranges::includes(numbers_of(change->configuration.members), healthy));
    };
  }

  void work_for(Duration time, Number sender, std::size_t bytes = 10) {
    for (const Duration end = now().boot + time; now().boot < end; run_for(25ms)) {
      REQUIRE(multicast(sender, Service::safe, std::string(bytes, 'x')).has_value());
    }
  }

  void flood_for(Duration time, Number sender) {
    for (const Duration end = now().boot + time; now().boot < end; run_for(10ms)) {
      if (node(sender).status(now()).waiting_bytes < 100'000)
        REQUIRE(multicast(sender, Service::safe, std::string(16'000, 'x')).has_value());
    }
  }

  void drop_out(Number sick) {
    std::vector<Number> rest = all;
    std::erase(rest, sick);
    stop(sick);
    REQUIRE(run_until([&] { return formed(rest); }));
    run_for(200ms);
  }

  Duration time_until_whole() {
    const Duration began = now().boot;
    REQUIRE(run_until([&] { return formed(all); }, 30s));
    return now().boot - began;
  }

  // The longest time for which the node is without a working ring during the next two seconds.
  Duration longest_stall(Number at) {
    Duration longest{};
    Duration working_at = now().boot;
    for (const Duration end = now().boot + 2s; now().boot < end; run_for(1ms)) {
      if (node(at).state() == NodeState::operational) working_at = now().boot;
      longest = std::max(longest, now().boot - working_at);
    }
    return longest;
  }

  void inject_join(Number from, Number to, const std::vector<Number>& failed) {
    JoinMessage join{node(from).self(), node(to).regular().id.sequence, false, 0, {}, {}};
    for (const Number one : all) {
      join.candidates.push_back({node(one).self(), std::ranges::count(failed, one) > 0});
      join.heard.push_back(base::NodeId{one});
    }
    inject(from, to, encode(join));
  }

  PeerStatus peer(Number at, Number other) { return node(at).status(now()).peers.at(other - 1); }

  std::vector<Number> all;
};

TEST_CASE("a sender that fills a slow link stays in the ring") {
  for (const Number count : {3U, 5U}) {
    for (const std::int64_t kbit : {3000, 4000, 6000, 10'000}) {
      CAPTURE(count);
      CAPTURE(kbit);
      WatchedRing ring(count);
      ring.config.floor_moves = true;
      ring.begin();
      std::map<std::pair<Number, Number>, Duration> free_at;
      ring.delay = [&](Number from, Number to, const Message& message) {
        const std::size_t size = encode(message).size();
        Duration& at = free_at[{from, to}];
        at = std::max(at, ring.now().boot) + 8000us * static_cast<std::int64_t>(size + 60) / kbit;
        return at - ring.now().boot;
      };
      ring.keep_together(ring.all);
      ring.flood_for(6s, 1);

      // When another node fails, the sender must not be blamed in its place.
      ring.keep_together({ring.all.begin(), ring.all.end() - 1});
      ring.stop(count);
      ring.flood_for(2s, 1);
      ring.go_on(count);
      ring.flood_for(3s, 1);
      CHECK(ring.formed(ring.all));
    }
  }
}

TEST_CASE("a ring with a majority ignores an outsider that accuses a member") {
  for (const bool gathering : {false, true}) {
    WatchedRing ring(3, false);
    ring.begin();
    ring.drop_out(3);
    ring.keep_together({1, 2});
    const RingId before = ring.node(1).regular().id;
    if (gathering) ring.form_anew(1);
    ring.inject_join(3, 1, {2});
    ring.run_for(2s);
    CHECK(ring.formed({1, 2}));
    CHECK((ring.node(1).regular().id != before) == gathering);
  }
}

TEST_CASE("a member that accuses a healthier one fails in its place") {
  WatchedRing ring(3);
  ring.begin();
  ring.keep_together({2, 3});
  ring.stop(1);
  ring.run_for(150ms);
  ring.go_on(1);
  ring.run_for(100ms);
  ring.inject_join(1, 2, {3});
  ring.run_for(2s);
  CHECK(ring.node(2).statistics().sick_nodes_removed == 1);
}

TEST_CASE("the removal of a node does not split the others, whichever of them applies it first") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    base::Random random(seed);
    WatchedRing ring(4);
    ring.begin();
    // After it has lost a few heartbeats, a node ranks below the one that is removed.
    const auto lossy = static_cast<Number>(1 + random.below(3));
    bool loses = true;
    ring.fate = [&](Number from, Number, const Message& message) {
      const bool is_lost =
          loses && from == lossy && std::holds_alternative<HeartbeatMessage>(message);
      return is_lost ? Fate::drop : Fate::deliver;
    };
    ring.run_for(random.between(100ms, 140ms));
    loses = false;
    ring.run_for(random.between(60ms, 500ms));
    ring.keep_together({1, 2, 3});
    for (std::vector<Number> rest = ring.all; !rest.empty();) {
      const Number next = rest[random.below(rest.size())];
      std::erase(rest, next);
      ring.set_nodes(next, next == 4 ? std::vector<Number>{4} : std::vector<Number>{1, 2, 3});
      ring.run_for(random.between(0ms, seed % 2 == 0 ? 1ms : 80ms));
    }
    ring.run_for(2s);
    CHECK(ring.formed({1, 2, 3}));
  }
}

TEST_CASE("a token that is still on its way to a distant node is no stall") {
  const Config config;
  for (const Duration round_trip : {1ms, 80ms}) {
    StallBudget::Sample sample;
    sample.token_unanswered = config.heartbeat_interval() / 2 + 40ms;
    sample.round_trip = round_trip;
    CHECK(StallBudget(config).is_stalled(1s, sample) == (round_trip == 1ms));
  }
}

TEST_CASE("an accusation over a lossy link does not split the steady majority") {
  for (const Number accuser : {2U, 3U}) {
    CAPTURE(accuser);
    WatchedRing ring(5);
    ring.begin();
    ring.fate = [&](Number from, Number to, const Message& message) {
      const auto* heartbeat = std::get_if<HeartbeatMessage>(&message);
      const bool lossy = (from == 2 && to == 1) || (from == 3 && (to == 1 || to == 4));
      const bool lost = lossy && heartbeat != nullptr && heartbeat->number % 4 == 0;
      return lost ? Fate::drop : Fate::deliver;
    };
    ring.run_for(4s);
    ring.keep_together({1, 4, 5});
    ring.inject_join(accuser, 5, {1});
    ring.run_for(2s);
    CHECK(ring.node(5).statistics().sick_nodes_removed >= 1);
  }
}

TEST_CASE("a trusted member may accuse an outside node of the steady majority") {
  WatchedRing ring(5);
  // Nodes 1 and 2 stay outside, because only their heartbeats arrive. Node 3 misses some of them.
  ring.fate = [&](Number from, Number to, const Message& message) {
    const auto* heartbeat = std::get_if<HeartbeatMessage>(&message);
    if (heartbeat == nullptr) return (from < 3) != (to < 3) ? Fate::drop : Fate::deliver;
    return from < 3 && to == 3 && heartbeat->number % 8 == 0 ? Fate::drop : Fate::deliver;
  };
  ring.start_all();
  ring.run_for(5s);
  REQUIRE(ring.formed({3, 4, 5}));
  ring.inject_join(3, 5, {});
  ring.inject_join(3, 5, {1, 2});
  CHECK(ring.node(5).statistics().sick_nodes_removed == 0);
  ring.keep_together({3, 4, 5});
  ring.run_for(2s);
  CHECK(ring.formed({3, 4, 5}));
}

TEST_CASE("a healthy majority unites although no representative reaches another ring") {
  // Each of the healthy nodes 4 to 7 begins in the ring of node 1, 2 or 3.
  const std::vector<std::vector<Number>> splits = {
      {1, 2, 3, 1, 1, 2, 2}, {1, 2, 3, 1, 2, 1, 2}, {1, 2, 3, 1, 2, 3, 3}, {1, 2, 3, 3, 3, 2, 1}};
  for (std::size_t split = 0; split < splits.size(); ++split) {
    for (const bool representatives_hear : {false, true}) {
      CAPTURE(split);
      CAPTURE(representatives_hear);
      WatchedRing ring(7);
      bool healed = false;
      ring.fate = [&](Number from, Number to, const Message&) {
        const bool together = splits[split][from - 1] == splits[split][to - 1];
        const bool repaired = healed && from > 3 && (to > 3 || representatives_hear);
        return together || repaired ? Fate::deliver : Fate::drop;
      };
      ring.start_all();
      ring.run_for(2s);
      healed = true;
      ring.run_for(4s);
      REQUIRE(ring.formed({4, 5, 6, 7}));
      ring.keep_together({4, 5, 6, 7});
      ring.run_for(4s);
    }
  }
}

TEST_CASE("short stalls that recur cost a node its place") {
  WatchedRing ring(3);
  ring.begin();
  ring.keep_together({1, 3});
  for (int i = 0; i < 10 && !ring.peer(1, 2).probation; ++i) {
    ring.pause(2);
    ring.work_for(150ms, 1);
    if (ring.peer(1, 2).probation) break;
    ring.resume(2);
    ring.work_for(350ms, 1);
  }
  CHECK(ring.node(1).statistics().sick_nodes_removed +
            ring.node(3).statistics().sick_nodes_removed >
        0);
}

TEST_CASE("short stalls are charged although the node looks healthy at the start of each") {
  for (const auto period : {4s, 15s}) {
    CAPTURE(period.count());
    WatchedRing ring(3);
    ring.begin();
    ring.keep_together({1, 3});
    for (int i = 0; i < 15; ++i) {
      ring.pause(2);
      ring.work_for(125ms, 1);
      ring.resume(2);
      ring.work_for(period, 1);
    }
    const auto removed = [&](Number at) { return ring.node(at).statistics().sick_nodes_removed; };
    CHECK((removed(1) + removed(3) > 0) == (period == 4s));
  }
}

TEST_CASE("a lossy node is removed if it delays many ring changes") {
  for (const bool inbound : {false, true}) {
    for (const bool loses_joins : {false, true}) {
      CAPTURE(inbound);
      CAPTURE(loses_joins);
      WatchedRing ring(3);
      ring.begin();
      ring.keep_together({1, 2});
      Duration joins_lost_until{};
      ring.fate = [&](Number from, Number to, const Message& message) {
        if ((inbound ? to : from) != 3) return Fate::deliver;
        if (const auto* heartbeat = std::get_if<HeartbeatMessage>(&message))
          return heartbeat->number % 5 == 0 ? Fate::drop : Fate::deliver;
        const bool is_join = std::holds_alternative<JoinMessage>(message);
        return is_join && ring.now().boot < joins_lost_until ? Fate::drop : Fate::deliver;
      };
      const auto removed_after = [&](int changes) {
        for (int i = 0; i < changes; ++i) {
          if (loses_joins) joins_lost_until = ring.now().boot + 10ms;
          ring.form_anew(1);
          ring.run_for(310ms);
        }
        return ring.node(1).statistics().sick_nodes_removed > 0 ||
               ring.node(2).statistics().sick_nodes_removed > 0;
      };
      ring.run_for(4s);
      CHECK_FALSE(removed_after(5));
      CHECK(removed_after(15) == loses_joins);
    }
  }
}

TEST_CASE("a node that loses only large datagrams is removed, and stays out") {
  for (const bool inbound : {false, true}) {
    WatchedRing ring(3);
    ring.begin();
    ring.keep_together({2, 3});
    ring.fate = [&](Number from, Number to, const Message& message) {
      const bool lost = (inbound ? to : from) == 1 && encode(message).size() > 600;
      return lost ? Fate::drop : Fate::deliver;
    };
    ring.work_for(2s, inbound ? 2 : 1, 1000);
    REQUIRE(ring.formed({2, 3}));
    const RingId without = ring.node(2).regular().id;
    ring.work_for(15s, 2);
    CHECK(ring.node(2).regular().id == without);
    ring.fate = nullptr;
    CHECK(ring.time_until_whole() < 1s);
  }
}

TEST_CASE("a dead link that does no harm costs no node its place") {
  WatchedRing ring(4);
  ring.begin();
  ring.keep_together(ring.all);
  ring.cut(1, 3);
  ring.work_for(10s, 2);
  CHECK(ring.peer(1, 3).link->grade == LinkGrade::down);
}

TEST_CASE("a slow ring keeps a node that has missed some heartbeats") {
  WatchedRing ring(5);
  ring.delay = [](Number, Number, const Message&) -> Duration { return 25ms; };
  ring.begin();
  ring.keep_together(ring.all);
  ring.fate = [](Number from, Number, const Message& message) {
    const auto* heartbeat = std::get_if<HeartbeatMessage>(&message);
    return from == 2 && heartbeat && heartbeat->number % 10 == 0 ? Fate::drop : Fate::deliver;
  };
  for (int i = 0; i < 40; ++i) {
    ring.work_for(25ms, ring.all[static_cast<std::size_t>(i % 5)]);
    ring.run_for(300ms);
  }
  CHECK(ring.formed(ring.all));
}

TEST_CASE("a distant ring keeps a lossy node although its Joins are repeated") {
  WatchedRing ring(3);
  ring.delay = [](Number, Number, const Message&) -> Duration { return 20ms; };
  ring.begin();
  ring.keep_together(ring.all);
  ring.fate = [](Number from, Number, const Message& message) {
    const auto* heartbeat = std::get_if<HeartbeatMessage>(&message);
    return from == 3 && heartbeat && heartbeat->number % 5 == 0 ? Fate::drop : Fate::deliver;
  };
  for (int i = 0; i < 30; ++i) {
    ring.form_anew(1);
    ring.run_for(1s);
  }
  CHECK(ring.formed(ring.all));
}

// The last two end 10 s after the node dropped out, and it is away for a part of that time.
TEST_CASE("each relapse makes the probation longer, and a healthy time resets it") {
  WatchedRing ring(3);
  ring.begin();
  ring.keep_together({1, 2});
  std::uint32_t relapses = 0;
  for (const Duration least : {0ms, 500ms, 2000ms, 8000ms, 9000ms, 9000ms}) {
    ring.drop_out(3);
    ring.run_for(500ms);
    const ProbationStatus probation = ring.peer(1, 3).probation.value();
    CHECK(probation.relapses == relapses++);
    CHECK(probation.blocked_by != base::NodeId{});
    ring.go_on(3);
    const Duration took = ring.time_until_whole();
    CHECK(took >= least);
    CHECK(took < least + 1s);
    CHECK_FALSE(ring.peer(1, 3).probation.has_value());
    ring.run_for(100ms);
  }
  ring.run_for(21s);
  ring.drop_out(3);
  CHECK(ring.peer(1, 3).probation.value().relapses == 0);
}

TEST_CASE("a probation is cut short only if no other node keeps relapsing at other times") {
  for (const bool together : {true, false}) {
    CAPTURE(together);
    WatchedRing ring(5);
    ring.begin();
    ring.keep_together({1, 2, 3});
    for (const Duration absence : {500ms, 500ms, 500ms, 6000ms}) {
      ring.time_until_whole();
      ring.run_for(100ms);
      if (together) {
        ring.stop(5);
      } else {
        ring.drop_out(5);
      }
      ring.stop(4);
      REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
      ring.run_for(absence);
      ring.go_on(4);
      ring.go_on(5);
    }
    const Duration took = ring.time_until_whole();
    CHECK(took > (together ? 3s : 8s));
    CHECK(took < (together ? 5s : 12s));
  }
}

TEST_CASE("one pause is no relapse, however many of the old Joins the node reads") {
  for (const Number paused : {1u, 2u, 3u}) {
    for (const Duration buffered : {0ms, 450ms, 1000ms}) {
      CAPTURE(paused);
      CAPTURE(buffered.count());
      WatchedRing ring(3);
      ring.begin();
      const Number other = paused % 3 + 1;
      ring.pause(paused);
      ring.run_for(buffered);
      ring.fate = [&](Number, Number to, const Message&) {
        return to == paused ? Fate::drop : Fate::deliver;
      };
      ring.run_for(1s - buffered);
      ring.fate = nullptr;
      const std::uint64_t installs = ring.node(other).statistics().installs;
      ring.resume(paused);
      CHECK(ring.time_until_whole() < 350ms);
      CHECK(ring.node(other).statistics().installs == installs + 1);
    }
  }
}

TEST_CASE("a returning node does not stall the majority, whatever change it has missed") {
  WatchedRing ring(5);
  ring.begin();
  ring.keep_together({1, 2, 3});
  SUBCASE("a node has stopped") {
    ring.stop(4);
    ring.leave(5);
    ring.run_for(2s);
    ring.go_on(4);
  }
  SUBCASE("a node was removed") {
    for (const Number away : {4u, 5u}) ring.kill(away);
    for (const Number stays : {1u, 2u, 3u}) ring.set_nodes(stays, {1, 2, 3, 4});
    ring.run_for(2s);
    for (const Number away : {4u, 5u}) ring.start(away);
  }
  SUBCASE("a node was added") {
    ring.leave(4);
    ring.run_for(2s);
    ring.start(4);
    ring.set_nodes(4, {1, 2, 3, 4});
  }
  CHECK(ring.longest_stall(1) < 50ms);
  ring.set_nodes(4, ring.all);
  CHECK(ring.run_until([&] { return ring.peer(1, 4).member.has_value(); }));
}

TEST_CASE("nodes that appear just after a consensus do not stall the majority") {
  for (const Number representative : {1u, 4u}) {
    WatchedRing ring(5);
    // The two rings hear each other's heartbeats, but nothing else.
    ring.fate = [](Number from, Number to, const Message& message) {
      const bool arrives =
          (from < 4) == (to < 4) || std::holds_alternative<HeartbeatMessage>(message);
      return arrives ? Fate::deliver : Fate::drop;
    };
    ring.start_all();
    ring.run_for(4s);
    REQUIRE((ring.formed({1, 2, 3}) && ring.formed({4, 5})));
    ring.keep_together({1, 2, 3});
    ring.form_anew(representative);
    REQUIRE(ring.run_until([&] { return ring.node(representative).state() == NodeState::commit; }));
    ring.fate = nullptr;
    const Number outsider = representative == 1 ? 5 : 3;
    ring.inject_join(outsider, representative + 1, {});
    CHECK(ring.longest_stall(1) < 50ms);
    CHECK(ring.formed(ring.all));
  }
}

TEST_CASE("a distant ring replaces a dead node quickly, and delivers before it changes again") {
  WatchedRing ring(5);
  ring.delay = [](Number, Number, const Message&) -> Duration { return 25ms; };
  ring.begin();
  ring.kill(5);
  const RingId before = ring.node(1).regular().id;
  // Each member answers its install with a safe message. The last candidate installs first.
  for (const Number node : {4u, 1u, 2u, 3u}) {
    REQUIRE(ring.run_until([&] { return ring.node(node).regular().id != before; }, 850ms));
    REQUIRE(ring.multicast(node, Service::safe, std::to_string(node)).has_value());
  }
  ring.start(5);
  ring.run_for(60ms);
  for (const Number node : {1u, 2u, 3u, 4u}) CHECK(ring.texts(node).size() == 4);
  ring.run_for(400ms);
  CHECK(ring.node(1).state() == NodeState::operational);
  CHECK(ring.time_until_whole() < 2s);
}

TEST_CASE("a node that leaves in good order is not put on probation") {
  WatchedRing ring(3);
  ring.begin();
  for (int i = 0; i < 5; ++i) {
    ring.leave(3);
    REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
    ring.run_for(100ms);
    CHECK_FALSE(ring.peer(1, 3).probation.has_value());
    ring.start(3);
    CHECK(ring.time_until_whole() < 500ms);
  }
}

TEST_CASE("a node stays on probation until it reaches every member, also while the ring forms") {
  WatchedRing ring(3);
  ring.begin();
  ring.drop_out(3);
  ring.keep_together({1, 2});
  ring.cut(2, 3);
  ring.go_on(3);
  const std::uint64_t gathers = ring.node(1).statistics().gathers;
  ring.run_for(5s);
  CHECK(ring.node(1).statistics().gathers == gathers);
  CHECK(ring.peer(1, 3).probation.value().blocked_by == base::NodeId{2});

  ring.form_anew(1);
  ring.inject_join(3, 1, {});
  CHECK(ring.run_until([&] { return ring.formed({1, 2}); }, 50ms));
}

TEST_CASE("outside nodes do not displace a member of a healthy majority while its ring forms") {
  const std::vector<Number> members = {1, 2, 3};
  for (const Number unreachable : members) {
    for (const Number receiver : members) {
      if (receiver == unreachable) continue;
      CAPTURE(unreachable);
      CAPTURE(receiver);
      WatchedRing ring(5);
      for (const Number member : members) ring.start(member);
      REQUIRE(ring.run_until([&] { return ring.formed(members); }));
      ring.fate = [&](Number from, Number to, const Message&) {
        const bool dead = std::min(from, to) == unreachable && std::max(from, to) > 3;
        return dead ? Fate::drop : Fate::deliver;
      };
      ring.keep_together(members);
      ring.start(4);
      ring.start(5);
      ring.run_for(4s);

      ring.form_anew(receiver);
      ring.inject_join(4, receiver, {});
      ring.run_for(2s);
      CHECK(ring.formed(members));
    }
  }
}

TEST_CASE("a ring that has just lost a node waits only briefly for the next silent one") {
  for (const Duration delay : {0ms, 1000ms}) {
    CAPTURE(delay.count());
    WatchedRing ring(5);
    ring.begin();
    ring.keep_together({1, 2, 3});
    ring.kill(5);
    REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3, 4}); }));
    ring.run_for(delay);
    ring.stop(4);
    ring.form_anew(1);
    CHECK(ring.run_until([&] { return ring.formed({1, 2, 3}); }, 280ms) == (delay == 0ms));
  }
}

TEST_CASE("a forming ring admits a node whose only dead link leads to a dead member") {
  WatchedRing ring(5);
  const std::vector<Number> members = {1, 2, 3, 4};
  for (const Number member : members) ring.start(member);
  REQUIRE(ring.run_until([&] { return ring.formed(members); }));
  ring.fate = [](Number from, Number to, const Message&) {
    return std::min(from, to) == 4 ? Fate::drop : Fate::deliver;
  };
  ring.start(5);
  ring.run_for(4s);
  REQUIRE(ring.formed(members));

  ring.keep_together({1, 2, 3, 5});
  ring.stop(4);
  REQUIRE(ring.run_until([&] { return ring.node(1).state() != NodeState::operational; }));
  ring.inject_join(5, 1, {});
  CHECK(ring.run_until([&] { return ring.formed({1, 2, 3, 5}); }));
}

TEST_CASE("a forming ring admits a node that has only just started") {
  WatchedRing ring(3);
  ring.start(1);
  ring.start(2);
  ring.run_for(4s);
  ring.form_anew(1);
  ring.start(3);
  ring.inject_join(3, 1, {});
  const RingId before = ring.node(1).regular().id;
  REQUIRE(ring.run_until([&] { return ring.node(1).regular().id != before; }));
  CHECK(numbers_of(ring.node(1).regular().members) == ring.all);
}

TEST_CASE("a node that drops out through inbound loss stays out until its links are usable") {
  WatchedRing ring(3);
  ring.begin();
  ring.fate = [](Number, Number to, const Message& message) {
    const auto* heartbeat = std::get_if<HeartbeatMessage>(&message);
    return to != 3 || (heartbeat != nullptr && heartbeat->number % 3 == 0) ? Fate::deliver
                                                                           : Fate::drop;
  };
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  ring.run_for(3s);
  CHECK(ring.peer(1, 3).probation.value().relapses == 0);
  ring.fate = nullptr;
  CHECK(ring.time_until_whole() < 2s);
}

TEST_CASE("a node that has received nothing at all passes its probation promptly") {
  WatchedRing ring(3);
  ring.begin();
  ring.fate = [](Number, Number to, const Message&) {
    return to == 3 ? Fate::drop : Fate::deliver;
  };
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  ring.run_for(500ms);
  ring.fate = nullptr;
  CHECK(ring.run_until([&] { return !ring.peer(1, 3).probation; }, 250ms));
}

TEST_CASE("members that do not reach each other cannot keep the only core apart") {
  WatchedRing ring(5);
  ring.begin();
  ring.drop_out(2);
  // The token of the ring 1, 3, 4, 5 uses none of these links. The only core is 2, 4, 5.
  for (const auto& [one, other] : {std::pair(1u, 2u), {1u, 4u}, {2u, 3u}, {3u, 5u}}) {
    ring.cut(one, other);
  }
  ring.run_for(1s);
  REQUIRE(ring.formed({1, 3, 4, 5}));
  ring.go_on(2);
  CHECK(ring.run_until([&] { return ring.formed({2, 4, 5}); }, 3s));
}

TEST_CASE("a ring without a majority admits a node on probation at once") {
  WatchedRing ring(3);
  ring.begin();
  for (int i = 0; i < 4; ++i) {
    ring.drop_out(3);
    ring.go_on(3);
    if (i < 3) ring.time_until_whole();
  }
  ring.run_for(1s);
  REQUIRE(ring.peer(1, 3).probation.value().remaining > 5s);
  ring.kill(2);
  SUBCASE("the node is there when the majority is lost") {
    ring.keep_together({1, 3});
  }
  SUBCASE("the node drops out of that round, and returns later") {
    REQUIRE(ring.run_until([&] { return ring.node(3).state() != NodeState::operational; }));
    ring.run_for(50ms);
    ring.stop(3);
    REQUIRE(ring.run_until([&] { return ring.formed({1}); }));
    ring.go_on(3);
  }
  CHECK(ring.run_until([&] { return ring.formed({1, 3}); }, 1s));
}

TEST_CASE("a ring with outdated votes merges although its probations end at different times") {
  // Nodes 1 and 2 are on one side of a partition. Each side believes that it has the majority.
  const auto same_side = [](Number one, Number other) { return (one > 2) == (other > 2); };
  const std::vector<std::vector<Number>> histories = {
      {1, 1, 1, 2, 2}, {2, 2, 2, 1, 1}, {1, 2, 1, 2, 1, 2, 1}, {2, 1, 2, 1, 2, 1, 2}};
  for (const Number count : {3u, 4u, 5u}) {
    for (std::size_t history = 0; history < histories.size(); ++history) {
      CAPTURE(count);
      CAPTURE(history);
      WatchedRing ring(count);
      ring.begin();
      for (const Number sick : histories[history]) {
        ring.drop_out(sick);
        ring.go_on(sick);
        ring.time_until_whole();
        ring.run_for(100ms);
      }
      for (const Number node : ring.all) {
        Votes votes;
        for (const Number voter : ring.all)
          votes[base::NodeId{voter}] = same_side(node, voter) ? 3 : 1;
        ring.node(node).set_votes(votes);
      }
      ring.fate = [&](Number from, Number to, const Message&) {
        return same_side(from, to) ? Fate::deliver : Fate::drop;
      };
      ring.run_for(2s);
      REQUIRE(ring.formed({1, 2}));
      ring.fate = nullptr;
      ring.keep_together({ring.all.begin() + 2, ring.all.end()});
      CHECK(ring.time_until_whole() < ring.config.readmission_pause_max + 2s);
    }
  }
}

TEST_CASE("a storm of Joins starts only a limited number of rounds") {
  WatchedRing ring(2);
  ring.fate = [](Number, Number, const Message& message) {
    return std::holds_alternative<HeartbeatMessage>(message) ? Fate::deliver : Fate::drop;
  };
  ring.start_all();
  ring.run_for(4s);
  for (int i = 0; i < 100; ++i) {
    ring.inject_join(1, 2, {});
    ring.inject_join(1, 2, {2});
  }
  CHECK(ring.node(2).statistics().installs > 10);
  CHECK(ring.node(2).statistics().installs < 20);
  ring.fate = nullptr;
  CHECK(ring.time_until_whole() < 2s);
}

TEST_CASE("a stale member cannot bring a removed node along") {
  WatchedRing ring(4, false);
  ring.begin();
  for (const Number away : {3u, 4u}) {
    for (const Number stays : {1u, 2u}) ring.cut(away, stays);
  }
  for (const Number node : {1u, 2u}) ring.set_nodes(node, {1, 2, 3});
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}) && ring.formed({3, 4}); }));
  ring.keep_together({1, 2});
  ring.mend_all();
  ring.run_for(3s);
  CHECK_FALSE(ring.formed({1, 2, 3, 4}));
  ring.set_nodes(3, {1, 2, 3});
  CHECK(ring.run_until([&] { return ring.formed({1, 2, 3}); }, 30s));
}

TEST_CASE("a member that asks for a new ring right after its install is not blamed") {
  for (const Number hasty : {1u, 2u, 3u}) {
    WatchedRing ring(3, false);
    ring.begin();
    ring.keep_together(ring.all);
    const RingId before = ring.node(hasty).regular().id;
    // The token that would make the next member install is late.
    ring.fate = [&](Number from, Number, const Message& message) {
      const auto* token = std::get_if<TokenMessage>(&message);
      const RingId own = ring.node(hasty).regular().id;
      const bool first = own.sequence == before.sequence + 2;
      return token && from == hasty && first && token->ring == own ? Fate::drop : Fate::deliver;
    };
    ring.form_anew(1);
    REQUIRE(ring.run_until([&] { return ring.node(hasty).regular().id != before; }));
    ring.form_anew(hasty);
    ring.run_for(2s);
    CHECK(ring.formed(ring.all));
  }
}

TEST_CASE("a node that does not use heartbeats answers them, and sends none unasked") {
  WatchedRing ring(3, false);
  ring.begin();
  CHECK(ring.node(1).statistics().heartbeats_sent == 0);
  ring.node(1).use_heartbeats(ring.now(), true);
  ring.run_for(4s);
  CHECK(ring.peer(1, 2).link->grade == LinkGrade::steady);
  CHECK_FALSE(ring.peer(2, 1).link.has_value());

  ring.kill(1);
  ring.run_for(4s);
  const std::uint64_t sent = ring.node(2).statistics().heartbeats_sent;
  ring.run_for(1s);
  CHECK(ring.node(2).statistics().heartbeats_sent == sent);
}

TEST_CASE("the storm profile sends no heartbeats") {
  WatchedRing ring(2);
  ring.config.expects_heavy_loss = true;
  ring.begin();
  CHECK(ring.node(1).statistics().heartbeats_sent == 0);
}

}  // namespace
}  // namespace evs
