// A ring that changes.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "evs/explanation.h"
#include "evs/flight_text.h"
#include "tests/unit/evs/formed_ring.h"

namespace evs {
namespace {

// Deaths, partitions, merges, leaving and restarts.

using std::chrono::milliseconds;

// The last two changes: the transitional configuration and the regular one that follows it.
struct LastChange {
  ConfigurationChange transitional;
  ConfigurationChange regular;
};

LastChange last_change(TestRing& ring, Number number) {
  const auto changes = ring.changes(number);
  REQUIRE(changes.size() >= 2);
  const LastChange last{changes[changes.size() - 2], changes.back()};
  CHECK(last.transitional.configuration.kind == ConfigurationKind::transitional);
  CHECK(last.regular.configuration.kind == ConfigurationKind::regular);
  CHECK(last.transitional.configuration.id != last.regular.configuration.id);
  CHECK(last.transitional.joined.empty());
  CHECK(last.regular.departed.empty());
  return last;
}

TEST_CASE("a dead member departs in a transitional configuration, and a regular one follows") {
  TestRing ring(3);
  form(ring);
  const Processor dead = ring.node(3).self();
  const Configuration before = ring.node(1).regular();
  ring.kill(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  for (Number number : {1U, 2U}) {
    const LastChange last = last_change(ring, number);
    CHECK(numbers_of(last.transitional.configuration.members) == std::vector<Number>{1, 2});
    CHECK(last.transitional.departed == std::vector{dead});
    CHECK(numbers_of(last.regular.configuration.members) == std::vector<Number>{1, 2});
    CHECK(last.regular.joined.empty());
    CHECK(last.regular.configuration.id.sequence > before.id.sequence);
    CHECK(last.regular.configuration == last_change(ring, 1).regular.configuration);
    CHECK(last.transitional.configuration == last_change(ring, 1).transitional.configuration);
  }
}

TEST_CASE("two rings merge, and each tells who joined") {
  TestRing ring(4);
  for (Number left : {1U, 2U}) {
    for (Number right : {3U, 4U}) ring.cut(left, right);
  }
  ring.start_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}) && ring.formed({3, 4}); }));
  ring.run_for(std::chrono::seconds(1));
  ring.mend_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3, 4}); }));
  const LastChange left = last_change(ring, 1);
  CHECK(numbers_of(left.transitional.configuration.members) == std::vector<Number>{1, 2});
  CHECK(left.transitional.departed.empty());
  CHECK(numbers_of(left.regular.joined) == std::vector<Number>{3, 4});
  const LastChange right = last_change(ring, 4);
  CHECK(numbers_of(right.transitional.configuration.members) == std::vector<Number>{3, 4});
  CHECK(numbers_of(right.regular.joined) == std::vector<Number>{1, 2});
  CHECK(left.transitional.configuration.id != right.transitional.configuration.id);
  CHECK(left.regular.configuration == right.regular.configuration);
}

TEST_CASE("a partition leaves a ring on each side, and healing makes one of them again") {
  TestRing ring(5);
  form(ring);
  for (Number left : {1U, 2U, 3U}) {
    for (Number right : {4U, 5U}) ring.cut(left, right);
  }
  REQUIRE(ring.multicast(1, Service::safe, "left"));
  REQUIRE(ring.multicast(5, Service::safe, "right"));
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}) && ring.formed({4, 5}); }));
  CHECK(numbers_of(last_change(ring, 2).transitional.departed) == std::vector<Number>{4, 5});
  CHECK(numbers_of(last_change(ring, 5).transitional.departed) == std::vector<Number>{1, 2, 3});
  REQUIRE(ring.run_until([&] { return ring.delivered(3, "left") && ring.delivered(4, "right"); }));
  ring.mend_all();
  CHECK(ring.run_until([&] { return ring.formed({1, 2, 3, 4, 5}); }));
  CHECK_FALSE(ring.delivered(4, "left"));
  CHECK_FALSE(ring.delivered(1, "right"));
}

TEST_CASE("a leave is told without waiting for the token timeout") {
  TestRing ring(3);
  form(ring);
  const Processor leaver = ring.node(2).self();
  const auto losses = [&] {
    return ring.node(1).statistics().token_losses + ring.node(3).statistics().token_losses;
  };
  const std::uint64_t before = losses();
  ring.leave(2);
  CHECK(ring.node(2).state() == NodeState::left);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 3}); }, ring.config.token_timeout / 2));
  CHECK(losses() == before);
  CHECK(last_change(ring, 1).transitional.departed == std::vector{leaver});
}

TEST_CASE("a node that left is silent, deaf and takes no message") {
  TestRing ring(2);
  form(ring);
  ring.leave(1);
  CHECK_FALSE(ring.node(1).next_timeout().has_value());
  const auto result = ring.multicast(1, Service::agreed, "too late");
  REQUIRE_FALSE(result);
  CHECK(result.error() == MulticastError::left);
  const std::size_t events = ring.events(1).size();
  int sent = 0;
  ring.fate = [&](Number from, Number, const Message&) {
    sent += from == 1 ? 1 : 0;
    return Fate::deliver;
  };
  ring.leave(1);
  REQUIRE(ring.run_until([&] { return ring.formed({2}); }));
  ring.run_for(std::chrono::seconds(1));
  CHECK(sent == 0);
  CHECK(ring.events(1).size() == events);
}

TEST_CASE("a lost farewell is found out by the lost token") {
  TestRing ring(3);
  form(ring);
  ring.fate = [&](Number from, Number, const Message&) {
    return from == 2 ? Fate::drop : Fate::deliver;
  };
  ring.leave(2);
  CHECK(ring.run_until([&] { return ring.formed({1, 3}); }));
}

TEST_CASE("a restarted node departs as what it was and joins as what it is") {
  TestRing ring(3);
  form(ring);
  const Processor former = ring.node(3).self();
  const std::size_t told = ring.changes(1).size();
  ring.kill(3);
  ring.start(3);
  const Processor present = ring.node(3).self();
  REQUIRE(former != present);
  REQUIRE(ring.run_until([&] {
    return ring.formed({1, 2, 3}) && ring.node(1).regular().members.back() == present;
  }));
  std::vector<Processor> departed;
  std::vector<Processor> joined;
  const auto changes = ring.changes(1);
  for (std::size_t i = told; i < changes.size(); ++i) {
    departed.insert(departed.end(), changes[i].departed.begin(), changes[i].departed.end());
    joined.insert(joined.end(), changes[i].joined.begin(), changes[i].joined.end());
  }
  CHECK(departed == std::vector{former});
  CHECK(joined == std::vector{present});
}

TEST_CASE(
    "a member that hears tokens but no packets is named by the others, and the ring goes on") {
  TestRing ring(3);
  form(ring);
  ring.fate = [&](Number, Number to, const Message& message) {
    const bool packet = std::holds_alternative<PacketMessage>(message);
    return packet && to == 3 ? Fate::drop : Fate::deliver;
  };
  REQUIRE(ring.multicast(1, Service::safe, "not for 3"));
  REQUIRE(ring.run_until([&] { return ring.delivered(1, "not for 3"); }));
  CHECK(ring.delivered(2, "not for 3"));
  CHECK(numbers_of(ring.change_of(1, "not for 3")->configuration.members) ==
        std::vector<Number>{1, 2});
  CHECK(ring.node(1).statistics().failures_to_receive +
            ring.node(2).statistics().failures_to_receive >=
        1);
}

TEST_CASE("a message begun in a ring that ended arrives whole, once, in the next") {
  TestRing ring(3);
  form(ring);
  const std::string text(kMessageBytesMax, 'z');
  REQUIRE(ring.multicast(1, Service::agreed, text));
  ring.run_for(milliseconds(1));
  REQUIRE(ring.node(1).statistics().packets_sent > 0);
  REQUIRE_FALSE(ring.delivered(1, text));
  ring.kill(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2}); }));
  REQUIRE(ring.run_until([&] { return ring.delivered(1, text) && ring.delivered(2, text); }));
  ring.run_for(std::chrono::seconds(1));
  CHECK(ring.texts(1) == std::vector{text});
  CHECK(ring.texts(2) == std::vector{text});
  CHECK(numbers_of(ring.change_of(2, text)->configuration.members) == std::vector<Number>{1, 2});
}

TEST_CASE("messages multicast while a ring forms are delivered in a later one") {
  TestRing ring(3);
  form(ring);
  ring.kill(3);
  REQUIRE(ring.run_until([&] { return ring.node(2).state() == NodeState::gather; }));
  REQUIRE(ring.multicast(2, Service::safe, "meanwhile"));
  REQUIRE(ring.run_until(
      [&] { return ring.delivered(1, "meanwhile") && ring.delivered(2, "meanwhile"); }));
  CHECK(numbers_of(ring.change_of(1, "meanwhile")->configuration.members) ==
        std::vector<Number>{1, 2});
}

TEST_CASE("random cuts, deaths and restarts end in one ring, with one order and one history") {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    TestRing ring(4);
    form(ring);
    base::Random random(seed);
    ring.fate = [&](Number, Number, const Message&) {
      return random.chance(1, 20) ? Fate::drop : Fate::deliver;
    };
    int sent = 0;
    for (int round = 0; round < 12; ++round) {
      const auto some = [&] { return static_cast<Number>(random.between(1, 4)); };
      for (int i = 0; i < 5; ++i) {
        const Service service = random.chance(1, 2) ? Service::safe : Service::agreed;
        REQUIRE(ring.multicast(some(), service, "m" + std::to_string(sent++)));
      }
      const Number a = some();
      const Number b = some();
      switch (random.below(4)) {
        case 0:
          if (a != b) ring.cut(a, b);
          break;
        case 1:
          ring.cut_off(a);
          break;
        case 2:
          ring.mend_all();
          break;
        default:
          if (random.chance(1, 3)) ring.start(a);
          break;
      }
      ring.run_for(milliseconds(random.below(600)));
    }
    ring.mend_all();
    ring.fate = nullptr;
    REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3, 4}); }, std::chrono::seconds(60)));

    // A place in a ring's order is one message, whoever delivers it.
    std::map<std::tuple<RingId, std::uint64_t, std::uint32_t>, std::string> order;
    for (Number number = 1; number <= 4; ++number) {
      for (const Delivery& d : ring.deliveries(number)) {
        const std::string text = base::text_of(d.payload);
        const auto [known, fresh] = order.emplace(std::tuple(d.ring, d.sequence, d.index), text);
        CHECK((fresh || known->second == text));
      }
    }
    // And a message has one place.
    std::set<std::string> texts;
    for (const auto& [place, text] : order) CHECK(texts.insert(text).second);
  }
}

// Rings that form anew because the layer above says so: on a wish, and with other nodes than
// before.

using std::chrono::seconds;

// Node `last` is configured nowhere but with itself, and runs too.
void form_without(TestRing& ring, Number last) {
  std::vector<Number> others;
  for (Number number = 1; number < last; ++number) others.push_back(number);
  ring.start_all();
  for (const Number number : others) ring.set_nodes(number, others);
  ring.set_nodes(last, {last});
  REQUIRE(ring.run_until([&] { return ring.formed(others) && ring.formed({last}); }));
  ring.run_for(milliseconds(600));
  REQUIRE(ring.formed(others));
}

TEST_CASE("a ring that is asked to forms anew of all its members, within a few round trips") {
  TestRing ring(3);
  ring.start_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  ring.run_for(seconds(1));
  const base::RingId before = ring.node(1).regular().id;
  const Duration asked = ring.now().boot;
  ring.form_anew(2);
  REQUIRE(ring.run_until(
      [&] {
        return ring.formed({1, 2, 3}) && ring.node(3).regular().id != before;
      },
      seconds(1)));
  CHECK(ring.now().boot - asked < ring.config.join_interval);
  CHECK(ring.changes(1).back().joined.empty());
  const Explanation why = explain(ring.config.nodes, ring.node(2).recorder().records(), 0);
  CHECK(why.trigger == "a membership change was requested");
}

TEST_CASE("a node that is alone gets another ring when it asks") {
  TestRing ring(1);
  ring.start_all();
  const base::RingId before = ring.node(1).regular().id;
  ring.form_anew(1);
  CHECK(ring.formed({1}));
  CHECK(ring.node(1).regular().id != before);
}

TEST_CASE("messages go on through a ring that forms anew on a wish") {
  TestRing ring(3);
  ring.start_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  std::vector<std::string> sent;
  for (int i = 0; i < 30; ++i) {
    sent.push_back("message " + std::to_string(i));
    REQUIRE(ring.multicast(1, Service::safe, sent.back()));
    if (i % 10 == 5) ring.form_anew(static_cast<Number>(1 + i % 3));
    ring.run_for(milliseconds(3));
  }
  REQUIRE(ring.run_until([&] { return ring.delivered(3, sent.back()); }));
  for (const Number number : {1U, 2U, 3U}) CHECK(ring.texts(number) == sent);
}

TEST_CASE("a node that is new to the configured ones comes into the ring at once") {
  TestRing ring(4);
  form_without(ring, 4);
  for (const Number number : {1U, 2U, 3U, 4U}) ring.set_nodes(number, {1, 2, 3, 4});
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3, 4}); }, seconds(1)));
  CHECK(numbers_of(ring.changes(1).back().joined) == std::vector<Number>{4});
}

TEST_CASE("a node that is none of the configured ones any more is left out, and goes on alone") {
  TestRing ring(3);
  ring.start_all();
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  ring.run_for(seconds(1));
  const Duration told = ring.now().boot;
  ring.set_nodes(1, {1, 3});
  ring.set_nodes(3, {1, 3});
  ring.set_nodes(2, {2});
  REQUIRE(ring.run_until([&] { return ring.formed({1, 3}) && ring.formed({2}); }, seconds(1)));
  CHECK(ring.now().boot - told < ring.config.token_timeout);
  ring.run_for(seconds(3));
  CHECK(ring.formed({1, 3}));

  // People still read of it in the words of now.
  const auto records = ring.node(1).recorder().records();
  const Explanation why = explain(ring.node(1).config().nodes, records, 0);
  CHECK(why.trigger == "the members of the cluster have changed");
  REQUIRE(why.changes.size() == 1);
  CHECK(why.changes[0].why == "it is no longer a member of the cluster");
  CHECK(why.members == std::vector{base::NodeId{1}, base::NodeId{3}});
}

TEST_CASE("who is configured with some only does not keep the others apart") {
  TestRing ring(4);
  form_without(ring, 4);
  ring.set_nodes(1, {1, 2, 3, 4});
  ring.set_nodes(4, {1, 4});
  ring.run_for(seconds(5));
  CHECK(ring.run_until([&] { return ring.formed({1, 2, 3}); }, seconds(30)));
  for (const Number number : {2U, 3U, 4U}) ring.set_nodes(number, {1, 2, 3, 4});
  CHECK(ring.run_until([&] { return ring.formed({1, 2, 3, 4}); }, seconds(30)));
}

TEST_CASE("the nodes can change at any moment, and all who are configured alike end in one ring") {
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    base::Random random(seed);
    TestRing ring(5);
    ring.start_all();
    ring.run_for(random.between(milliseconds(0), milliseconds(500)));
    for (int change = 0; change < 12; ++change) {
      const auto who = static_cast<Number>(1 + random.below(5));
      std::vector<Number> nodes;
      for (Number number = 1; number <= 5; ++number) {
        if (number == who || random.chance(2, 3)) nodes.push_back(number);
      }
      if (random.chance(1, 4)) {
        ring.form_anew(who);
      } else {
        ring.set_nodes(who, nodes);
      }
      ring.run_for(random.between(milliseconds(0), milliseconds(40)));
    }
    for (const Number number : {1U, 2U, 4U}) ring.set_nodes(number, {1, 2, 4});
    for (const Number number : {3U, 5U}) ring.set_nodes(number, {3, 5});
    CHECK(ring.run_until(
        [&] {
          return ring.formed({1, 2, 4}) && ring.formed({3, 5});
        },
        seconds(60)));
  }
}

}  // namespace
}  // namespace evs
