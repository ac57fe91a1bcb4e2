#include "evs/member.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "base/result.h"

namespace evs {

Member::Member(const Config& config, base::Incarnation incarnation, base::Random random,
               Instant now, TraceSink* trace)
    : config_(config),
      self_{config.self, incarnation},
      random_(random),
      candidates_(self_),
      reporter_(config_, candidates_, acquaintances_, trace) {
  reporter_.set_time(now);
  CHECK(config.validate().has_value());
  ring_sequence_ = config_.first_ring_sequence + kFirstRingSequence;
  ring_.emplace(RingId{ring_sequence_, self_.node, random_.u64()}, std::vector<Processor>{self_},
                self_, config_);
  if (config_.uses_heartbeats()) health_.start_heartbeats(now);
  announce_regular(now);
  TokenMessage token;
  token.ring = ring_->id;
  token.sequence = config_.first_sequence;
  token.acknowledged.resize(1, config_.first_sequence);
  enter_operational(now, TokenPass{}, std::move(token));
  drain_loopback(now);
}

void Member::handle_datagram(Instant now, base::NodeId from, base::Bytes datagram) {
  reporter_.set_time(now);
  ++statistics_.datagrams_received;
  std::optional<Message> message = decode(datagram);
  if (!message || config_.mask_of(from) == 0 || from == self_.node) {
    ++statistics_.datagrams_malformed;
    return;
  }
  acquaintances_.heard(now.boot, from);
  dispatch(now, from, std::move(*message));
  drain_loopback(now);
}

// What each state does with each message; a pair that is not here is ignored (protocol.md,
// table).
void Member::dispatch(Instant now, base::NodeId from, Message message) {
  auto* operational = std::get_if<Operational>(&state_);
  auto* gather = std::get_if<Gather>(&state_);
  auto* commit = std::get_if<Commit>(&state_);
  auto* recovery = std::get_if<Recovery>(&state_);

  if (auto* token = std::get_if<TokenMessage>(&message)) {
    MUTATE("old_token_taken", if (bugs_.take_old_token(*token)) return );
    if (operational) on_token(now, from, std::move(*token), *operational);
    if (recovery) on_token(now, from, std::move(*token), *recovery);
  } else if (auto* receipt = std::get_if<TokenReceiptMessage>(&message)) {
    if (operational) operational->ordering.on_receipt(from, *receipt);
    if (recovery) TokenHandler::on_receipt(from, *receipt, recovery->pass, recovery->ring);
  } else if (auto* packet = std::get_if<PacketMessage>(&message)) {
    if (operational) operational->ordering.on_packet(now, from, std::move(*packet));
    if (gather) on_packet(now, std::move(*packet), *gather);
    if (recovery) on_packet(now, std::move(*packet), *recovery);
  } else if (auto* join = std::get_if<JoinMessage>(&message)) {
    if (join->sender.node != from) {
      ++statistics_.datagrams_malformed;
      return;
    }
    if (operational) on_join(now, *join, *operational);
    if (gather) on_join(now, *join, *gather);
    if (commit) on_join(now, *join, *commit);
    if (recovery) on_join(now, *join, *recovery);
  } else if (auto* committing = std::get_if<CommitMessage>(&message)) {
    if (gather) on_commit(now, from, std::move(*committing), *gather);
    if (commit) on_commit(now, from, std::move(*committing), *commit);
    if (recovery) on_commit(now, from, *committing, *recovery);
  } else if (auto* presence = std::get_if<PresenceMessage>(&message)) {
    if (presence->sender.node != from) {
      ++statistics_.datagrams_malformed;
      return;
    }
    if (operational) on_presence(now, *presence, *operational);
  } else if (auto* heartbeat = std::get_if<HeartbeatMessage>(&message)) {
    if (heartbeat->sender.node != from) {
      ++statistics_.datagrams_malformed;
      return;
    }
    health_.on_heartbeat(now, *heartbeat);
    // A node that does not use heartbeats still answers them. It may not know the member set
    // yet, and without its heartbeats the others would take it for sick.
    if (heartbeat->asks && state() != NodeState::left) health_.start_heartbeats(now);
  } else if (operational) {
    operational->ordering.on_message(now, from, message);
  }
}

void Member::drain_loopback(Instant now) {
  while (const std::optional<Buffer> datagram = outbox_.poll_loopback()) {
    std::optional<Message> message = decode(*datagram);
    CHECK(message.has_value());
    dispatch(now, self_.node, std::move(*message));
  }
}

void Member::handle_timeout(Instant now) {
  reporter_.set_time(now);
  const auto due = [&](const Deadline& deadline) { return is_due(deadline, now); };

  if (due(health_.heartbeat_at())) {
    if (const auto sick = health_.on_heartbeat_timeout(now, sample_ring(now)))
      enter_gather(now, Reason::bad_links, *sick);
  }
  if (due(health_.recheck_at())) health_.recheck(sample_ring(now));
  if (auto* state = std::get_if<Operational>(&state_)) {
    if (due(state->ordering.pass().lost_at)) {
      ++statistics_.token_losses;
      reporter_.missing_token(TraceEvent::token_lost, now, *ring_, state->ordering.pass());
      enter_gather(now, Reason::token_lost);
    } else {
      state->ordering.handle_timeout(now);
      if (due(state->presence_at)) send_presence(now, *state);
      state->ordering.release_if_due(now);
    }
  } else if (auto* gather = std::get_if<Gather>(&state_)) {
    if (due(gather->consensus_at)) {
      on_consensus_timeout(now, *gather);
    } else if (due(gather->commit_lost_at)) {
      enter_gather(now, Reason::no_commit);
    } else if (due(gather->join_at)) {
      on_join_timeout(now, *gather);
    }
  } else if (auto* commit = std::get_if<Commit>(&state_)) {
    if (due(commit->lost_at)) {
      enter_gather(now, Reason::commit_lost);
    } else if (due(commit->retransmit_at)) {
      outbox_.send_to(commit->sent.members[commit->sent.hop % commit->sent.members.size()],
                      commit->passed);
      commit->retransmit_at = now.boot + config_.token_retransmit;
    }
  } else if (auto* recovery = std::get_if<Recovery>(&state_)) {
    if (due(recovery->pass.lost_at)) {
      ++statistics_.token_losses;
      ++statistics_.recoveries_failed;
      reporter_.missing_token(TraceEvent::token_lost, now, recovery->ring, recovery->pass);
      enter_gather(now, Reason::token_lost_in_recovery);
    } else {
      if (due(recovery->pass.retransmit_at))
        tokens_.retransmit(now, recovery->ring, recovery->pass);
      if (due(recovery->commit_retransmit_at)) {
        outbox_.send_to(recovery->ring.members[recovery->ring.successor()],
                        recovery->commit_passed);
        recovery->commit_retransmit_at = now.boot + config_.token_retransmit;
      }
    }
  }
  drain_loopback(now);
}

Result<void, MulticastError> Member::queue(Service service, Buffer&& payload) {
  if (std::holds_alternative<Left>(state_)) return base::error(MulticastError::left);
  if (payload.size() > kMessageBytesMax) return base::error(MulticastError::too_long);
  if (!send_queue_.push(service, std::move(payload))) return base::error(MulticastError::try_again);
  return {};
}

void Member::send_queued(Instant now) {
  if (send_queue_.empty()) return;
  reporter_.set_time(now);
  if (auto* state = std::get_if<Operational>(&state_)) state->ordering.on_queued(now);
  drain_loopback(now);
}

void Member::set_datagram_bytes_max(std::size_t bytes) {
  config_.datagram_bytes_max = bytes;
  CHECK(config_.validate().has_value());
}

// The farewell is not acknowledged: if it is lost the others find out by the lost token.
void Member::leave(Instant now) {
  reporter_.set_time(now);
  if (std::holds_alternative<Left>(state_)) return;
  JoinMessage farewell;
  farewell.sender = self_;
  farewell.ring_sequence = ring_sequence_;
  farewell.leaving = true;
  outbox_.send_to_configured(encode(farewell));
  send_queue_.clear();
  outbox_.clear_loopback();
  state_.emplace<Left>();
  health_.stop_heartbeats();
  reporter_.trace(TraceEvent::left, ring_->id);
}

Deadline Member::next_timeout() const {
  Deadline least = health_.heartbeat_at();
  if (least) earliest(least, health_.recheck_at());
  if (const auto* state = std::get_if<Operational>(&state_)) {
    earliest(least, state->ordering.next_timeout());
    earliest(least, state->presence_at);
  } else if (const auto* gather = std::get_if<Gather>(&state_)) {
    earliest(least, gather->join_at);
    earliest(least, gather->consensus_at);
    earliest(least, gather->commit_lost_at);
  } else if (const auto* commit = std::get_if<Commit>(&state_)) {
    earliest(least, commit->retransmit_at);
    earliest(least, commit->lost_at);
  } else if (const auto* recovery = std::get_if<Recovery>(&state_)) {
    earliest(least, recovery->pass.lost_at);
    earliest(least, recovery->pass.retransmit_at);
    earliest(least, recovery->commit_retransmit_at);
  }
  return least;
}

NodeState Member::state() const {
  constexpr NodeState kStates[] = {NodeState::operational, NodeState::gather, NodeState::commit,
                                   NodeState::recovery, NodeState::left};
  return kStates[state_.index()];
}

// Whom I heard so lately that the link from there works.
std::vector<base::NodeId> Member::heard(Instant now) const {
  std::vector<base::NodeId> nodes;
  for (base::NodeId node : config_.nodes) {
    const auto last = acquaintances_.last_heard(node);
    if (node != self_.node && last && now.boot - *last < config_.consensus_timeout) {
      nodes.push_back(node);
    }
  }
  return nodes;
}

void Member::check_invariants() const {
  const auto check_ring = [](const Ring& ring) {
    CHECK(ring.acknowledged[ring.self_index] <= ring.store.received());
    CHECK(ring.store.discarded() <= ring.store.received());
    CHECK(ring.store.received() <= ring.store.highest());
    CHECK(ring.acknowledged.size() == ring.members.size());
    CHECK((ring.obligation & ~all_of(ring.size())) == 0);
  };
  check_ring(*ring_);
  CHECK(regular_.id == ring_->id && regular_.members == ring_->members);
  CHECK(evidence_.ring == ring_->id);
  CHECK(ring_sequence_ >= ring_->id.sequence);
  if (const auto* state = std::get_if<Operational>(&state_)) {
    CHECK(ring_->obligation == 0);
    CHECK(ring_->delivered <= ring_->store.received());
    state->ordering.check_invariants();
  }
  if (const auto* state = std::get_if<Recovery>(&state_)) {
    check_ring(state->ring);
    CHECK(state->low >= ring_->store.discarded());
    CHECK(!state->recovered || ring_->obligation == state->deliver);
  }
}

void Member::use_heartbeats(Instant now, bool use) {
  config_.heartbeats = use;
  if (config_.uses_heartbeats() && state() != NodeState::left) health_.start_heartbeats(now);
}

StallBudget::Sample Member::sample_ring(Instant now) const {
  const auto* state = std::get_if<Operational>(&state_);
  const std::vector<Processor> alive = candidates_.alive();
  StallBudget::Sample sample;
  sample.forming = state == nullptr;
  sample.ring = ring_->id;
  sample.delivered = ring_->delivered;
  sample.highest = ring_->store.highest();
  sample.has_queued = !send_queue_.empty();
  sample.packets_sent = statistics_.packets_sent;
  if (state != nullptr && state->ordering.pass().retransmit_at) {
    sample.token_unanswered = now.boot - state->ordering.pass().passed_at.boot;
  }
  sample.members = alive.size();
  sample.round_trip = health_.links().longest_round_trip(config_.mask_of(alive));
  return sample;
}

}  // namespace evs
