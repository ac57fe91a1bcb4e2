#include "evs/reporter.h"

#include <algorithm>

namespace evs {

namespace {

// So many packets sent again within a second are worth a record. Far above what a healthy network
// loses, far below what a ring can send.
constexpr std::uint64_t kManyAgain = 200;
constexpr Duration kManyAgainWithin = std::chrono::seconds(1);

// A pause that is long enough to lose the token costs a link more than this.
constexpr std::uint8_t kLossyPercent = 5;

bool is_lossy(const LinkStatus& link) {
  return std::max(link.loss_in_percent, link.loss_out_percent.value_or(0)) >= kLossyPercent;
}

}  // namespace

void Reporter::members(TraceEvent event, const RingId& ring,
                       const std::vector<Processor>& members) {
  TraceRecord record{event, ring};
  record.members = config_.mask_of(members);
  trace(record);
}

// That it does not come. Who hears of it by another's Join has waited nearly as long himself, and
// may be the one who knows where it stayed.
void Reporter::missing_token(TraceEvent event, Instant now, const Ring& ring,
                             const TokenPass& pass) {
  if (!pass.lost_at) return;
  TraceRecord record{event, ring.id};
  record.sequence = pass.accepted_hop;
  record.index = pass.times_again;
  record.span = config_.token_timeout + (now.boot - *pass.lost_at);
  if (event == TraceEvent::token_awaited && record.span < config_.token_timeout / 2) return;
  // Nothing has said that the token got there.
  if (pass.retransmit_at) record.processor = ring.members[ring.successor()];
  trace(record);
}

// What has become of the candidates since `before`. Those of a Join are told by its sender.
void Reporter::candidates(const RingId& ring, const std::vector<Candidate>& before, Reason reason,
                          const JoinMessage* join) {
  for (const Candidate& candidate : candidates_.sets()) {
    const auto known = std::lower_bound(
        before.begin(), before.end(), candidate.processor,
        [](const Candidate& one, const Processor& p) { return one.processor < p; });
    const bool is_new = known == before.end() || known->processor != candidate.processor;
    if (!is_new && known->failed == candidate.failed) continue;
    TraceRecord record{TraceEvent::candidate_proposed, ring};
    record.processor = candidate.processor;
    const bool of_sender = join != nullptr && candidate.processor.node == join->sender.node;
    if (join != nullptr && !of_sender) record.teller = join->sender.node;
    if (candidate.failed) {
      record.event = TraceEvent::candidate_failed;
      record.reason = reason;
      if (of_sender && candidate.processor != join->sender) record.reason = Reason::started_anew;
      if (of_sender && candidate.processor == join->sender)
        record.reason = join->leaving ? Reason::said_so : Reason::refuses_me;
    }
    trace(record);
  }
}

void Reporter::acknowledgement(TraceEvent event, const Ring& ring, std::size_t index,
                               Duration stood) {
  TraceRecord record{event, ring.id};
  record.processor = ring.members[index];
  if (event == TraceEvent::candidate_failed) record.reason = Reason::fails_to_receive;
  record.sequence = ring.acknowledged[index];
  record.span = stood;
  trace(record);
}

// Lossy links are recorded for all old members and all failed candidates. A node can break a ring
// and still be in the next one, and it can break a ring by a failed attempt to join it.
void Reporter::departed(const Ring& ring, const NodeStatus& status,
                        const std::vector<Processor>& departed) {
  for (const PeerStatus& peer : status.peers) {
    std::optional<Processor> involved = peer.member;
    for (const auto& [processor, failed] : candidates_.sets()) {
      if (!involved && failed && processor.node == peer.node) involved = processor;
    }
    if (!involved || !peer.link || !is_lossy(*peer.link)) continue;
    TraceRecord record{TraceEvent::link_lossy, ring.id};
    record.processor = *involved;
    record.sequence = peer.link->loss_in_percent;
    record.index = peer.link->loss_out_percent ? *peer.link->loss_out_percent : kUnknownLoss;
    record.span = peer.link->round_trip.value_or(kNever);
    trace(record);
  }
  for (const Processor& processor : departed) {
    const auto at = std::lower_bound(ring.members.begin(), ring.members.end(), processor);
    const Sequence acknowledged =
        ring.acknowledged[static_cast<std::size_t>(at - ring.members.begin())];
    TraceRecord record{TraceEvent::member_departed, ring.id};
    record.processor = processor;
    record.sequence = acknowledged;
    record.index = static_cast<std::uint32_t>(ring.store.highest() -
                                              std::min(ring.store.highest(), acknowledged));
    const auto heard = acquaintances_.last_heard(processor.node);
    record.span = heard ? now_.boot - *heard : kNever;
    trace(record);
  }
}

void Reporter::joined(const Ring& ring, const std::vector<Processor>& joined) {
  packets_again_ = 0;
  for (const Processor& processor : joined) {
    if (processor == ring.members[ring.self_index]) continue;
    const Acquaintances::Arrival arrival = acquaintances_.met(processor);
    TraceRecord record{TraceEvent::member_joined, ring.id};
    record.processor = processor;
    record.reason = arrival.reason;
    record.sequence = base::value(arrival.former.incarnation);
    trace(record);
  }
  acquaintances_.settled(ring.size());
}

void Reporter::retransmissions(Instant now, const RingId& ring, std::uint64_t packets) {
  if (packets == 0) return;
  if (packets_again_ == 0 || now.boot - again_since_ > kManyAgainWithin) {
    packets_again_ = 0;
    again_since_ = now.boot;
  }
  packets_again_ += packets;
  if (packets_again_ < kManyAgain) return;
  TraceRecord record{TraceEvent::retransmissions, ring};
  record.sequence = packets_again_;
  record.span = now.boot - again_since_;
  trace(record);
  packets_again_ = 0;
}

void Reporter::trace(TraceEvent event, const RingId& ring, Sequence sequence, std::uint32_t index) {
  if (trace_ == nullptr && !FlightRecorder::keeps(event)) return;  // At each visit of the token.
  TraceRecord record{event, ring};
  record.sequence = sequence;
  record.index = index;
  trace(record);
}

void Reporter::trace(const TraceRecord& record) {
  recorder_.record(now_.boot, record);
  if (trace_ != nullptr) trace_->record(record);
}

}  // namespace evs
