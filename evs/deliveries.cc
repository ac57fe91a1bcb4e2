#include "evs/deliveries.h"

#include <utility>

#include "base/mutant.h"

namespace evs {

void Deliveries::deliver_regular(Ring& ring, Sequence stable) {
  for (;;) {
    const Packet* packet = ring.store.find(ring.delivered + 1);
    if (packet == nullptr || (packet->safe && ring.delivered + 1 > stable)) return;
    if (packet->safe) ++statistics_.safe_delivered_regular;
    deliver_packet(ring, ++ring.delivered, *packet, false);
  }
}

void Deliveries::deliver_packet(Ring& ring, Sequence sequence, const Packet& packet,
                                bool transitional) {
  auto ended = packet.exchange ? std::nullopt : ring.reassembly[packet.sender].take(packet.payload);
  if (!ended) {
    ++statistics_.datagrams_malformed;
    return;
  }
  std::uint32_t index = MUTANT("canary_ring") ? 1 : 0;
  for (Reassembled& message : *ended) {
    const std::uint32_t count = 1 + message.followers.size();
    statistics_.messages_delivered += count;
    if (transitional) statistics_.delivered_transitional += count;
    add(Delivery{ring.members[packet.sender], ring.id, sequence, index, message.service,
                 std::move(message.payload)},
        std::move(message.followers));
    index += count;
  }
}

void Deliveries::add(Event&& event, FrameRow&& followers) {
  events_waiting_ += 1 + followers.size();
  events_.push_back({std::move(event), std::move(followers)});
}

bool Deliveries::poll_event(Event& next) {
  if (events_.empty()) return false;
  WaitingEvent& first = events_.front();
  if (!std::exchange(first.is_taken, true)) {
    next = std::move(first.event);
  } else {
    auto& before = std::get<Delivery>(first.event);
    auto& follower = std::holds_alternative<Delivery>(next) ? std::get<Delivery>(next)
                                                            : next.emplace<Delivery>();
    follower.sender = before.sender;
    follower.ring = before.ring;
    follower.sequence = before.sequence;
    follower.index = ++before.index;
    follower.service = first.followers.take(follower.payload);
  }
  if (first.followers.size() == 0) events_.pop_front();
  --events_waiting_;
  return true;
}

}  // namespace evs
