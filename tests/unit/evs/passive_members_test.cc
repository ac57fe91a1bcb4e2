// Passive members save datagrams during a burst, and delay nobody but themselves.
#include <doctest/doctest.h>

#include <chrono>
#include <string>

#include "base/random.h"
#include "tests/unit/evs/formed_ring.h"

namespace evs {
namespace {

// Node 1 sends, and all others are passive. With five members, it collects the acknowledgements.
struct BurstRing : TestRing {
  explicit BurstRing(Number count) : TestRing(count) {
    config.collect_from_members = 5;
    config.token_retransmit = std::chrono::milliseconds(8);
    form(*this);
    for (Number number = 2; number <= count; ++number) set_passive(number, true);
  }

  void send(int messages) {
    for (; messages > 0; --messages) {
      REQUIRE(multicast(1, Service::safe, std::to_string(++sent)));
      REQUIRE(run_until([&] { return has_all(1); }));
    }
  }
  bool has_all(Number number) { return node(number).statistics().messages_delivered == sent; }

  std::uint64_t sent = 0;
};

TEST_CASE("passive: during a burst, only active members are told at once what is safe") {
  for (const Number count : {4U, 5U}) {
    BurstRing ring(count);
    ring.set_passive(3, false);
    ring.send(20);
    int from_others = 0;
    ring.heard = [&](Number from, Number to, const Message& message) {
      const bool tells = std::holds_alternative<AcknowledgementMessage>(message) ||
                         std::holds_alternative<StableMessage>(message);
      if (tells && to == 2 && from != 3) ++from_others;
    };
    for (int i = 0; i < 50; ++i) {
      ring.send(1);
      REQUIRE(ring.run_until([&] { return ring.has_all(3); }, TestRing::kLatency));
    }
    CHECK(from_others == 0);
  }
}

TEST_CASE(
    "passive: a member delivers soon after a burst, and in a round trip if it becomes active") {
  for (const Number count : {3U, 5U}) {
    int behind = 0;
    for (int length = 20; length < 44; ++length) {
      CAPTURE(length);
      BurstRing ring(count);
      ring.send(length);
      REQUIRE(ring.node(2).is_behind() != ring.has_all(2));
      behind += ring.has_all(2) ? 0 : 1;
      ring.set_passive(2, false);
      CHECK(ring.run_until([&] { return ring.has_all(2); }, 2 * TestRing::kLatency));
      CHECK_FALSE(ring.node(2).is_behind());
      CHECK(ring.run_until([&] { return ring.has_all(3); },
                           ring.config.token_retransmit + count * TestRing::kLatency));
    }
    CHECK(behind > 0);
  }
}

TEST_CASE("passive: a single message is not delayed") {
  BurstRing ring(3);
  ring.send(20);
  ring.run_for(std::chrono::milliseconds(20));
  ring.send(1);
  CHECK(ring.run_until([&] { return ring.has_all(2) && ring.has_all(3); }, TestRing::kLatency));
}

TEST_CASE("passive: all deliver the same, despite losses, changes of mode and the sender's crash") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    BurstRing ring(seed % 2 == 0 ? 3 : 5);
    base::Random random(seed);
    ring.fate = [&](Number, Number, const Message&) {
      return random.chance(1, 200) ? Fate::drop : Fate::deliver;
    };
    for (int i = 0; i < 20; ++i) {
      ring.set_passive(static_cast<Number>(random.between(2, 3)), random.chance(2, 3));
      ring.send(static_cast<int>(random.between(1, 10)));
    }
    const auto texts = ring.texts(1);
    ring.kill(1);
    REQUIRE(ring.run_until([&] { return ring.has_all(2) && ring.has_all(3); }));
    CHECK(ring.texts(2) == texts);
    CHECK(ring.texts(3) == texts);
  }
}

}  // namespace
}  // namespace evs
