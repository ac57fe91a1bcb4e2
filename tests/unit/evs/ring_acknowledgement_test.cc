// Acknowledgements outside the token: what they bring on a quiet ring, who sends them when, and
// what is not believed [rule 3].
#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/unit/evs/formed_ring.h"

namespace evs {
namespace {

using std::chrono::milliseconds;

std::vector<Number> numbers(const TestRing& ring) {
  std::vector<Number> found;
  for (base::NodeId id : ring.config.nodes) found.push_back(base::value(id));
  return found;
}

bool delivered_by_all(TestRing& ring, const std::string& text) {
  const auto all = numbers(ring);
  return std::all_of(all.begin(), all.end(),
                     [&](Number number) { return ring.delivered(number, text); });
}

std::uint64_t acknowledgements(TestRing& ring) {
  std::uint64_t sent = 0;
  for (Number number : numbers(ring)) sent += ring.node(number).statistics().acknowledgements_sent;
  return sent;
}

// From the sending of a safe message by `sender` to its delivery by all.
Duration safe_latency(TestRing& ring, Number sender) {
  std::optional<Duration> sent_at;
  ring.fate = [&](Number from, Number, const Message& message) {
    const bool packet = std::holds_alternative<PacketMessage>(message);
    if (packet && from == sender && !sent_at) sent_at = ring.now().boot;
    return Fate::deliver;
  };
  const std::string text = "safe of " + std::to_string(sender);
  REQUIRE(ring.multicast(sender, Service::safe, text));
  REQUIRE(ring.run_until([&] { return delivered_by_all(ring, text); }));
  ring.fate = nullptr;
  const Duration latency = ring.now().boot - *sent_at;
  ring.run_for(milliseconds(300));
  return latency;
}

TEST_CASE("on a quiet ring all deliver a safe message one round trip after it was sent") {
  for (Number count : {2U, 3U, 5U, 8U, 32U}) {
    CAPTURE(count);
    TestRing ring(count);
    form(ring);
    for (Number sender : {1U, 2U, count}) {
      CAPTURE(sender);
      CHECK(safe_latency(ring, sender) <= 2 * TestRing::kLatency);
    }
  }
}

// The token is back at the sender, and rests there, when the next message comes.
TEST_CASE("one message after the other, each is delivered by all after one round trip") {
  TestRing ring(5);
  form(ring);
  (void)safe_latency(ring, 2);
  base::Random random(3);
  for (int i = 0; i < 30; ++i) {
    const std::string text = "message " + std::to_string(i);
    const Duration sent_at = ring.now().boot;
    REQUIRE(ring.multicast(2, Service::safe, text));
    REQUIRE(ring.run_until([&] { return delivered_by_all(ring, text); }));
    CHECK(ring.now().boot - sent_at <= 2 * TestRing::kLatency);
    ring.run_for(4 * TestRing::kLatency + std::chrono::microseconds(random.below(3000)));
  }
}

TEST_CASE("a token that rests after acknowledgements is given to whoever has something to send") {
  TestRing ring(5);
  form(ring);
  for (Number sender : {1U, 4U, 2U, 5U, 3U, 3U, 1U}) {
    const std::string text =
        "of " + std::to_string(sender) + std::string(ring.events(1).size(), '.');
    const Duration sent_at = ring.now().boot;
    REQUIRE(ring.multicast(sender, Service::safe, text));
    REQUIRE(ring.run_until([&] { return delivered_by_all(ring, text); }));
    // Ask for it, the token's way, and the round trip.
    CHECK(ring.now().boot - sent_at <= (1 + 5 + 2) * TestRing::kLatency);
    ring.run_for(7 * TestRing::kLatency);
  }
}

TEST_CASE("whom an acknowledgement did not reach wakes the holder of the token") {
  TestRing ring(4);
  form(ring);
  const RingId standing = ring.node(1).regular().id;
  for (Number deaf : {1U, 2U, 3U, 4U}) {  // The first is the sender: the token comes back to it.
    CAPTURE(deaf);
    ring.fate = [&](Number, Number to, const Message& message) {
      const bool said = std::holds_alternative<AcknowledgementMessage>(message);
      return said && to == deaf ? Fate::drop : Fate::deliver;
    };
    const std::string text = "not acknowledged to " + std::to_string(deaf);
    REQUIRE(ring.multicast(1, Service::safe, text));
    CHECK(ring.run_until([&] { return ring.delivered(deaf, text); },
                         ring.config.token_retransmit + 20 * TestRing::kLatency));
    ring.run_for(milliseconds(350));
  }
  CHECK(ring.node(1).regular().id == standing);
}

TEST_CASE("without acknowledgements outside the token it takes a rotation and more") {
  TestRing ring(5);
  ring.config.acknowledge_packets_max = 0;
  form(ring);
  for (Number sender : {1U, 3U, 5U}) {
    CHECK(safe_latency(ring, sender) > 5 * TestRing::kLatency);
  }
  CHECK(acknowledgements(ring) == 0);
}

TEST_CASE(
    "each asking is answered once by each other member, and agreed messages ask for nothing") {
  TestRing ring(4);
  form(ring);
  const std::uint64_t before = acknowledgements(ring);
  REQUIRE(ring.multicast(2, Service::agreed, "agreed"));
  ring.run_for(milliseconds(300));
  CHECK(acknowledgements(ring) == before);
  REQUIRE(ring.multicast(2, Service::safe, "safe"));
  REQUIRE(ring.multicast(2, Service::agreed, "behind it"));
  ring.run_for(milliseconds(300));
  CHECK(acknowledgements(ring) == before + 3);
  CHECK(delivered_by_all(ring, "behind it"));
}

TEST_CASE("a packet that comes twice is acknowledged once") {
  TestRing ring(3);
  form(ring);
  Buffer packet;
  ring.heard = [&](Number, Number, const Message& message) {
    if (std::holds_alternative<PacketMessage>(message)) packet = encode(message);
  };
  REQUIRE(ring.multicast(1, Service::safe, "once"));
  REQUIRE(ring.run_until([&] { return delivered_by_all(ring, "once"); }));
  const std::uint64_t before = acknowledgements(ring);
  CHECK(before == 2);
  ring.inject(1, 2, packet);
  ring.inject(1, 3, packet);
  CHECK(acknowledgements(ring) == before);
}

TEST_CASE("on a busy ring nobody asks") {
  TestRing ring(3);
  form(ring);
  const std::string text(3 * ring.config.datagram_bytes_max, 'x');
  for (int i = 0; i < 100; ++i) {
    for (Number sender : {1U, 2U, 3U}) REQUIRE(ring.multicast(sender, Service::safe, text));
  }
  bool asked = false;
  ring.fate = [&](Number, Number, const Message& message) {
    const auto* packet = std::get_if<PacketMessage>(&message);
    asked = asked || (packet != nullptr && packet->asks);
    return Fate::deliver;
  };
  REQUIRE(ring.run_until([&] {
    const Statistics& statistics = ring.node(1).statistics();
    return statistics.messages_delivered >= 270;
  }));
  CHECK_FALSE(asked);
  REQUIRE(ring.run_until([&] { return ring.deliveries(1).size() == 300; }));
  ring.run_for(milliseconds(300));

  // One visit that carries more than a quiet ring does.
  asked = false;
  const std::size_t packets = ring.config.acknowledge_packets_max + 1;
  const std::string longer(packets * ring.config.datagram_bytes_max, 'y');
  REQUIRE(ring.multicast(1, Service::safe, longer));
  REQUIRE(ring.run_until([&] { return delivered_by_all(ring, longer); }));
  CHECK_FALSE(asked);
}

// One packet of two is lost on its way to a member that hears the one that asks.
TEST_CASE("nothing is acknowledged before everything up to it has come") {
  TestRing ring(3);
  form(ring);
  std::optional<Sequence> lost;
  std::optional<Sequence> asking;
  bool come = false;
  std::vector<Sequence> told;
  ring.fate = [&](Number from, Number to, const Message& message) {
    if (const auto* packet = std::get_if<PacketMessage>(&message)) {
      if (packet->asks) asking = packet->sequence;
      if (to == 3 && !lost) {
        lost = packet->sequence;
        return Fate::drop;
      }
    }
    if (const auto* said = std::get_if<AcknowledgementMessage>(&message); said && from == 3) {
      CHECK(come);
      told.push_back(said->received);
    }
    return Fate::deliver;
  };
  ring.heard = [&](Number, Number to, const Message& message) {
    const auto* packet = std::get_if<PacketMessage>(&message);
    come = come || (packet != nullptr && to == 3 && packet->sequence == lost);
  };
  // Two packets, because services do not mix.
  REQUIRE(ring.multicast(1, Service::agreed, "lost"));
  REQUIRE(ring.multicast(1, Service::safe, "asks"));
  REQUIRE(ring.run_until([&] { return ring.delivered(1, "asks"); }));
  CHECK(come);
  REQUIRE(asking.has_value());
  CHECK(lost == *asking - 1);
  ring.run_for(milliseconds(300));
  CHECK(told == std::vector<Sequence>{*asking, *asking});  // To each of the others.
  CHECK(delivered_by_all(ring, "asks"));
}

TEST_CASE("lost acknowledgements cost time and nothing else") {
  TestRing ring(3);
  form(ring);
  const RingId standing = ring.node(1).regular().id;
  ring.fate = [&](Number, Number, const Message& message) {
    return std::holds_alternative<AcknowledgementMessage>(message) ? Fate::drop : Fate::deliver;
  };
  for (Number sender : {1U, 2U, 3U}) {
    const std::string text = std::to_string(sender);
    REQUIRE(ring.multicast(sender, Service::safe, text));
    CHECK(ring.run_until([&] { return delivered_by_all(ring, text); }, milliseconds(5)));
  }
  CHECK(ring.node(2).regular().id == standing);
}

// Node 3 hears no packet, so a safe message of node 1 waits for its acknowledgement.
TEST_CASE("an acknowledgement counts for its own ring, from a member, and if it can be true") {
  TestRing ring(4);
  ring.start(1);
  ring.start(2);
  ring.start(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 3}); }));
  ring.run_for(milliseconds(500));
  const RingId standing = ring.node(1).regular().id;
  std::optional<Sequence> number;
  ring.fate = [&](Number, Number to, const Message& message) {
    const auto* packet = std::get_if<PacketMessage>(&message);
    if (packet == nullptr) return Fate::deliver;
    number = packet->sequence;
    return to == 3 ? Fate::drop : Fate::deliver;
  };
  REQUIRE(ring.multicast(1, Service::safe, "waits"));
  ring.run_for(milliseconds(20));
  REQUIRE(number.has_value());
  REQUIRE_FALSE(ring.delivered(1, "waits"));

  RingId other = standing;
  ++other.nonce;
  ring.inject(3, 1, encode(AcknowledgementMessage{other, *number}));
  ring.inject(2, 1, encode(AcknowledgementMessage{standing, *number}));  // Speaks for itself only.
  ring.inject(4, 1, encode(AcknowledgementMessage{standing, *number}));  // Is not in the ring.
  ring.inject(3, 1, encode(AcknowledgementMessage{standing, *number - 1}));
  const std::uint64_t malformed = ring.node(1).statistics().datagrams_malformed;
  ring.inject(3, 1, encode(AcknowledgementMessage{standing, *number + 1'000'000}));
  CHECK(ring.node(1).statistics().datagrams_malformed == malformed + 1);
  CHECK_FALSE(ring.delivered(1, "waits"));

  ring.inject(3, 1, encode(AcknowledgementMessage{standing, *number}));
  CHECK(ring.delivered(1, "waits"));
}

TEST_CASE("a request for what all have acknowledged since is struck off the token") {
  TestRing ring(3);
  form(ring);
  REQUIRE(ring.multicast(1, Service::safe, "stable"));
  std::optional<TokenMessage> last;
  std::optional<TokenMessage> passed;
  ring.fate = [&](Number from, Number, const Message& message) {
    const auto* token = std::get_if<TokenMessage>(&message);
    if (token != nullptr && from == 1) last = *token;
    if (token != nullptr && from == 2) passed = *token;
    return Fate::deliver;
  };
  REQUIRE(ring.run_until([&] { return last && delivered_by_all(ring, "stable"); }));
  ring.run_for(milliseconds(5));
  TokenMessage next = *last;
  next.hop += 3;
  REQUIRE(next.sequence == 1);
  next.requests = {1};
  ring.inject(1, 2, encode(next));
  REQUIRE(passed->hop == next.hop + 1);
  CHECK(passed->requests.empty());
  CHECK(ring.node(2).statistics().packets_retransmitted == 0);
}

TEST_CASE("random losses, and a ring that is quiet now and then, leave one order") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    TestRing ring(3);
    form(ring);
    base::Random random(seed);
    ring.fate = [&](Number, Number, const Message&) {
      const std::uint64_t drawn = random.below(20);
      return drawn == 0 ? Fate::drop : drawn == 1 ? Fate::hold : Fate::deliver;
    };
    std::size_t sent = 0;
    for (int i = 0; i < 60; ++i) {
      const Number sender = static_cast<Number>(random.between(1, 3));
      const Service service = random.chance(2, 3) ? Service::safe : Service::agreed;
      REQUIRE(ring.multicast(sender, service, std::to_string(sent++)));
      ring.run_for(std::chrono::microseconds(random.below(1500)));
      if (random.chance(1, 4)) ring.release_held();
    }
    ring.release_held();
    ring.fate = nullptr;
    REQUIRE(ring.run_until([&] { return ring.deliveries(1).size() == sent; }));
    ring.run_for(milliseconds(100));
    CHECK(ring.texts(2) == ring.texts(1));
    CHECK(ring.texts(3) == ring.texts(1));
  }
}

// Node 2 sends each message when the one before is delivered there.
void send_alone(TestRing& ring, Service service, int messages) {
  for (int i = 0; i < messages; ++i) {
    const std::uint64_t before = ring.node(2).statistics().messages_delivered;
    REQUIRE(ring.multicast(2, service, "alone"));
    REQUIRE(ring.run_until([&] { return ring.node(2).statistics().messages_delivered > before; }));
  }
}

TEST_CASE("who sends alone waits for few rotations, and the token still turns [rule 18]") {
  TestRing ring(3);
  form(ring);
  send_alone(ring, Service::safe, 20);
  const std::uint64_t before = ring.node(1).statistics().tokens_accepted;
  send_alone(ring, Service::safe, 100);
  const std::uint64_t rotations = ring.node(1).statistics().tokens_accepted - before;
  CHECK(rotations >= 10);
  CHECK(rotations <= 25);
}

TEST_CASE("another member gets the token from a lone sender at once [rule 18]") {
  for (const Service service : {Service::agreed, Service::safe}) {
    for (int before = 20; before < 40; ++before) {
      CAPTURE(before);
      TestRing ring(3);
      form(ring);
      send_alone(ring, service, before);
      ring.run_for(TestRing::kLatency);
      REQUIRE(ring.multicast(1, Service::agreed, "other"));
      CHECK(ring.run_until([&] { return ring.delivered(1, "other"); }, 4 * TestRing::kLatency));
    }
  }
}

TEST_CASE("what a lone sender loses is sent again [rule 18]") {
  for (const Service service : {Service::agreed, Service::safe}) {
    TestRing ring(3);
    form(ring);
    base::Random random(5);
    ring.fate = [&](Number, Number, const Message&) {
      return random.chance(1, 50) ? Fate::drop : Fate::deliver;
    };
    const std::uint64_t installs = ring.node(1).statistics().installs;
    send_alone(ring, service, 300);
    ring.run_for(milliseconds(50));
    CHECK(ring.node(2).statistics().packets_solo > 0);
    CHECK(ring.node(1).statistics().installs == installs);
    for (const Number number : numbers(ring)) CHECK(ring.texts(number).size() == 300);
  }
}

// As a lock that is handed around: each member sends when the message before is delivered.
struct TurningRing : TestRing {
  explicit TurningRing(Number count, bool floor_moves = true) : TestRing(count) {
    config.floor_moves = floor_moves;
    form(*this);
  }

  // The longest time that one of the messages took.
  Duration send_in_turns(int messages) {
    Duration longest{};
    for (int i = 0; i < messages; ++i) {
      sender = static_cast<Number>((sender + random.below(2)) % config.nodes.size() + 1);
      const std::string text = std::to_string(++sent);
      const Duration begin = now().boot;
      REQUIRE(multicast(sender, Service::safe, text));
      REQUIRE(run_until([&] { return delivered_by_all(*this, text); }));
      longest = std::max(longest, now().boot - begin);
    }
    return longest;
  }

  std::uint64_t packets_in_turns() {
    std::uint64_t packets = 0;
    for (const Number number : numbers(*this))
      packets += node(number).statistics().packets_in_turns;
    return packets;
  }

  base::Random random{7};
  Number sender = 1;
  int sent = 0;
};

TEST_CASE("members that send in turns pass the token on only to the next sender [rule 18]") {
  TurningRing ring(3);
  ring.send_in_turns(20);
  const std::uint64_t before = ring.node(1).statistics().tokens_accepted;
  // A Wake, two hops of the token, the packet, and the acknowledgements.
  CHECK(ring.send_in_turns(100) <= 5 * TestRing::kLatency);
  CHECK(ring.node(1).statistics().tokens_accepted - before <= 60);
}

TEST_CASE("of two members that want their turn at once neither waits for a solo [rule 18]") {
  for (int before = 20; before < 30; ++before) {
    CAPTURE(before);
    TurningRing ring(3);
    ring.send_in_turns(before);
    REQUIRE(ring.multicast(ring.sender % 3 + 1, Service::safe, "next"));
    REQUIRE(ring.multicast((ring.sender + 1) % 3 + 1, Service::safe, "other"));
    const auto both = [&] {
      return delivered_by_all(ring, "next") && delivered_by_all(ring, "other");
    };
    CHECK(ring.run_until(both, 7 * TestRing::kLatency));
  }
}

TEST_CASE("who ends the turns with another kind of message is asked for the token too [rule 18]") {
  TurningRing ring(3);
  ring.send_in_turns(20);
  const Number last = ring.sender % 3 + 1;
  REQUIRE(ring.multicast(last, Service::agreed, "agreed"));
  REQUIRE(ring.run_until([&] { return delivered_by_all(ring, "agreed"); }));
  ring.sender = last;
  CHECK(ring.send_in_turns(1) <= 5 * TestRing::kLatency);
}

TEST_CASE("the token goes on in a large ring, and while the floor may not move [rule 18]") {
  TurningRing large(4);
  large.send_in_turns(40);
  CHECK(large.packets_in_turns() == 0);
  TurningRing mixed(3, false);
  mixed.send_in_turns(40);
  CHECK(mixed.packets_in_turns() == 0);
}

TEST_CASE("what members lose that send in turns is sent again [rule 18]") {
  TurningRing ring(3);
  base::Random random(5);
  ring.fate = [&](Number, Number, const Message&) {
    return random.chance(1, 200) ? Fate::drop : Fate::deliver;
  };
  const std::uint64_t installs = ring.node(1).statistics().installs;
  CHECK(ring.send_in_turns(1000) <= 4 * ring.config.token_retransmit);
  CHECK(ring.packets_in_turns() > 0);
  CHECK(ring.node(1).statistics().installs == installs);
}

TEST_CASE("messages that are queued together leave in one packet") {
  TestRing ring(3);
  form(ring);
  (void)safe_latency(ring, 2);
  const std::uint64_t before = ring.node(2).statistics().packets_sent;
  for (int i = 0; i < 5; ++i) REQUIRE(ring.node(2).queue(Service::safe, base::bytes_of("first")));
  REQUIRE(ring.multicast(2, Service::safe, "last"));
  REQUIRE(ring.run_until([&] { return delivered_by_all(ring, "last"); }));
  CHECK(ring.node(2).statistics().packets_sent == before + 1);
}

}  // namespace
}  // namespace evs
