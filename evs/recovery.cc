// The state Recovery: the members that come from the same old ring give each other what they hold
// of it, on the new ring, at every attempt anew [rules 9-13].
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

void Member::enter_recovery(Instant now, CommitMessage commit) {
  ++statistics_.recoveries;
  if (ring_->obligation != 0) ++statistics_.recoveries_with_obligation;

  Recovery state{.ring = Ring(commit.ring, commit.members, self_, config_),
                 .pass = {},
                 .progress = {commit.members.size(), {0, now.boot}},
                 .commit_passed = {},
                 .commit_retransmit_at = {},
                 .transitional = {},
                 .exchanged = {}};

  // Rule 9.
  MemberMask transitional = 0;
  state.low = ring_->store.received();
  for (std::size_t i = 0; i < commit.members.size(); ++i) {
    const CommitEntry& entry = commit.entries[i];
    if (entry.old_ring.sequence == kFirstRingSequence) acquaintances_.alone(commit.members[i]);
    if (entry.old_ring != ring_->id) continue;
    const auto old =
        std::lower_bound(ring_->members.begin(), ring_->members.end(), commit.members[i]);
    if (old == ring_->members.end() || *old != commit.members[i]) continue;
    state.transitional.push_back(i);
    transitional |= bit(static_cast<std::size_t>(old - ring_->members.begin()));
    state.low = std::min(state.low, entry.received);
    state.stable = std::max(state.stable, entry.stable);
    state.deliver |= entry.obligation & all_of(ring_->size());
  }
  if ((state.deliver & ~transitional) != 0) ++statistics_.obligations_outside_transitional;
  state.deliver |= transitional;
  // Nobody is known to have discarded what somebody lacks, whatever a Commit token says.
  state.low = std::max(state.low, ring_->store.discarded());
  state.next_exchange = state.low + 1;
  IF_MUTABLE(bugs_.enter_recovery(state, commit, transitional));

  const std::size_t members = commit.members.size();
  state.pass.accepted_hop = state.ring.self_index == 0 ? members - 1 : 0;
  state.pass.lost_at = now.boot + config_.token_timeout;
  ++commit.hop;
  ++forwarded_;
  state.commit_passed = encode(commit);
  if (members > 1) state.commit_retransmit_at = now.boot + config_.token_retransmit;
  outbox_.send_to(commit.members[commit.hop % members], state.commit_passed);
  reporter_.members(TraceEvent::enter_recovery, commit.ring, commit.members);
  state_ = std::move(state);
}

void Member::on_join(Instant now, const JoinMessage& join, Recovery& state) {
  if (!state.ring.contains(join.sender) || join.ring_sequence < state.ring.id.sequence) return;
  ++statistics_.recoveries_failed;
  start_round(state.ring.members);
  enter_gather(now, Reason::join_in_recovery, join.sender, &join);
}

// The Commit token is back from its second pass: the representative makes the ring's first token of
// it.
void Member::on_commit(Instant now, base::NodeId from, const CommitMessage& commit,
                       Recovery& state) {
  const std::size_t members = state.ring.size();
  if (commit.ring != state.ring.id || state.ring.self_index != 0 || state.pass.passed_hop != 0)
    return;
  if (commit.hop != 2 * members || from != state.ring.members[state.ring.predecessor()].node)
    return;
  state.commit_retransmit_at.reset();
  TokenMessage token;
  token.ring = state.ring.id;
  token.sequence = config_.first_sequence;
  token.acknowledged.resize(members, config_.first_sequence);
  visit(now, state, std::move(token));
}

void Member::on_token(Instant now, base::NodeId from, TokenMessage token, Recovery& state) {
  // Where somebody has not installed the ring, the floor is on the token.
  if (token.floor || !tokens_.acceptable(state.ring, state.pass, from, token)) {
    tokens_.refuse(state.ring, state.pass, from, token);
    return;
  }
  state.commit_retransmit_at.reset();
  tokens_.accept(now, state.ring, state.pass, token);
  const Sequence sequence = token.sequence;
  visit(now, state, std::move(token));
  if (auto* still = std::get_if<Recovery>(&state_); still && !MUTANT("recovery_without_end")) {
    watch_progress(now, still->ring, still->progress, sequence);
    if (!std::holds_alternative<Recovery>(state_)) ++statistics_.recoveries_failed;
  }
}

void Member::visit(Instant now, Recovery& state, TokenMessage token) {
  const MemberMask everyone = all_of(state.ring.size());
  // Rule 6: install on sight, before anything is sent or acknowledged. The bits of the others mean
  // nothing without my own.
  bool installs = (token.recovered & everyone) == everyone && state.recovered;
  IF_MUTABLE(installs = bugs_.installs(installs, state, token));
  if (installs) return install(now, std::move(token));

  Allowance left = tokens_.allowance(state.ring, state.pass, token);
  const std::uint32_t allowed = left.packets;
  tokens_.answer_requests(state.ring, token, left);
  exchange(state, token, left);
  MUTATE("numbers_before_install", bugs_.number_early(state, token, left));
  const std::uint32_t sent = allowed - left.packets;
  token.rotation_packets -= std::min(token.rotation_packets, state.pass.packets_sent);
  token.rotation_packets += sent;
  state.pass.packets_sent = sent;

  state.ring.acknowledged[state.ring.self_index] = state.ring.store.received();
  static_cast<void>(tokens_.request_missing(state.ring, token, token.sequence));

  // Rule 12.
  const MemberMask self = bit(state.ring.self_index);
  if (exchange_done(state)) token.done |= self;
  const bool all_done = token.done == everyone || MUTANT("recovered_without_done");
  const bool all_here =
      state.ring.store.received() >= token.sequence || MUTANT("recovered_too_early");
  const bool carried = MUTANT("recovered_carried_over") && state.recovered;
  if ((exchange_done(state) && all_done && all_here) || carried) {
    if (!state.recovered) set_recovered(state, token);
    token.recovered |= self;
  }
  tokens_.pass_on(now, state.ring, state.pass, std::move(token));
  ++forwarded_;
  state.ring.discard();
}

// Rule 12: whoever sees this bit relies on me, until I install, to deliver what the members of D
// sent.
void Member::set_recovered(Recovery& state, const TokenMessage& token) {
  state.recovered = true;
  state.install_sequence = token.sequence;
  ring_->obligation = state.deliver;
  reporter_.trace(TraceEvent::recovered, state.ring.id, token.sequence);
}

// Rule 10: rebroadcast every held packet above low. One that came in this attempt already is on its
// way to everybody and need not be sent twice.
void Member::exchange(Recovery& state, TokenMessage& token, Allowance& left) {
  while (left.may_number() && !exchange_done(state)) {
    const Sequence sequence = state.next_exchange++;
    const Packet& packet = *ring_->store.find(sequence);
    left.numbered();
    Buffer payload = encode_exchange(PacketMessage{ring_->id, sequence, packet.sender, packet.safe,
                                                   packet.exchange, packet.payload});
    outbox_.send_to_ring(
        state.ring,
        tokens_.number_packet(state.ring, token,
                              PacketMessage{{},
                                            0,
                                            static_cast<std::uint8_t>(state.ring.self_index),
                                            false,
                                            true,
                                            std::move(payload)}));
  }
  // What everybody has of the exchange is not needed again.
  state.ring.delivered = state.recovered
                             ? std::min(state.ring.store.received(), state.install_sequence)
                             : state.ring.store.received();
}

// Moves on to the next packet that I hold and that nobody has rebroadcast in this attempt.
bool Member::exchange_done(Recovery& state) {
  const auto rebroadcast = [&](Sequence sequence) {
    const std::size_t place = sequence - state.low - 1;
    return place < state.exchanged.size() && state.exchanged[place];
  };
  while (state.next_exchange <= ring_->store.highest() &&
         (ring_->store.find(state.next_exchange) == nullptr || rebroadcast(state.next_exchange))) {
    ++state.next_exchange;
  }
  return state.next_exchange > ring_->store.highest();
}

void Member::on_packet(Instant, PacketMessage packet, Recovery& state) {
  MUTATE("old_data_during_recovery", bugs_.store_old_packet(packet));
  // Rule 11: what of the old ring did not come through this attempt's exchange is dropped.
  if (packet.ring != state.ring.id || packet.sender >= state.ring.size()) return;
  const Packet stored{packet.sender, packet.safe, packet.exchange, packet.payload};
  if (state.ring.store.insert(packet.sequence, stored) != PacketStore::Insert::stored) {
    ++statistics_.packets_duplicate;
    return;
  }
  MUTATE("acknowledges_before_install", bugs_.acknowledge_early(state, packet));
  if (!packet.exchange) return;
  std::optional<PacketMessage> old = decode_exchange(packet.payload);
  if (!old || (old->ring == ring_->id && old->sender >= ring_->size())) {
    ++statistics_.datagrams_malformed;
    return;
  }
  if (old->ring != ring_->id || old->sequence <= state.low) return;
  // It enters the old ring's store at once, and stays there if the attempt fails [rule 10].
  const Sequence sequence = old->sequence;
  // This member may have acknowledged a full store, and the floor numbered on from there.
  if (!MUTANT("exchange_beyond_store_dropped")) ring_->store.widen(3 * config_.outstanding_max);
  if (ring_->store.insert(sequence,
                          Packet{old->sender, old->safe, old->exchange, std::move(old->payload)}) ==
      PacketStore::Insert::beyond) {
    return;
  }
  const std::size_t place = sequence - state.low - 1;
  if (place >= state.exchanged.size()) state.exchanged.resize(place + 1, false);
  state.exchanged[place] = true;
}

}  // namespace evs
