// Delivery in order: agreed as soon as it is next, safe when it is next and stable [rule 4]. On a
// quiet ring a safe packet asks for acknowledgements outside the token, so that it need not wait
// for the token's next rotation [rule 3].
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

void Member::deliver_regular(Ring& ring, Sequence stable) {
  for (;;) {
    const Packet* packet = ring.store.find(ring.delivered + 1);
    if (packet == nullptr || (packet->safe && ring.delivered + 1 > stable)) return;
    if (packet->safe) ++statistics_.safe_delivered_regular;
    deliver_packet(ring, ++ring.delivered, *packet, false);
  }
}

void Member::deliver_packet(Ring& ring, Sequence sequence, const Packet& packet,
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
    tell_event(Delivery{ring.members[packet.sender], ring.id, sequence, index, message.service,
                        std::move(message.payload)},
               std::move(message.followers));
    index += count;
  }
}

void Member::tell_event(Event&& event, FrameRow&& followers) {
  events_waiting_ += 1 + followers.size();
  events_.push_back({std::move(event), std::move(followers)});
}

bool Member::poll_event(Event& next) {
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

// Rule 3, outside the token: as at a visit, the own entry alone, and what was received without a
// gap. Each asking is answered at most once.
void Member::acknowledge(Operational& state) {
  Sequence& own = ring_->acknowledged[ring_->self_index];
  Sequence received = ring_->store.received();
  if (MUTANT("acknowledges_asked_with_gaps")) received = std::max(received, state.asked);
  if (state.asked <= own || received < state.asked) return;
  own = received;
  ++statistics_.acknowledgements_sent;
  send_to_ring(*ring_, encode(AcknowledgementMessage{ring_->id, received}));
}

// An entry is its sender's own, of this very ring, and only grows. What it says is as true as what
// a token says: it may let a safe packet be delivered, and nothing else comes of it.
void Member::on_acknowledgement(Instant now, base::NodeId from,
                                const AcknowledgementMessage& acknowledgement, Operational& state) {
  if (acknowledgement.ring != ring_->id && !MUTANT("acknowledgement_of_another_ring")) return;
  const std::optional<std::size_t> index = ring_->index_of(from);
  if (!index) return;
  // Nobody can have received what nobody can have numbered.
  if (acknowledgement.received > highest_possible(state)) {
    ++statistics_.datagrams_malformed;
    return;
  }
  ring_->merge_acknowledged(*index, acknowledgement.received);
  const std::uint64_t before = statistics_.safe_delivered_regular;
  deliver_regular(*ring_, ring_->stable());
  statistics_.safe_by_acknowledgement += statistics_.safe_delivered_regular - before;
  state.answers.answered(now.boot, ring_->stable());
  state.others.answered(now.boot, ring_->stable());
  speak(now, state);
  await_token(now, state);
}

}  // namespace evs
