#include "evs/fast/fast_ordering.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "evs/codec.h"

namespace evs {

FastOrdering::FastOrdering(const Parts& parts, TokenPass pass)
    : Ordering(parts, std::move(pass)),
      acknowledgements_(config_, ring_),
      hold_(config_, ring_),
      retention_(config_, ring_),
      sequencer_(config_, ring_, statistics_) {}

bool FastOrdering::expects(const TokenMessage& token) const {
  return !hold_.is_here() && (!sequencer_.is_here() || token.floor);
}

void FastOrdering::start_distant_ring(Instant now, TokenMessage token) {
  const std::size_t origin = token.origin;
  sequencer_.on_token(token, pass_.accepted_hop);
  acknowledgements_.answer_first_packets();
  hold_.take(now.boot, std::move(token), origin);
  hold_.keep_until(now.boot + std::min<Duration>(retention_.time(), std::chrono::milliseconds(1)));
  starting_ = true;
}

void FastOrdering::visit(Instant now, TokenMessage token) {
  const std::size_t origin = token.origin;
  sequencer_.on_token(token, pass_.accepted_hop);
  acknowledgements_.on_token();
  announce_stable();
  hold_.take(now.boot, std::move(token), origin);
  if (may_retain(now)) return retain(now);
  if (sequencer_.is_wanted() || !send_queue_.empty() || !hold_.may_rest(acknowledgements_.asking()))
    return release_held(now);
  deliver();  // The token may have brought an acknowledgement that was lost on its direct way.
  reporter_.trace(TraceEvent::token_held, ring_.id, pass_.accepted_hop);
  pass_.lost_at.reset();
  if (ring_.size() > 1)
    outbox_.send_to(ring_.members[ring_.predecessor()],
                    encode(TokenReceiptMessage{ring_.id, pass_.accepted_hop}));
}

void FastOrdering::on_queued(Instant now) {
  if (starting_) return;
  if (hold_.is_here()) return may_retain(now) ? retain(now) : release_held(now);
  if (sequencer_.is_here()) return use_floor(now);
  if (sequencer_.may_be_apart(acknowledgements_.own_time())) {
    if (!sequencer_.has_asked()) ask_for_token(now);
    await_token(now);
  } else if (retention_.interrupt() || hold_.may_rest_elsewhere()) {
    if (!hold_.has_asked()) ask_for_token(now);
  } else {
    await_token(now);
  }
}

std::vector<Buffer> FastOrdering::number_queued(Instant now, TokenMessage& token, Allowance& left) {
  if (token.floor) return {};  // Another member has the floor.
  return Ordering::number_queued(now, token, left);
}

void FastOrdering::before_numbering(Instant now, const TokenMessage& token, PacketMessage& packet,
                                    bool any_safe) {
  retention_.on_packet(now.boot,
                       {ring_.self_index, token.sequence + 1, packet.payload.size(), packet.safe},
                       !send_queue_.empty());
  sequencer_.on_numbered();
  packet.asks = any_safe && send_queue_.empty() && acknowledgements_.ask(token);
}

void FastOrdering::before_passing(Instant now, TokenMessage& token, bool has_numbered) {
  hold_.on_passing(token, has_numbered || !send_queue_.empty());
  if (has_numbered) {
    acknowledgements_.on_sent(now.boot);
    sequencer_.stop_lingering();
  }
  send(sequencer_.on_passing(token, demand()));
}

// The token is not passed on. Returns the number of packets.
std::uint32_t FastOrdering::number_and_send(Instant now, TokenMessage& token, Allowance left) {
  std::vector<Buffer> batch = number_queued(now, token, left);
  for (Buffer& packet : batch) outbox_.send_to_ring(ring_, std::move(packet));
  acknowledge_received();
  acknowledgements_.on_sent(now.boot);
  deliver();
  return static_cast<std::uint32_t>(batch.size());
}

// A member knows the highest number for certain only while nobody else can number packets.
std::optional<Sequence> FastOrdering::highest_numbered() {
  if (hold_.is_here()) return hold_.token().sequence;
  if (const TokenMessage* numbers = sequencer_.numbers()) return numbers->sequence;
  return std::nullopt;
}

void FastOrdering::store(Instant now, base::NodeId from, PacketMessage packet) {
  if (packet.sequence > highest_numbered().value_or(packet.sequence)) {
    ++statistics_.datagrams_malformed;
    return;
  }
  const std::size_t bytes = packet.payload.size();
  const PacketStore::Insert inserted = insert(packet);
  if (inserted != PacketStore::Insert::beyond && packet.asks &&
      from == ring_.members[packet.sender].node)
    acknowledgements_.on_asked(packet.sender, packet.sequence);
  if (const auto answer = acknowledgements_.answer()) {
    const bool passive = config_.passive && retention_.continues_burst(now.boot, packet.sender);
    acknowledge((answer->to & ~passive_.on_sending(passive, answer->received)) | answer->askers);
  }
  sequencer_.on_packet(packet.sender);
  if (packet.asks) acknowledgements_.time_others(now.boot, packet.sequence);
  if (inserted != PacketStore::Insert::stored) return;
  hold_.on_new_packet();
  follow_sender(now, {packet.sender, packet.sequence, bytes, packet.safe});
  deliver();
  await_token(now);
}

void FastOrdering::acknowledge(MemberMask to) {
  const AcknowledgementMessage message{ring_.id, ring_.acknowledged[ring_.self_index],
                                       passive_.is_passive()};
  ++statistics_.acknowledgements_sent;
  if (message.passive) ++statistics_.acknowledgements_passive;
  outbox_.send_to_members(ring_, to, encode(message));
}

void FastOrdering::on_active() {
  if (!passive_.is_passive()) return;
  passive_.on_sending(false, ring_.acknowledged[ring_.self_index]);
  acknowledge(all_of(ring_.size()));
}

void FastOrdering::bring_up_to_date(std::size_t member) {
  if (!acknowledgements_.collects()) return acknowledge(bit(member));
  outbox_.send_to(ring_.members[member], encode(StableMessage{ring_.id, ring_.stable()}));
}

void FastOrdering::on_message(Instant now, base::NodeId from, const Message& message) {
  if (const auto* acknowledgement = std::get_if<AcknowledgementMessage>(&message)) {
    on_acknowledgement(now, from, *acknowledgement);
  } else if (const auto* stable = std::get_if<StableMessage>(&message)) {
    on_stable(now, from, *stable);
  } else if (const auto* wake = std::get_if<WakeMessage>(&message)) {
    if (wake->ring != ring_.id) return;
    hold_.on_wake();
    if (hold_.is_here()) release_held(now);
  } else if (const auto* floor = std::get_if<FloorMessage>(&message)) {
    // A token that is here has brought a later floor than any message.
    if (floor->ring != ring_.id || hold_.is_here()) return;
    sequencer_.on_floor(now.boot, floor->floor, demand());
    use_floor(now);
  } else if (const auto* wanted = std::get_if<FloorWantedMessage>(&message)) {
    const std::optional<std::size_t> member = ring_.index_of(from);
    if (wanted->ring != ring_.id || !member) return;
    sequencer_.on_wanted(*member);
    return hold_.is_here() ? release_held(now) : use_floor(now);
  }
}

// An entry belongs to its sender and to this ring, and only grows. So it is as true as a token's.
void FastOrdering::on_acknowledgement(Instant now, base::NodeId from,
                                      const AcknowledgementMessage& message) {
  if (message.ring != ring_.id && !MUTANT("acknowledgement_of_another_ring")) return;
  const std::optional<std::size_t> member = ring_.index_of(from);
  if (!member) return;
  if (message.received > highest_numbered().value_or(ring_.store.limit())) {
    ++statistics_.datagrams_malformed;
    return;
  }
  acknowledgements_.on_acknowledgement(now.boot, *member, message.received);
  if (passive_.on_acknowledgement(*member, message.passive)) bring_up_to_date(*member);
  after_acknowledgement(now);
}

void FastOrdering::on_stable(Instant now, base::NodeId from, const StableMessage& message) {
  if (message.ring != ring_.id || !ring_.index_of(from)) return;
  if (acknowledgements_.on_announcement(now.boot, message.stable))
    return after_acknowledgement(now);
  ++statistics_.datagrams_malformed;
}

void FastOrdering::announce_stable() {
  if (const auto stable = acknowledgements_.poll_announcement())
    outbox_.send_to_members(ring_, ~passive_.others(), encode(StableMessage{ring_.id, *stable}));
}

void FastOrdering::after_acknowledgement(Instant now) {
  announce_stable();
  const std::uint64_t before = statistics_.safe_delivered_regular;
  deliver();
  statistics_.safe_by_acknowledgement += statistics_.safe_delivered_regular - before;
  use_floor(now);
  await_token(now);
}

void FastOrdering::release_held(Instant now) {
  starting_ = false;
  release(now, hold_.give_up());
  if (sequencer_.is_apart() && !sequencer_.is_here() && !send_queue_.empty())
    return ask_for_token(now);
  await_token(now);
}

// If the token does not come soon, its holder believes that this member waits for nothing: an
// acknowledgement was lost, or the message was queued when the ring was already at rest.
void FastOrdering::await_token(Instant now) {
  if (hold_.is_here() || sequencer_.is_here()) return;
  if (send_queue_.empty() && ring_.delivered == ring_.store.received()) return hold_.stop_asking();
  hold_.ask_by(now.boot + ask_interval());
}

// A member with messages asks for the floor. Any other only needs to see the token.
void FastOrdering::ask_for_token(Instant now) {
  const bool for_floor = !send_queue_.empty() && (sequencer_.is_apart() || config_.floor_moves);
  const Message message = for_floor ? Message{FloorWantedMessage{ring_.id}} : WakeMessage{ring_.id};
  if (sequencer_.may_be_apart(acknowledgements_.own_time())) {
    outbox_.send_to_ring(ring_, encode(message));  // The floor may have moved on.
  } else if (hold_.holder() != ring_.self_index) {
    outbox_.send_to(ring_.members[hold_.holder()], encode(message));
  } else {
    return hold_.on_nobody_to_ask();
  }
  sequencer_.on_asked(for_floor);
  hold_.on_asked(now.boot + ask_interval());
}

// It leaves time for an answer that is already on its way.
Duration FastOrdering::ask_interval() const {
  const Duration way =
      std::min(2 * std::max(acknowledgements_.own_time(), acknowledgements_.others_time()),
               config_.token_timeout / 16);
  return std::max(config_.token_retransmit, config_.floor_moves ? way : Duration{});
}

bool FastOrdering::may_retain(Instant now) const {
  const TokenMessage& token = hold_.token();
  return !send_queue_.empty() && !hold_.is_wanted() && !sequencer_.is_wanted() && !token.floor &&
         acknowledgements_.own_time() < retention_.time() && !ring_.is_congested(config_) &&
         retention_.pays(now.boot, token.sequence, send_queue_.bytes(), *hold_.until()) &&
         tokens_.allowance(ring_, pass_, token).may_number();
}

// The packet also shows the predecessor that the token has arrived.
void FastOrdering::retain(Instant now) {
  TokenMessage& token = hold_.token();
  const Allowance left = tokens_.allowance(ring_, pass_, token);
  token.rotation_packets -= std::min(token.rotation_packets, pass_.packets_sent);
  pass_.packets_sent = number_and_send(now, token, left);
  statistics_.packets_solo += pass_.packets_sent;
  if (!retention_.has_single_sender()) statistics_.packets_in_turns += pass_.packets_sent;
  pass_.lost_at.reset();
  hold_.keep_until(now.boot + retention_.time());
  ring_.discard();
}

// The sender of a new packet may keep the token, even if this member has already asked for it.
void FastOrdering::follow_sender(Instant now, const TokenRetention::Seen& packet) {
  retention_.on_packet(now.boot, packet, !send_queue_.empty());
  const bool is_news =
      packet.sequence > pass_.passed_sequence && packet.sequence == ring_.store.highest();
  if (!is_news || hold_.is_here() || sequencer_.is_here()) return;
  if (!MUTANT("turn_asked_of_old_holder")) hold_.set_holder(packet.sender);
  if (retention_.last_sender_had_turn() && !send_queue_.empty() && !MUTANT("turn_asked_once"))
    ask_for_token(now);
}

Sequencer::Demand FastOrdering::demand() const {
  return {!send_queue_.empty(), acknowledgements_.asking() > ring_.stable(),
          acknowledgements_.own_time()};
}

// While many packets are under way, small messages wait so that they can share one.
void FastOrdering::use_floor(Instant now) {
  TokenMessage* numbers = sequencer_.numbers();
  if (numbers == nullptr) return;
  numbers->rotation_packets = sequencer_.crowd(numbers->sequence);
  if (!send_queue_.empty() && (numbers->rotation_packets < config_.acknowledge_packets_max ||
                               send_queue_.bytes() >= config_.datagram_bytes_max)) {
    sequencer_.stop_lingering();
    ring_.discard();
    number_and_send(now, *numbers, tokens_.allowance(ring_, TokenPass{}, *numbers));
  }
  send(sequencer_.hand_on(demand()));
  await_token(now);
}

void FastOrdering::send(const std::optional<Sequencer::HandOver>& hand_over) {
  if (!hand_over) return;
  if (hand_over->wants_it_back) outbox_.send_to_ring(ring_, encode(FloorWantedMessage{ring_.id}));
  outbox_.send_to(ring_.members[hand_over->floor.member],
                  encode(FloorMessage{ring_.id, hand_over->floor}));
}

void FastOrdering::handle_timeout(Instant now) {
  Ordering::handle_timeout(now);
  if (is_due(hold_.ask_at(), now)) ask_for_token(now);
  if (is_due(sequencer_.linger_until(), now)) {
    sequencer_.stop_lingering();
    use_floor(now);
  }
}

void FastOrdering::release_if_due(Instant now) {
  if (is_due(hold_.until(), now)) release_held(now);
}

Deadline FastOrdering::next_timeout() const {
  Deadline least = Ordering::next_timeout();
  for (const Deadline& other : {hold_.until(), hold_.ask_at(), sequencer_.linger_until()})
    earliest(least, other);
  return least;
}

void FastOrdering::check_invariants() const {
  CHECK(hold_.is_here() == hold_.until().has_value());
  CHECK(hold_.is_here() || pass_.lost_at.has_value());
  CHECK(!hold_.is_here() || (!sequencer_.is_here() && !hold_.token().floor));
}

}  // namespace evs
