// The grades of links, and the core that follows from them, without a ring.
#include "evs/link_monitor.h"

#include <doctest/doctest.h>

#include <bit>
#include <functional>

#include "base/random.h"
#include "evs/core.h"
#include "tests/unit/evs/test_ring.h"

namespace evs {
namespace {

using namespace std::chrono_literals;

// Monitors that exchange heartbeats without delay.
struct Mesh {
  explicit Mesh(Number count) : configs(count) {
    for (Number i = 1; i <= count; ++i) {
      Config& config = configs[i - 1];
      config.self = base::NodeId{i};
      config.heartbeats = true;
      for (Number k = 1; k <= count; ++k) config.nodes.push_back(base::NodeId{k});
      monitors.emplace_back(config);
    }
  }

  void beat(int times) {
    for (; times > 0; --times) {
      now += 50ms;
      ++round;
      for (Number from = 1; from <= monitors.size(); ++from) {
        const HeartbeatMessage heartbeat = at(from).next_heartbeat(now, processor(from));
        for (Number to = 1; to <= monitors.size(); ++to) {
          if (to != from && !lost(from, to)) at(to).take(now, heartbeat);
        }
      }
    }
  }

  LinkMonitor& at(Number node) { return monitors[node - 1]; }
  LinkGrade grade(Number judge, Number one, Number other) {
    return at(judge).grade(now, base::NodeId{one}, base::NodeId{other});
  }

  std::vector<Number> suspects(Number judge) {
    std::vector<Processor> all;
    for (Number node = 1; node <= monitors.size(); ++node) all.push_back(processor(node));
    return numbers_of(Core(configs[judge - 1], at(judge), now, ~0u, ~0u).suspects(all));
  }

  std::vector<Config> configs;
  std::vector<LinkMonitor> monitors;
  std::function<bool(Number, Number)> lost = [](Number, Number) { return false; };
  Duration now = 1000s;
  int round = 0;
};

TEST_CASE("a link earns its grades one by one, and loses them in either direction") {
  Mesh mesh(3);
  CHECK(mesh.grade(1, 1, 2) == LinkGrade::down);
  mesh.beat(3);
  CHECK(mesh.grade(1, 1, 2) == LinkGrade::poor);
  mesh.beat(10);
  CHECK(mesh.grade(1, 1, 2) == LinkGrade::usable);
  mesh.beat(53);
  CHECK(mesh.grade(1, 1, 2) == LinkGrade::steady);

  mesh.lost = [&](Number from, Number to) { return from == 1 && to == 2 && mesh.round % 4 == 0; };
  mesh.beat(64);
  for (const Number judge : {1u, 2u, 3u}) CHECK(mesh.grade(judge, 1, 2) == LinkGrade::usable);
  const LinkStatus status = mesh.at(1).status(mesh.now, base::NodeId{2});
  CHECK(status.loss_in_percent == 0);
  CHECK(status.loss_out_percent == 25);
  CHECK(status.round_trip == 0ms);

  mesh.lost = [](Number from, Number to) { return from == 1 && to == 2; };
  mesh.beat(4);
  for (const Number judge : {1u, 2u, 3u}) CHECK(mesh.grade(judge, 1, 2) == LinkGrade::down);
  CHECK(mesh.grade(3, 1, 3) == LinkGrade::steady);
}

TEST_CASE("heartbeats that queued up during a pause count as one") {
  Mesh mesh(2);
  mesh.beat(70);
  for (int i = 1; i <= 20; ++i) {
    mesh.at(1).take(mesh.now + 1s, mesh.at(2).next_heartbeat(mesh.now + i * 50ms, processor(2)));
  }
  mesh.now += 1s;
  CHECK(mesh.grade(1, 1, 2) <= LinkGrade::poor);
  CHECK(mesh.at(1).status(mesh.now, base::NodeId{2}).loss_in_percent == 29);
}

// The loss that node 1 reports after node 2 has been late so many times.
int loss_after_delays(int count, Duration delay, std::uint64_t packets) {
  Mesh mesh(2);
  mesh.beat(70);
  for (int i = 0; i < count; ++i) {
    mesh.now += delay;
    mesh.beat(1);
  }
  for (int i = 0; i < 20; ++i) mesh.at(1).note_traffic(packets);
  return mesh.at(1).status(mesh.now, base::NodeId{2}).loss_in_percent;
}

TEST_CASE("late heartbeats are excused only under load, and for a third of the time") {
  CHECK(loss_after_delays(4, 40ms, 5) == 6);
  CHECK(loss_after_delays(4, 40ms, 20) == 0);
  CHECK(loss_after_delays(21, 40ms, 20) == 0);
  CHECK(loss_after_delays(22, 40ms, 20) == 34);
}

TEST_CASE("load does not excuse a pause") {
  CHECK(loss_after_delays(2, 49ms, 20) == 0);
  CHECK(loss_after_delays(2, 50ms, 20) == 3);
  CHECK(loss_after_delays(1, 400ms, 20) == 12);
}

TEST_CASE("a link has recovered only if one outage explains its losses") {
  const auto recovers = [](const std::function<bool(int, Number)>& loses) {
    Mesh mesh(2);
    mesh.lost = [&](Number from, Number) { return loses(mesh.round, from); };
    mesh.beat(100);
    return mesh.at(1).has_recovered(mesh.now, base::NodeId{2});
  };
  const auto outage = [](int round, int last) { return round <= last && round > last - 9; };
  CHECK(recovers([&](int round, Number) { return outage(round, 95); }));
  CHECK_FALSE(recovers([&](int round, Number) { return outage(round, 100); }));
  CHECK_FALSE(recovers([&](int round, Number) { return outage(round, 95) || outage(round, 60); }));
  CHECK_FALSE(recovers([&](int round, Number) { return round % 10 == 5; }));
  for (const Number lossy : {1U, 2U}) {
    CHECK_FALSE(recovers([&](int round, Number from) {
      return outage(round, 95) || (from == lossy && round % 5 == 1);
    }));
  }
}

TEST_CASE("a repeated or overtaken heartbeat is dropped, and keeps no link alive") {
  Mesh mesh(2);
  const HeartbeatMessage overtaken = mesh.at(2).next_heartbeat(mesh.now, processor(2));
  mesh.beat(70);
  const HeartbeatMessage last = mesh.at(2).next_heartbeat(mesh.now, processor(2));
  CHECK(mesh.at(1).take(mesh.now, last) == LinkMonitor::Arrival::normal);
  CHECK(mesh.at(1).take(mesh.now, overtaken) == LinkMonitor::Arrival::late);
  CHECK(mesh.grade(1, 1, 2) == LinkGrade::steady);
  for (int i = 0; i < 4; ++i) {
    CHECK(mesh.at(1).take(mesh.now += 50ms, last) == LinkMonitor::Arrival::late);
  }
  CHECK(mesh.grade(1, 1, 2) == LinkGrade::down);
}

TEST_CASE("a round trip at which an idle ring loses its token makes a link poor") {
  for (const auto& [delay, grade] :
       {std::pair(50ms, LinkGrade::steady), std::pair(100ms, LinkGrade::poor)}) {
    Mesh mesh(2);
    std::multimap<Duration, HeartbeatMessage> under_way;
    for (int i = 0; i < 80; ++i) {
      mesh.now += 50ms;
      for (auto [due, end] = under_way.equal_range(mesh.now); due != end; ++due) {
        mesh.at(3 - base::value(due->second.sender.node)).take(mesh.now, due->second);
      }
      for (const Number from : {1u, 2u}) {
        under_way.emplace(mesh.now + delay,
                          mesh.at(from).next_heartbeat(mesh.now, processor(from)));
      }
    }
    CHECK(mesh.at(1).status(mesh.now, base::NodeId{2}).round_trip == 2 * delay);
    CHECK(mesh.grade(1, 1, 2) == grade);
  }
}

TEST_CASE("a node with other time-outs is reported, and is the first suspect") {
  for (const auto timeout : {&Config::token_timeout, &Config::consensus_timeout}) {
    Mesh mesh(3);
    mesh.configs[0].*timeout = 330ms;
    mesh.beat(70);
    CHECK(mesh.at(2).status(mesh.now, base::NodeId{1}).other_timeouts);
    CHECK(mesh.suspects(2) == std::vector<Number>{1});
  }
}

TEST_CASE("the core is a majority of the votes, not of the nodes") {
  Mesh mesh(5);
  for (Config& config : mesh.configs) {
    for (Number node = 1; node <= 5; ++node) config.votes[base::NodeId{node}] = node > 3 ? 2 : 1;
  }
  mesh.lost = [](Number from, Number to) { return (from > 3) != (to > 3); };
  mesh.beat(70);
  CHECK(mesh.suspects(5) == std::vector<Number>{1, 2, 3});
  CHECK(mesh.suspects(1).empty());
}

TEST_CASE("only the nodes with the worst links are suspects") {
  Mesh mesh(5);
  mesh.lost = [&](Number from, Number) { return from == 1 && mesh.round % 8 == 0; };
  mesh.beat(70);
  CHECK(mesh.suspects(3) == std::vector<Number>{1});

  // From the first missing heartbeat on, node 5 may be the cause.
  mesh.lost = [](Number from, Number) { return from == 5; };
  mesh.beat(2);
  CHECK(mesh.suspects(3).empty());
  mesh.beat(2);
  CHECK(mesh.suspects(3) == std::vector<Number>{5});
}

TEST_CASE("a healthy node at the end of a link that has just turned bad is no suspect") {
  Mesh mesh(5);
  mesh.beat(70);
  // Node 1 does not know yet that its heartbeats get lost, and still reports that it is steady.
  mesh.lost = [&](Number from, Number to) { return from == 1 && (to == 5 || mesh.round < 73); };
  const HeartbeatMessage old = mesh.at(1).next_heartbeat(mesh.now, processor(1));
  mesh.beat(5);
  HeartbeatMessage unaware = old;
  unaware.number += 10;
  mesh.at(3).take(mesh.now, unaware);
  CHECK(mesh.suspects(3) == std::vector<Number>{1});

  // A node that is bad for all comes before either end of a single link.
  Mesh other(5);
  other.lost = [](Number from, Number to) { return from == 1 && to == 4; };
  other.beat(70);
  other.lost = [](Number from, Number to) { return from == 5 || (from == 1 && to == 4); };
  other.beat(5);
  CHECK(other.suspects(3) == std::vector<Number>{5});
}

// Returns whether each of these nodes ranks the others among them above all remaining nodes.
bool prefer_each_other(Mesh& mesh, NodeMask nodes) {
  std::vector<Number> inside;
  std::vector<Number> outside;
  for (Number node = 1; node <= mesh.monitors.size(); ++node) {
    ((nodes >> (node - 1) & 1) != 0 ? inside : outside).push_back(node);
  }
  for (const Number judge : inside) {
    const Core core(mesh.configs[judge - 1], mesh.at(judge), mesh.now, ~0U, ~0U);
    for (const Number one : inside) {
      for (const Number other : outside) {
        if (!core.outranks(processor(one), processor(other))) return false;
      }
    }
  }
  return true;
}

TEST_CASE("lossy links never change which healthy majority is preferred") {
  constexpr Number kMeshNodes = 5;
  for (unsigned graph = 0; graph < 1U << (kMeshNodes * (kMeshNodes - 1) / 2); ++graph) {
    CAPTURE(graph);
    const auto is_lossy = [&](Number from, Number to) {
      const auto [low, high] = std::minmax(from, to);
      return (graph >> ((high - 1) * (high - 2) / 2 + low - 1) & 1) != 0;
    };
    std::vector<NodeMask> healthy;
    for (NodeMask nodes = 0; nodes < 1U << kMeshNodes; ++nodes) {
      bool is_healthy = std::popcount(nodes) >= 3;
      for (Number high = 2; high <= kMeshNodes; ++high) {
        for (Number low = 1; low < high; ++low) {
          const bool has_both = (nodes >> (low - 1) & nodes >> (high - 1) & 1) != 0;
          if (has_both && is_lossy(low, high)) is_healthy = false;
        }
      }
      if (is_healthy) healthy.push_back(nodes);
    }
    if (healthy.empty()) continue;

    Mesh mesh(kMeshNodes);
    base::Random random(graph);
    mesh.lost = [&](Number from, Number to) { return is_lossy(from, to) && random.chance(1, 3); };
    mesh.beat(70);
    for (int i = 0; i < 40; ++i) {
      mesh.beat(1);
      std::erase_if(healthy, [&](NodeMask nodes) { return !prefer_each_other(mesh, nodes); });
    }
    REQUIRE(healthy.size() == 1);
  }
}

TEST_CASE("the search for the core finds a bare majority among 32 nodes") {
  Mesh mesh(32);
  // Each of the nodes 1 to 15 lacks two of the others, and they all reach each other.
  const auto lacks = [](Number a, Number b) { return a <= 15 && (b == a + 15 || b == a + 16); };
  mesh.lost = [&](Number from, Number to) { return lacks(from, to) || lacks(to, from); };
  mesh.beat(20);
  const std::vector<Number> suspects = mesh.suspects(32);
  REQUIRE(suspects.size() == 15);
  CHECK(suspects.back() == 15);
}

TEST_CASE("a malformed heartbeat is refused") {
  const LinkReport report{base::NodeId{2}, LinkGrade::usable, 9, 11};
  const HeartbeatMessage good{processor(5), 3, 50'000, 360'000, 7, true, false, {report}, 10};
  Buffer bytes = encode(good);
  REQUIRE(decode(bytes).has_value());
  bytes.back() = std::byte{1};
  CHECK_FALSE(decode(bytes).has_value());

  std::vector<HeartbeatMessage> bad(4, good);
  bad[0].interval_us = 0;
  bad[1].reports[0].grade = LinkGrade{4};
  bad[2].reports[0].loss_percent = 101;
  bad[3].reports.push_back(report);
  for (const HeartbeatMessage& heartbeat : bad) CHECK_FALSE(decode(encode(heartbeat)).has_value());
}

}  // namespace
}  // namespace evs
