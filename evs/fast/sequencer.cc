// The floor is the right to number packets. On a ring that is far apart and quiet it stays with the
// member that used it last, and goes straight to a member that asks for it, while the token turns
// without it [rule 17].
#include <algorithm>
#include <bit>
#include <chrono>
#include <utility>

#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

namespace {

// Members are far apart if all acknowledgements together take longer than this. Nearer ones get the
// token as fast as they would get the floor.
constexpr Duration kFar = std::chrono::milliseconds(1);

// A member that has asked so often without an answer may have no link to the one with the floor.
constexpr std::uint32_t kAsksInVain = 2;

}  // namespace

// The highest number that anybody can have given out, as far as this member knows.
Sequence Member::highest_possible(const Operational& state) const {
  if (state.held) return state.held->sequence;
  return state.speaking ? state.speaking->sequence : ring_->store.limit();
}

// So many packets are under way, if one for each member of a large ring does not count.
std::uint32_t Member::crowd(Sequence sequence) const {
  const std::uint64_t outstanding = sequence - std::min(sequence, ring_->stable());
  const std::uint64_t usual =
      ring_->size() - std::min<std::uint64_t>(ring_->size(), config_.acknowledge_packets_max);
  return static_cast<std::uint32_t>(outstanding - std::min(outstanding, usual));
}

// Whoever has the floor may have it without the token.
bool Member::may_be_apart(const Operational& state) const {
  return state.apart || (config_.floor_moves && state.answers.usual > kFar);
}

// The next one in the order of the ring, so that everybody's turn comes.
std::optional<std::size_t> Member::next_speaker(const Operational& state) const {
  const std::uint64_t twice = std::uint64_t{state.wanted} << ring_->size() | state.wanted;
  const std::uint64_t behind = twice >> (ring_->self_index + 1);
  if (behind == 0) return std::nullopt;
  return (ring_->self_index + 1 + static_cast<std::size_t>(std::countr_zero(behind))) %
         ring_->size();
}

// Whether the token goes on without the floor: if it was used here last, or somebody wants it who
// would wait longer for the token. All others have installed the ring then: they have
// acknowledged a message of an application [rule 6].
bool Member::leaves_floor(const Operational& state, const TokenMessage& token) const {
  const bool quiet =
      send_queue_.empty() && crowd(token.sequence) <= config_.acknowledge_packets_max;
  const std::optional<std::size_t> next = state.linger_until ? std::nullopt : next_speaker(state);
  return config_.floor_moves && state.answers.usual > kFar && quiet &&
         (next ? *next != ring_->successor() : token.origin == ring_->self_index);
}

// The end of a visit: the token takes the floor along, or leaves it here, or goes on as it came.
void Member::part_from_floor(Operational& state, TokenMessage& token) {
  if (!token.floor && leaves_floor(state, token)) {
    ++statistics_.floors_left;
    state.speaking.emplace();
    state.speaking->sequence = token.sequence;
    state.speaking->origin = token.origin;
    hand_floor_on(state);
    token.floor = state.floor;
  } else if (token.floor) {
    token.floor = state.floor;
  } else {
    state.wanted = 0;  // The token comes to all of them.
    state.linger_until.reset();
  }
  state.apart = token.floor.has_value();
  write_wish(state, token);
}

// The way of the token is the only one that is known to work. So the token carries the wish of a
// member whose FloorWanted may not arrive: its bit in `done` is clear.
void Member::write_wish(const Operational& state, TokenMessage& token) const {
  const bool unheard = token.floor && !state.speaking && !send_queue_.empty() &&
                       state.asks_unanswered >= kAsksInVain && !MUTANT("wish_not_on_token");
  const MemberMask self = bit(ring_->self_index);
  token.done = unheard ? token.done & ~self : token.done | self;
}

void Member::read_wishes(Operational& state, const TokenMessage& token) const {
  const MemberMask served = bit(ring_->self_index) | bit(state.floor.member);
  state.wanted |= all_of(ring_->size()) & ~token.done & ~served;
}

// The beginning of a visit: token and floor are together again if both are here.
void Member::rejoin_floor(Operational& state, TokenMessage& token) {
  if (token.floor) {
    learn_floor(state, *token.floor);
    if (state.speaking) {
      token.sequence =
          MUTANT("floor_numbers_forgotten") ? token.sequence : state.speaking->sequence;
      token.origin = static_cast<std::uint8_t>(ring_->self_index);
      token.floor.reset();
      state.speaking.reset();
    } else {
      // Who has the floor numbers on, and the token learns of it from those that have heard it.
      token.sequence =
          std::max({token.sequence, ring_->store.highest(),
                    *std::max_element(ring_->acknowledged.begin(), ring_->acknowledged.end())});
      token.origin = state.floor.member;
    }
  }
  if (!token.floor) {
    state.asked_for = false;
    state.floor = {state.pass.accepted_hop, 0, static_cast<std::uint8_t>(ring_->self_index),
                   token.sequence};
  }
  read_wishes(state, token);
}

// Each handing on is taken once, whether it is heard of from the token or from who did it.
void Member::learn_floor(Operational& state, const Floor& floor) {
  if (!floor.later_than(state.floor) && !MUTANT("floor_taken_again")) return;
  const bool mine = floor.member == ring_->self_index;
  if (floor.member >= ring_->size() || (mine && floor.sequence < ring_->store.highest())) {
    ++statistics_.datagrams_malformed;
    return;
  }
  state.floor = floor;
  if (!mine) return;
  state.speaking.emplace();
  state.speaking->sequence = floor.sequence;
  state.speaking->origin = floor.member;
  state.asked_for = false;
}

// Who still waits for answers is likely to go on when they come, and wants the floor back by then.
void Member::hand_floor_on(Operational& state) {
  const std::optional<std::size_t> next = next_speaker(state);
  if (!next || state.linger_until) return;
  ++statistics_.floors_handed_on;
  state.asked_for = state.asking > ring_->stable() || !send_queue_.empty();
  if (state.asked_for) send_to_ring(*ring_, encode(FloorWantedMessage{ring_->id}));
  state.wanted &= ~bit(*next);
  state.floor = {state.floor.hop, state.floor.step + 1, static_cast<std::uint8_t>(*next),
                 state.speaking->sequence};
  if (!MUTANT("floor_kept_by_both")) state.speaking.reset();
  send_to(ring_->members[*next], encode(FloorMessage{ring_->id, state.floor}));
}

// Numbers what waits, while the token is elsewhere. Little waits until what is under way has come,
// so that it shares a packet.
void Member::speak(Instant now, Operational& state) {
  if (!state.speaking) return;
  TokenMessage& numbers = *state.speaking;
  numbers.rotation_packets = crowd(numbers.sequence);
  if (!send_queue_.empty() && (numbers.rotation_packets < config_.acknowledge_packets_max ||
                               send_queue_.bytes() >= config_.datagram_bytes_max)) {
    state.linger_until.reset();
    ring_->discard();
    Allowance left = allowance(*ring_, TokenPass{}, numbers);
    number_and_send(now, numbers, left, state);
  }
  hand_floor_on(state);
  await_token(now, state);
}

void Member::on_floor(Instant now, const FloorMessage& message, Operational& state) {
  // With the token comes a floor that is later than any.
  if (message.ring != ring_->id || state.held) return;
  const bool early = state.asked_for && send_queue_.empty();
  learn_floor(state, message.floor);
  if (state.speaking && early) state.linger_until = now.boot + state.answers.usual / 4;
  speak(now, state);
}

void Member::on_floor_wanted(Instant now, base::NodeId from, const FloorWantedMessage& message,
                             Operational& state) {
  const std::optional<std::size_t> index = ring_->index_of(from);
  if (message.ring != ring_->id || !index) return;
  state.wanted |= bit(*index);
  if (state.held) {
    release(now, state);
  } else {
    speak(now, state);
  }
}

}  // namespace evs
