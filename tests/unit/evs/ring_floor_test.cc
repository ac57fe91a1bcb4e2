// The floor where members are far apart: it stays with who used it, goes straight to who asks, and
// is with one member at a time [rule 17].
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/unit/evs/formed_ring.h"

namespace evs {
namespace {

using std::chrono::milliseconds;

constexpr Duration kOneWay = milliseconds(5) + TestRing::kLatency;

struct FarRing : TestRing {
  explicit FarRing(Number count, bool floor_moves = true) : TestRing(count) {
    config.floor_moves = floor_moves;
    delay = [](Number, Number, const Message&) { return milliseconds(5); };
    form(*this);
  }

  // How long `sender` waits until its safe message is delivered there.
  Duration wait_of(Number sender) {
    const std::string text = std::to_string(++sent_);
    const Duration begin = now().boot;
    REQUIRE(multicast(sender, Service::safe, text));
    REQUIRE(run_until([&] { return delivered(sender, text); }));
    return now().boot - begin;
  }

  // They know how far apart they are.
  void warm_up() {
    for (const base::NodeId id : config.nodes) {
      for (int i = 0; i < 3; ++i) wait_of(base::value(id));
    }
  }

  std::uint64_t sum(std::uint64_t Statistics::*counter) {
    std::uint64_t all = 0;
    for (const base::NodeId id : config.nodes) {
      if (exists(base::value(id))) all += node(base::value(id)).statistics().*counter;
    }
    return all;
  }

 private:
  std::uint64_t sent_ = 0;
};

void check_one_order(TestRing& ring, const std::vector<Number>& numbers, std::size_t sent) {
  REQUIRE(ring.run_until([&] { return ring.deliveries(numbers.front()).size() >= sent; }));
  ring.run_for(milliseconds(500));
  for (const Number number : numbers) {
    CHECK(ring.texts(number).size() == sent);
    CHECK(ring.texts(number) == ring.texts(numbers.front()));
  }
}

TEST_CASE("what the floor numbered beyond the store of a member reaches it in the next ring") {
  constexpr int kMessages = 12;
  TestRing ring(3);
  ring.config.floor_moves = true;
  ring.config.personal_window = 2;
  ring.config.rotation_window = 4;
  ring.config.accelerated_window = 0;
  ring.config.outstanding_max = 4;
  ring.delay = [](Number, Number, const Message&) { return milliseconds(2); };
  form(ring);
  const auto send = [&](const std::string& text) {
    REQUIRE(ring.multicast(1, Service::safe, text));
    ring.run_for(milliseconds(5));
  };
  for (int i = 0; i < 8; ++i) send("warm");

  // Node 3 acknowledges all, but does not learn that it is stable, and so discards nothing.
  const RingId old = ring.node(1).regular().id;
  ring.fate = [&](Number from, Number to, const Message& message) {
    const auto* token = std::get_if<TokenMessage>(&message);
    const bool unheard =
        std::holds_alternative<AcknowledgementMessage>(message) && from == 2 && to == 3;
    const bool lost = token != nullptr && token->ring == old && token->floor.has_value();
    return unheard || lost ? Fate::drop : Fate::deliver;
  };
  for (int i = 0; i < kMessages; ++i) send(std::to_string(i));
  ring.run_for(milliseconds(2000));
  REQUIRE(ring.node(1).regular().id != old);
  CHECK(ring.texts(3) == ring.texts(1));
}

TEST_CASE("who sends one message after the other waits for one round trip, in a ring of any size") {
  for (const Number count : {2U, 3U, 5U, 8U, 32U}) {
    CAPTURE(count);
    FarRing ring(count);
    ring.warm_up();
    for (const Number sender : {1U, 2U, count}) {
      ring.wait_of(sender);
      for (int i = 0; i < 50; ++i) CHECK(ring.wait_of(sender) <= 2 * kOneWay);
    }
  }
}

TEST_CASE("where another member sent last, it takes two round trips at most") {
  for (const Number count : {2U, 3U, 5U, 8U, 32U}) {
    CAPTURE(count);
    FarRing ring(count);
    ring.warm_up();
    base::Random random(count);
    for (int i = 0; i < 100; ++i) {
      const auto sender = static_cast<Number>(random.between(1, count));
      CHECK(ring.wait_of(sender) <= 4 * kOneWay);
      if (random.chance(1, 3)) ring.run_for(std::chrono::microseconds(random.below(200'000)));
    }
  }
}

// Leases rest on this.
TEST_CASE("the token comes to all as often as before") {
  const auto longest_gap = [](bool floor_moves) {
    FarRing ring(5, floor_moves);
    ring.warm_up();
    Duration longest{};
    const Duration end = ring.now().boot + std::chrono::seconds(5);
    ring.after_input = [&] {
      for (const Number number : {1U, 2U, 3U, 4U, 5U}) {
        const TokenEvidence& evidence = ring.node(number).evidence();
        longest = std::max(longest, ring.now().boot - evidence.last_receipt.boot);
        longest = std::max(longest, ring.now().boot - evidence.confirmed_release.boot);
      }
    };
    while (ring.now().boot < end) ring.wait_of(2);
    ring.run_for(std::chrono::seconds(1));
    ring.after_input = nullptr;
    return longest;
  };
  CHECK(longest_gap(true) <= longest_gap(false) + 2 * kOneWay);
}

TEST_CASE("where members are near, and where it is not allowed, the floor stays on the token") {
  TestRing near(5);
  near.config.floor_moves = true;
  form(near);
  FarRing forbidden(5, false);
  const auto count = [](TestRing& ring, std::uint64_t& messages) {
    ring.fate = [&messages](Number, Number, const Message& message) {
      const auto* token = std::get_if<TokenMessage>(&message);
      if (std::holds_alternative<FloorMessage>(message) || (token != nullptr && token->floor)) {
        ++messages;
      }
      return Fate::deliver;
    };
  };
  std::uint64_t messages = 0;
  count(near, messages);
  count(forbidden, messages);
  for (int i = 0; i < 60; ++i) {
    const Number sender = 1 + static_cast<Number>(i) / 3 % 5;
    forbidden.wait_of(sender);
    const std::string text = std::to_string(i);
    REQUIRE(near.multicast(sender, Service::safe, text));
    REQUIRE(near.run_until([&] { return near.delivered(sender, text); }));
  }
  CHECK(messages == 0);
}

TEST_CASE("a floor that is lost on its way comes with the token") {
  FarRing ring(5);
  ring.warm_up();
  std::uint64_t lost = 0;
  ring.fate = [&](Number, Number, const Message& message) {
    if (!std::holds_alternative<FloorMessage>(message)) return Fate::deliver;
    ++lost;
    return Fate::drop;
  };
  for (const Number sender : {1U, 3U, 2U, 5U, 4U, 1U}) {
    CHECK(ring.wait_of(sender) <= 4 * kOneWay + 2 * 5 * kOneWay);
  }
  CHECK(lost > 0);
}

TEST_CASE("every member gets the floor while the token turns, whichever other links are cut") {
  for (std::uint64_t seed = 1; seed <= 90; ++seed) {
    CAPTURE(seed);
    base::Random random(seed);
    const auto count = static_cast<Number>(3 + seed % 3);
    const auto busy = static_cast<Number>(seed / 3 % 3);  // So many members send all the time.
    FarRing ring(count);
    ring.warm_up();
    const RingId standing = ring.node(1).regular().id;
    // Packets pass, because a member that misses one for good ends the ring.
    const std::uint64_t cut = seed <= 9 ? ~std::uint64_t{0} : random.u64();
    ring.fate = [&](Number from, Number to, const Message& message) {
      const bool is_cut = to != from % count + 1 && (cut >> (from * 8 + to)) % 2 == 1;
      return is_cut && !std::holds_alternative<PacketMessage>(message) ? Fate::drop : Fate::deliver;
    };
    for (int round = 0; round < 8; ++round) {
      const auto sender = static_cast<Number>(1 + random.below(count));
      const std::string text = "round " + std::to_string(round);
      const Duration begin = ring.now().boot;
      REQUIRE(ring.multicast(sender, Service::safe, text));
      while (!ring.delivered(sender, text)) {
        REQUIRE(ring.now().boot - begin < 3 * ring.config.token_hold_max);
        for (Number other = 1; other <= busy; ++other) {
          REQUIRE(ring.multicast(other, Service::safe, "busy"));
        }
        ring.run_for(milliseconds(10));
      }
    }
    CHECK(ring.node(1).regular().id == standing);
  }
}

TEST_CASE("a floor that comes twice, or late, is taken once") {
  FarRing ring(4);
  ring.warm_up();
  std::vector<std::pair<Number, Buffer>> copies;
  ring.heard = [&](Number, Number to, const Message& message) {
    if (std::holds_alternative<FloorMessage>(message)) copies.emplace_back(to, encode(message));
  };
  std::size_t sent = 12;
  for (int i = 0; i < 40; ++i, ++sent) {
    ring.wait_of(1 + static_cast<Number>(i) % 4);
    for (const auto& [to, bytes] : copies) ring.inject(to == 1 ? 2 : 1, to, bytes);
  }
  CHECK(copies.size() > 10);
  check_one_order(ring, {1, 2, 3, 4}, sent);
  CHECK(ring.sum(&Statistics::token_losses) == 0);
}

// The packets of who has the floor say nothing about it.
TEST_CASE("a token that goes without the floor and is lost is sent again") {
  FarRing ring(3);
  ring.warm_up();
  const RingId standing = ring.node(1).regular().id;
  int lost = 0;
  ring.fate = [&](Number from, Number to, const Message& message) {
    const auto* token = std::get_if<TokenMessage>(&message);
    // All copies but those that are sent long after the first one.
    if (token == nullptr || !token->floor || from != 2 || to != 3 || lost == 10) {
      return Fate::deliver;
    }
    ++lost;
    return Fate::drop;
  };
  for (int i = 0; i < 100; ++i) ring.wait_of(1);
  CHECK(lost == 10);
  CHECK(ring.node(1).regular().id == standing);
  CHECK(ring.sum(&Statistics::token_losses) == 0);
}

TEST_CASE("members that may not leave the token without the floor yet share a ring with others") {
  FarRing ring(5);
  ring.node(2).let_floor_move(false);
  ring.node(4).let_floor_move(false);
  base::Random random(7);
  std::size_t sent = 0;
  for (int i = 0; i < 200; ++i) {
    REQUIRE(ring.multicast(static_cast<Number>(random.between(1, 5)), Service::safe,
                           "message " + std::to_string(sent++)));
    ring.run_for(std::chrono::microseconds(random.below(20'000)));
  }
  check_one_order(ring, {1, 2, 3, 4, 5}, sent);
  CHECK(ring.sum(&Statistics::floors_left) > 0);
  CHECK(ring.sum(&Statistics::token_losses) == 0);
}

TEST_CASE("all that many members send at once far apart is delivered, and nothing waits for long") {
  FarRing ring(5);
  ring.warm_up();
  std::size_t sent = 15;
  for (int i = 0; i < 100; ++i) {
    for (const Number sender : {1U, 2U, 3U, 4U, 5U}) {
      for (int more = 0; more <= i % 5; ++more, ++sent) {
        REQUIRE(ring.multicast(sender, Service::safe, std::string(700, 'x')));
      }
    }
    ring.run_for(milliseconds(i % 10));
  }
  CHECK(ring.run_until([&] { return ring.deliveries(3).size() == sent; }, milliseconds(500)));
  check_one_order(ring, {1, 2, 3, 4, 5}, sent);
}

// Each of these members sends its next message when it has got the last one. So many in all.
std::size_t messages_in_a_second(Number count, Number senders, bool floor_moves) {
  FarRing ring(count, floor_moves);
  ring.warm_up();
  std::vector<std::size_t> sent(senders + 1);
  const std::size_t before = ring.deliveries(1).size();
  const Duration begin = ring.now().boot;
  const auto send_on = [&] {
    for (Number sender = 1; sender <= senders; ++sender) {
      const std::string text = std::to_string(sender) + " sends " + std::to_string(sent[sender]);
      if (sent[sender] != 0 && !ring.delivered(sender, text)) continue;
      ++sent[sender];
      REQUIRE(ring.multicast(sender, Service::safe,
                             std::to_string(sender) + " sends " + std::to_string(sent[sender])));
    }
  };
  while (ring.now().boot - begin < std::chrono::seconds(1)) {
    send_on();
    ring.run_for(std::chrono::microseconds(200));
  }
  return ring.deliveries(1).size() - before;
}

TEST_CASE("however many members send at a time, nobody waits longer than for the token") {
  for (const Number count : {3U, 5U, 8U}) {
    for (const Number senders : {1U, 2U, 3U, count}) {
      CAPTURE(count);
      CAPTURE(senders);
      const std::size_t with_token = messages_in_a_second(count, senders, false);
      const std::size_t with_floor = messages_in_a_second(count, senders, true);
      CHECK(with_floor + 2 >=
            with_token);  // The second ends a little later in the one or the other.
    }
  }
}

TEST_CASE("bulk senders do not starve a member with a small message") {
  for (const bool floor_moves : {true, false}) {
    for (const Number count : {3U, 6U}) {
      for (Number bulk = 1; bulk < count; ++bulk) {
        for (Number small = bulk + 1; small <= count; ++small) {
          INFO("floor " << floor_moves << ", " << count << " members, " << bulk
                        << " bulk senders, small sender " << small);
          FarRing ring(count, floor_moves);
          ring.warm_up();
          const auto flood_for_hop = [&] {
            for (Number sender = 1; sender <= bulk; ++sender) {
              for (int sent = 0; ring.node(sender).status(ring.now()).waiting_bytes < 150'000;
                   ++sent) {
                REQUIRE_MESSAGE(sent < 1'000, "the window does not limit the sender");
                REQUIRE(ring.multicast(sender, Service::safe, std::string(16'000, 'x')));
              }
            }
            ring.run_for(kOneWay);
          };
          bool is_delivered = false;
          ring.told = [&](Number, const Event& event) {
            const auto* delivery = std::get_if<Delivery>(&event);
            is_delivered |= delivery != nullptr && delivery->payload.size() == 1;
          };
          for (int message = 0; message < 4; ++message) {
            flood_for_hop();
            is_delivered = false;
            REQUIRE(ring.multicast(small, Service::safe, "s"));
            for (Number hop = 0; hop < 6 * count && !is_delivered; ++hop) flood_for_hop();
            CHECK(is_delivered);
            for (Number hop = 0; hop < count; ++hop) flood_for_hop();
          }
        }
      }
    }
  }
}

TEST_CASE("when the member with the floor dies, the others go on without it") {
  FarRing ring(4);
  ring.warm_up();
  ring.wait_of(3);
  ring.kill(3);
  REQUIRE(ring.run_until([&] { return ring.formed({1, 2, 4}); }));
  for (const Number sender : {1U, 4U, 2U}) ring.wait_of(sender);
  for (int i = 0; i < 10; ++i) ring.wait_of(2);
  CHECK(ring.wait_of(2) <= 2 * kOneWay);
}

TEST_CASE("a floor of another ring, or one that can not be true, is not taken") {
  FarRing ring(3);
  ring.warm_up();
  ring.wait_of(1);  // It has the floor.
  const RingId standing = ring.node(1).regular().id;
  RingId other = standing;
  ++other.nonce;
  const Sequence highest = ring.node(2).status(ring.now()).highest;
  const std::uint64_t malformed = ring.node(2).statistics().datagrams_malformed;
  const auto inject = [&](const RingId& id, std::uint8_t member, Sequence sequence) {
    ring.inject(1, 2, encode(FloorMessage{id, Floor{1'000'000, 0, member, sequence}}));
  };
  inject(other, 1, highest);
  CHECK(ring.node(2).statistics().datagrams_malformed == malformed);
  inject(standing, 1, highest - 1);
  inject(standing, 3, highest);
  CHECK(ring.node(2).statistics().datagrams_malformed == malformed + 2);
  CHECK(ring.wait_of(2) > 2 * kOneWay);  // It had to ask.
  ring.inject(7, 1, encode(FloorWantedMessage{standing}));
  ring.inject(2, 1, encode(FloorWantedMessage{other}));
  check_one_order(ring, {1, 2, 3}, 11);
}

TEST_CASE("random losses, far apart, leave one order") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    FarRing ring(seed % 2 == 0 ? 3 : 5);
    const std::vector<Number> all = numbers_of(ring.node(1).regular().members);
    base::Random random(seed);
    ring.fate = [&](Number, Number, const Message&) {
      const std::uint64_t drawn = random.below(30);
      return drawn == 0 ? Fate::drop : drawn == 1 ? Fate::hold : Fate::deliver;
    };
    std::size_t sent = 0;
    for (int i = 0; i < 200; ++i) {
      const auto sender = static_cast<Number>(random.between(1, all.size()));
      const Service service = random.chance(4, 5) ? Service::safe : Service::agreed;
      REQUIRE(ring.multicast(sender, service, std::to_string(sent++)));
      ring.run_for(std::chrono::microseconds(random.below(25'000)));
      if (random.chance(1, 4)) ring.release_held();
    }
    ring.release_held();
    ring.fate = nullptr;
    check_one_order(ring, all, sent);
    CHECK(ring.sum(&Statistics::floors_handed_on) > 0);
  }
}

}  // namespace
}  // namespace evs
