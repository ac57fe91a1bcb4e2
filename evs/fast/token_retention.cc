// A member that alone sends small packets, one after the other, keeps the token for a moment. Its
// next message then waits for no rotation, and the others handle no token for it [rule 18]. So do
// the members of a small ring that send in turns, as they do when they hand a lock around.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

namespace {

// So many small packets in a row show that a member sends alone.
constexpr std::uint32_t kSoloPackets = 8;

// The token has to turn before more are unacknowledged: only the token brings requests for repair.
constexpr Sequence kSoloOutstandingMax = 16;

// In a ring up to this size the token is back at the sender before anybody can answer its message.
// In a larger one it may meet the next sender on its way.
constexpr std::size_t kTurnsMembersMax = 3;

void count_while(bool goes_on, std::uint32_t& packets) {
  packets = goes_on ? std::min(packets + 1, kSoloPackets) : 0;
}

}  // namespace

bool Member::is_small(std::size_t bytes) const {
  return bytes <= config_.datagram_bytes_max / 4;
}

// A solo pays only if packets follow each other closely. The others allow for uneven delays.
void Member::count_solo(Operational& state, const Counted& packet) const {
  const bool own = packet.sender == ring_->self_index;
  const Duration gap = now_.boot - std::exchange(state.last_packet_at, now_.boot);
  const bool close = gap < (own ? solo_time() / 2 : solo_time());
  const bool small = is_small(packet.bytes);
  if (std::exchange(state.last_sender, packet.sender) != packet.sender || !close)
    state.in_a_row = 0;
  count_while(small, state.in_a_row);
  state.last_had_turn = sends_in_turns(state);
  count_while(small && close && packet.safe && packet.sequence <= ring_->stable() + 1,
              state.in_turns);
  count_while(own || send_queue_.empty(), state.unhindered);
}

// With `floor_moves` no member is of the first version, which would not ask for the token.
bool Member::sends_in_turns(const Operational& state) const {
  return state.in_turns == kSoloPackets && ring_->size() <= kTurnsMembersMax && config_.floor_moves;
}

// The sender of a new packet may keep the token, even if this member has asked for it already.
void Member::follow_solo(Instant now, Operational& state, const Counted& packet) {
  count_solo(state, packet);
  const bool is_news =
      packet.sequence > state.pass.passed_sequence && packet.sequence == ring_->store.highest();
  if (!is_news || state.held || state.speaking) return;
  if (!MUTANT("turn_asked_of_old_holder")) state.origin = static_cast<std::uint8_t>(packet.sender);
  if (state.last_had_turn && !send_queue_.empty() && !MUTANT("turn_asked_once"))
    wake_holder(now, state);
}

// Shorter than the others wait for a token before they ask for it.
Duration Member::solo_time() const {
  return config_.token_retransmit / 2;
}

// Whether what waits leaves without the token, which is here. Nobody else wants it, nothing is
// missing, and no message of this member waits for acknowledgements: those behind it would share a
// packet after a rotation.
bool Member::may_go_solo(Instant now, const Operational& state) const {
  const bool in_turns = sends_in_turns(state) && state.unhindered == kSoloPackets;
  const bool alone = state.in_a_row == kSoloPackets && state.last_sender == ring_->self_index;
  if (!alone && !in_turns) return false;
  const TokenMessage& token = *state.held;
  const bool wanted = state.woken || state.wanted != 0 || state.requests_seen;
  const bool quiet = !send_queue_.empty() && is_small(send_queue_.bytes()) &&
                     ring_->delivered == token.sequence &&
                     token.sequence - ring_->stable() < kSoloOutstandingMax;
  // Else the token goes with this packet, and is back when the next one comes.
  const Duration gap = now.boot - state.last_packet_at;
  const bool next_in_time = gap < solo_time() / 2 && now.boot + gap < *state.hold_until;
  return ring_->size() > 1 && !wanted && quiet && !token.floor && next_in_time &&
         state.answers.usual < solo_time() && allowance(*ring_, state.pass, token).may_number();
}

// The packet also shows the predecessor that the token has come.
void Member::go_solo(Instant now, Operational& state) {
  TokenMessage& token = *state.held;
  Allowance left = allowance(*ring_, state.pass, token);
  token.rotation_packets -= std::min(token.rotation_packets, state.pass.packets_sent);
  state.pass.packets_sent = number_and_send(now, token, left, state);
  statistics_.packets_solo += state.pass.packets_sent;
  if (state.in_a_row < kSoloPackets) statistics_.packets_in_turns += state.pass.packets_sent;
  state.pass.lost_at.reset();
  state.idle = false;
  const Duration end = now.boot + solo_time();
  state.hold_until = MUTANT("solo_without_end") ? end : std::min(*state.hold_until, end);
  ring_->discard();
}

// Whether the token may stay with another member until it is asked for. That is worth one Wake.
bool Member::interrupts_solo(Operational& state) const {
  if (state.last_sender == ring_->self_index) return false;
  if (state.in_a_row < kSoloPackets && !state.last_had_turn) return false;
  state.in_a_row = 0;
  return !MUTANT("solo_not_interrupted");
}

}  // namespace evs
