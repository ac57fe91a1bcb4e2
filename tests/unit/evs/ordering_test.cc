#include "evs/ordering.h"

#include <doctest/doctest.h>

#include "evs/codec.h"
#include "tests/unit/evs/ring_data.h"

namespace evs {
namespace {

struct PlainMember : RingData {
  explicit PlainMember(std::size_t index) : RingData(index) {}

  Candidates candidates{member(ring.self_index)};
  Acquaintances acquaintances{config.nodes};
  SendQueue queue{1000};
  Outbox outbox{config, member(ring.self_index)};
  Deliveries deliveries{statistics};
  Reporter reporter{config, candidates, acquaintances, nullptr};
  TokenHandler tokens{config, outbox, reporter, statistics};
  TokenEvidence evidence;
  Ordering ordering{{config, ring, queue, tokens, deliveries, outbox, reporter, statistics}, {}};
};

TEST_CASE("the plain protocol alone repairs a loss, and delivers in one order") {
  PlainMember members[] = {PlainMember(0), PlainMember(1), PlainMember(2)};
  for (PlainMember& one : members) REQUIRE(one.queue.push(Service::safe, Buffer(10)));
  members[1].ordering.visit({}, members[1].token);
  int losses = 2;
  for (int hop = 1; hop < 20; ++hop) {
    PlainMember& from = members[hop % 3];
    while (const auto sent = from.outbox.poll_transmit()) {
      const Message message = decode(sent->datagram).value();
      for (PlainMember& to : members) {
        if ((sent->to & bit(to.ring.self_index)) == 0) continue;
        if (const auto* token = std::get_if<TokenMessage>(&message))
          to.ordering.on_token({}, from.config.self, *token, to.evidence);
        const auto* packet = std::get_if<PacketMessage>(&message);
        if (packet != nullptr && --losses < 0) to.ordering.on_packet({}, from.config.self, *packet);
      }
    }
  }
  for (PlainMember& one : members) {
    for (const std::size_t sender : {1U, 2U, 0U}) {
      Event event;
      REQUIRE(one.deliveries.poll_event(event));
      CHECK(std::get<Delivery>(event).sender == RingData::member(sender));
    }
  }
}

}  // namespace
}  // namespace evs
