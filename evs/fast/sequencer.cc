#include "evs/fast/sequencer.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <utility>

#include "base/mutant.h"

namespace evs {

namespace {

// Members are far apart if all acknowledgements together take longer than this. Nearer ones get the
// token as fast as they would get the floor.
constexpr Duration kFar = std::chrono::milliseconds(1);

// A member that has asked so often without an answer may have no link to the one with the floor.
constexpr std::uint32_t kAsksInVain = 2;

}  // namespace

// So many packets are under way, if one for each member of a large ring does not count.
std::uint32_t Sequencer::crowd(Sequence sequence) const {
  const std::uint64_t outstanding = sequence - std::min(sequence, ring_.stable());
  const std::uint64_t usual =
      ring_.size() - std::min<std::uint64_t>(ring_.size(), config_.acknowledge_packets_max);
  return static_cast<std::uint32_t>(outstanding - std::min(outstanding, usual));
}

// Whoever has the floor may have it without the token.
bool Sequencer::may_be_apart(Duration round_trip) const {
  return apart_ || (config_.floor_moves && round_trip > kFar);
}

// The next one in the order of the ring, so that everybody's turn comes.
std::optional<std::size_t> Sequencer::next_speaker() const {
  const std::uint64_t twice = std::uint64_t{wanted_} << ring_.size() | wanted_;
  const std::uint64_t behind = twice >> (ring_.self_index + 1);
  if (behind == 0) return std::nullopt;
  return (ring_.self_index + 1 + static_cast<std::size_t>(std::countr_zero(behind))) % ring_.size();
}

// Whether the token goes on without the floor: if it was used here last, or somebody wants it who
// would wait longer for the token. All others have installed the ring then: they have
// acknowledged a message of an application [rule 6].
bool Sequencer::leaves_floor(const TokenMessage& token, const Demand& demand) const {
  const bool quiet = !demand.has_queued && crowd(token.sequence) <= config_.acknowledge_packets_max;
  const std::optional<std::size_t> next = linger_until_ ? std::nullopt : next_speaker();
  return config_.floor_moves && demand.round_trip > kFar && quiet &&
         (next ? *next != ring_.successor() : token.origin == ring_.self_index);
}

// The end of a visit: the token takes the floor along, or leaves it here, or goes on as it came.
std::optional<Sequencer::HandOver> Sequencer::on_passing(TokenMessage& token,
                                                         const Demand& demand) {
  std::optional<HandOver> hand_over;
  if (!token.floor && leaves_floor(token, demand)) {
    ++statistics_.floors_left;
    speaking_.emplace();
    speaking_->sequence = token.sequence;
    speaking_->origin = token.origin;
    hand_over = hand_on(demand);
    token.floor = floor_;
  } else if (token.floor) {
    token.floor = floor_;
  } else {
    wanted_ = 0;  // The token comes to all of them.
    linger_until_.reset();
  }
  apart_ = token.floor.has_value();
  write_wish(token, demand);
  return hand_over;
}

// The way of the token is the only one that is known to work. So the token carries the wish of a
// member whose FloorWanted may not arrive: its bit in `done` is clear.
void Sequencer::write_wish(TokenMessage& token, const Demand& demand) const {
  const bool unheard = token.floor && !speaking_ && demand.has_queued &&
                       asks_unanswered_ >= kAsksInVain && !MUTANT("wish_not_on_token");
  const MemberMask self = bit(ring_.self_index);
  token.done = unheard ? token.done & ~self : token.done | self;
}

void Sequencer::read_wishes(const TokenMessage& token) {
  const MemberMask served = bit(ring_.self_index) | bit(floor_.member);
  wanted_ |= all_of(ring_.size()) & ~token.done & ~served;
}

// The beginning of a visit: token and floor are together again if both are here.
void Sequencer::on_token(TokenMessage& token, std::uint64_t hop) {
  if (token.floor) {
    learn_floor(*token.floor);
    if (speaking_) {
      token.sequence = MUTANT("floor_numbers_forgotten") ? token.sequence : speaking_->sequence;
      token.origin = static_cast<std::uint8_t>(ring_.self_index);
      token.floor.reset();
      speaking_.reset();
    } else {
      // Who has the floor numbers on, and the token learns of it from those that have heard it.
      token.sequence =
          std::max({token.sequence, ring_.store.highest(),
                    *std::max_element(ring_.acknowledged.begin(), ring_.acknowledged.end())});
      token.origin = floor_.member;
    }
  }
  if (!token.floor) {
    asked_for_ = false;
    floor_ = {hop, 0, static_cast<std::uint8_t>(ring_.self_index), token.sequence};
  }
  read_wishes(token);
}

// Each handing on is taken once, whether it is heard of from the token or from who did it.
void Sequencer::learn_floor(const Floor& floor) {
  if (!floor.later_than(floor_) && !MUTANT("floor_taken_again")) return;
  const bool mine = floor.member == ring_.self_index;
  if (floor.member >= ring_.size() || (mine && floor.sequence < ring_.store.highest())) {
    ++statistics_.datagrams_malformed;
    return;
  }
  floor_ = floor;
  if (!mine) return;
  speaking_.emplace();
  speaking_->sequence = floor.sequence;
  speaking_->origin = floor.member;
  asked_for_ = false;
}

// Who still waits for answers is likely to go on when they come, and wants the floor back by then.
std::optional<Sequencer::HandOver> Sequencer::hand_on(const Demand& demand) {
  const std::optional<std::size_t> next = next_speaker();
  if (!next || linger_until_) return std::nullopt;
  // A bulk sender would fill the window before each turn of this member.
  if (std::exchange(is_owed_turn_, demand.has_queued) && demand.has_queued &&
      !MUTANT("bulk_sender_starves_floor"))
    return std::nullopt;
  ++statistics_.floors_handed_on;
  asked_for_ = demand.awaits_acknowledgements || demand.has_queued;
  wanted_ &= ~bit(*next);
  floor_ = {floor_.hop, floor_.step + 1, static_cast<std::uint8_t>(*next), speaking_->sequence};
  if (!MUTANT("floor_kept_by_both")) speaking_.reset();
  return HandOver{floor_, asked_for_};
}

void Sequencer::on_floor(Duration now, const Floor& floor, const Demand& demand) {
  const bool early = asked_for_ && !demand.has_queued;
  learn_floor(floor);
  if (speaking_ && early) linger_until_ = now + demand.round_trip / 4;
}

void Sequencer::on_asked(bool for_floor) {
  asked_for_ = for_floor;
  if (for_floor) ++asks_unanswered_;
}

}  // namespace evs
