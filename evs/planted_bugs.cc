#include "evs/planted_bugs.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

#ifdef RINGLOCK_MUTABLE

bool PlantedBugs::take_old_token(const TokenMessage& token) {
  const bool is_forming =
      member_.state() != NodeState::operational && member_.state() != NodeState::left;
  if (!is_forming || token.ring != member_.ring_->id ||
      token.acknowledged.size() != member_.ring_->size())
    return false;
  member_.ring_->merge_acknowledged(token.acknowledged);
  member_.deliveries_.deliver_regular(*member_.ring_, member_.ring_->stable());
  return true;
}

void PlantedBugs::enter_recovery(Recovery& state, const CommitMessage& commit,
                                 MemberMask transitional) {
  install_overdue_ = false;
  const bool all_recovered = std::ranges::all_of(
      state.transitional, [&](std::size_t i) { return commit.entries[i].obligation != 0; });
  if (MUTANT("obligation_not_united")) state.deliver = member_.ring_->obligation;
  if (MUTANT("obligation_dropped")) state.deliver = 0;
  if (MUTANT("obligation_reset_for_newcomer") && !all_recovered) state.deliver = 0;
  if (MUTANT("stable_not_exchanged")) state.stable = member_.ring_->stable();
  state.deliver |= transitional;
  if (MUTANT("obligation_only_shrinks") && member_.ring_->obligation != 0) {
    state.deliver &= member_.ring_->obligation;
  }
  if (MUTANT("no_exchange_if_all_recovered") && all_recovered) {
    state.next_exchange = member_.ring_->store.highest() + 1;
  }
  if (MUTANT("recovered_carried_over")) state.recovered = member_.ring_->obligation != 0;
  if (MUTANT("obligation_taken_early")) member_.ring_->obligation = state.deliver;
  if (MUTANT("gains_forgotten")) store_before_ = member_.ring_->store;
}

void PlantedBugs::forget_gains() {
  if (member_.state() == NodeState::recovery) member_.ring_->store = *store_before_;
}

bool PlantedBugs::installs(bool by_the_rule, const Recovery& state, const TokenMessage& token) {
  if (MUTANT("install_on_transitional_bits")) {
    return state.recovered && std::ranges::all_of(state.transitional, [&](std::size_t i) {
             return (token.recovered & bit(i)) != 0;
           });
  }
  // If all members were late, none would be.
  if (MUTANT("installs_one_visit_late") && by_the_rule && state.ring.self_index != 0)
    return std::exchange(install_overdue_, true);
  return by_the_rule;
}

void PlantedBugs::number_early(Recovery& state, TokenMessage& token, Allowance& left) {
  if (state.recovered && left.may_number() && !member_.send_queue_.empty()) {
    PackedPayload packed = member_.send_queue_.pack(member_.config_.datagram_bytes_max / 2);
    const auto self_index = static_cast<std::uint8_t>(state.ring.self_index);
    member_.outbox_.send_to_ring(
        state.ring,
        member_.tokens_.number_packet(
            state.ring, token,
            PacketMessage{{}, 0, self_index, packed.safe, false, std::move(packed.payload)}));
    for (std::uint32_t index = 0; index < packed.messages_ended; ++index) {
      member_.reporter_.trace(TraceEvent::message_numbered, state.ring.id, token.sequence, index);
    }
    left.numbered();
  }
}

void PlantedBugs::store_old_packet(const PacketMessage& packet) {
  if (packet.ring == member_.ring_->id && packet.sender < member_.ring_->size()) {
    member_.ring_->store.insert(
        packet.sequence, Packet{packet.sender, packet.safe, packet.exchange, packet.payload});
  }
}

void PlantedBugs::acknowledge_early(Recovery& state, const PacketMessage& packet) {
  if (packet.asks && state.ring.store.received() >= packet.sequence) {
    state.ring.acknowledged[state.ring.self_index] = packet.sequence;
    member_.outbox_.send_to_ring(state.ring,
                                 encode(AcknowledgementMessage{state.ring.id, packet.sequence}));
  }
}

#endif

}  // namespace evs
