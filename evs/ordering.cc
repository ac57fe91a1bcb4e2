#include "evs/ordering.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "evs/codec.h"

namespace evs {

Ordering::Ordering(const Parts& parts, TokenPass pass)
    : config_(parts.config),
      ring_(parts.ring),
      send_queue_(parts.send_queue),
      tokens_(parts.tokens),
      outbox_(parts.outbox),
      reporter_(parts.reporter),
      statistics_(parts.statistics),
      pass_(std::move(pass)),
      deliveries_(parts.deliveries) {}

bool Ordering::on_token(Instant now, base::NodeId from, TokenMessage token,
                        TokenEvidence& evidence) {
  if (!tokens_.acceptable(ring_, pass_, from, token) || !expects(token)) {
    tokens_.refuse(ring_, pass_, from, token);
    return false;
  }
  // What I released before this token came back was received by every other member since
  // [safety rule 1].
  if (pass_.passed_hop != 0) {
    evidence.confirmed_release = MUTANT("release_stamped_at_return") ? now : pass_.passed_at;
    evidence.confirmed = true;
    const Duration away = now.boot - pass_.passed_at.boot;
    if (!shortest_trip_) tokens_.windows().begin_ring();
    shortest_trip_ = std::min(shortest_trip_.value_or(away), away);
  }
  rotation_.add(now.boot - evidence.last_receipt.boot);
  evidence.last_receipt = MUTANT("receipt_stamped_before_it") ? pass_.passed_at : now;
  tokens_.accept(now, ring_, pass_, token);
  visit(now, std::move(token));
  return true;
}

void Ordering::visit(Instant now, TokenMessage token) {
  release(now, std::move(token));
}

void Ordering::release(Instant now, TokenMessage token) {
  // Without a share for each member, a few bulk senders could keep the whole rotation window.
  const auto members = static_cast<std::uint32_t>(ring_.size());
  const std::uint32_t share =
      MUTANT("bulk_senders_keep_window") ? 0 : std::max(tokens_.windows().rotation() / members, 1U);
  Allowance left = tokens_.allowance(ring_, pass_, token, share);
  const std::uint32_t allowed = left.packets;
  tokens_.answer_requests(ring_, token, left);
  std::size_t repeated = allowed - left.packets;
  reporter_.retransmissions(now, ring_.id, repeated);
  token.rotation_packets -= std::min(token.rotation_packets, pass_.packets_sent);
  token.rotation_packets += allowed - left.packets;
  std::vector<Buffer> batch = number_queued(now, token, left);
  const std::size_t before_token = batch.size() - tail_of(batch.size());
  for (std::size_t i = 0; i < before_token; ++i) outbox_.send_to_ring(ring_, std::move(batch[i]));
  pass_.packets_sent = allowed - left.packets;

  acknowledge_received();
  // What was numbered since my last visit may be under way behind the token.
  repeated += tokens_.request_missing(
      ring_, token, config_.accelerated_window == 0 ? token.sequence : pass_.passed_sequence);
  const std::uint64_t numbered = token.sequence - pass_.passed_sequence;
  tokens_.windows().after_visit(numbered, repeated, now.boot - pass_.passed_at.boot,
                                shortest_trip_.value_or(Duration{}));
  // What the successor has to do before the token shows that it arrived takes its time.
  pass_.patience = tokens_.windows().busy(numbered)
                       ? std::min(rotation_.shortest(), config_.token_timeout / 16)
                       : Duration{};
  deliveries_.deliver_regular(ring_, MUTANT("previous_visit_counts_as_stable")
                                         ? std::max(ring_.stable(), pass_.passed_sequence)
                                         : ring_.stable());

  before_passing(now, token, !batch.empty());
  tokens_.pass_on(now, ring_, pass_, std::move(token));
  for (std::size_t i = before_token; i < batch.size(); ++i)
    outbox_.send_to_ring(ring_, std::move(batch[i]));
  ring_.discard();
}

void Ordering::acknowledge_received() {
  if (ring_.is_congested(config_)) return;
  ring_.acknowledged[ring_.self_index] =
      MUTANT("acknowledges_highest_seen") ? ring_.store.highest() : ring_.store.received();
}

// How much of a visit's packets leaves after the token [Babay and Amir 2016]. Nothing of little: on
// a quiet ring a packet that comes after the token misses an entry, and a rotation.
std::size_t Ordering::tail_of(std::size_t batch) const {
  const std::size_t ahead = std::max<std::size_t>(1, config_.acknowledge_packets_max);
  return std::min<std::size_t>(tokens_.windows().accelerated(), batch - std::min(batch, ahead));
}

std::vector<Buffer> Ordering::number_queued(Instant now, TokenMessage& token, Allowance& left) {
  // An exchanged packet carries a second header; every packet leaves room for it.
  const std::size_t payload_max =
      config_.datagram_bytes_max - kPacketHeaderBytes - kExchangeHeaderBytes;
  const auto sender = static_cast<std::uint8_t>(ring_.self_index);
  bool any_safe = false;
  std::vector<Buffer> batch;
  if (ring_.is_congested(config_)) return batch;  // A packet can acknowledge for its sender.
  while (left.may_number() && !send_queue_.empty()) {
    PackedPayload packed = send_queue_.pack(payload_max);
    PacketMessage packet{{}, 0, sender, packed.safe, false, std::move(packed.payload)};
    left.numbered();
    ++token.rotation_packets;
    any_safe = any_safe || packed.safe;
    before_numbering(now, token, packet, any_safe);
    batch.push_back(tokens_.number_packet(ring_, token, std::move(packet)));
    for (std::uint32_t index = 0; index < packed.messages_ended; ++index) {
      ++statistics_.messages_sent;
      reporter_.trace(TraceEvent::message_numbered, ring_.id, token.sequence, index);
    }
  }
  return batch;
}

void Ordering::on_packet(Instant now, base::NodeId from, PacketMessage packet) {
  if (packet.ring != ring_.id || packet.sender >= ring_.size()) return;
  TokenHandler::on_packet(pass_, packet.sequence);
  store(now, from, std::move(packet));
}

void Ordering::store(Instant, base::NodeId, PacketMessage packet) {
  if (insert(packet) == PacketStore::Insert::stored) deliver();
}

// The payload moves into the store.
PacketStore::Insert Ordering::insert(PacketMessage& packet) {
  const auto inserted = ring_.store.insert(
      packet.sequence,
      Packet{packet.sender, packet.safe, packet.exchange, std::move(packet.payload)});
  if (inserted != PacketStore::Insert::stored) ++statistics_.packets_duplicate;
  return inserted;
}

void Ordering::on_receipt(base::NodeId from, const TokenReceiptMessage& receipt) {
  TokenHandler::on_receipt(from, receipt, pass_, ring_);
}

void Ordering::handle_timeout(Instant now) {
  if (is_due(pass_.retransmit_at, now)) tokens_.retransmit(now, ring_, pass_);
}

Deadline Ordering::next_timeout() const {
  Deadline least = pass_.lost_at;
  earliest(least, pass_.retransmit_at);
  return least;
}

}  // namespace evs
