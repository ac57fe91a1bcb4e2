#include "evs/fast/token_retention.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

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

// A solo pays only if packets follow each other closely. The others allow for uneven delays.
void TokenRetention::on_packet(Duration now, const Seen& packet, bool has_queued) {
  const bool own = packet.sender == ring_.self_index;
  const Duration gap = now - std::exchange(last_packet_at_, now);
  const bool close = gap < (own ? time() / 2 : time());
  const bool small = is_small(packet.bytes);
  if (std::exchange(last_sender_, packet.sender) != packet.sender || !close) in_a_row_ = 0;
  count_while(small, in_a_row_);
  last_had_turn_ = sends_in_turns();
  count_while(small && close && packet.safe && packet.sequence <= ring_.stable() + 1, in_turns_);
  count_while(own || !has_queued, unhindered_);
}

// With `floor_moves` every member asks for the token when it needs it.
bool TokenRetention::sends_in_turns() const {
  return in_turns_ == kSoloPackets && ring_.size() <= kTurnsMembersMax && config_.floor_moves;
}

bool TokenRetention::interrupt() {
  if (last_sender_ == ring_.self_index) return false;
  if (in_a_row_ < kSoloPackets && !last_had_turn_) return false;
  in_a_row_ = 0;
  return !MUTANT("solo_not_interrupted");
}

bool TokenRetention::has_single_sender() const {
  return in_a_row_ == kSoloPackets;
}

// If a message still waits for acknowledgements, those behind it had better share a packet after a
// rotation. If the next message would come too late, the token had better go with this one.
bool TokenRetention::pays(Duration now, Sequence numbered, std::size_t queued_bytes,
                          Duration limit) const {
  const bool in_turns = sends_in_turns() && unhindered_ == kSoloPackets;
  const bool alone = has_single_sender() && last_sender_ == ring_.self_index;
  if (!alone && !in_turns) return false;
  const bool quiet = is_small(queued_bytes) && ring_.delivered == numbered &&
                     numbered - ring_.stable() < kSoloOutstandingMax;
  const Duration gap = now - last_packet_at_;
  return ring_.size() > 1 && quiet && gap < time() / 2 && now + gap < limit;
}

}  // namespace evs
