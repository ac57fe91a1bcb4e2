// What a member remembers of the token between two visits.
#pragma once

#include <cstdint>

#include "evs/config.h"
#include "evs/deadline.h"
#include "evs/message.h"

namespace evs {

// The token's way through one member: what it last accepted and last passed on. A retransmission is
// the same bytes, and is never stamped again [rule 2, safety rule 1].
struct TokenPass {
  std::uint64_t accepted_hop = 0;
  std::uint64_t passed_hop = 0;
  Sequence passed_sequence = 0;  // The highest number on the token passed on.
  bool passed_floor = true;      // The token carried the sequencer role.
  Buffer passed;
  base::Instant passed_at;  // Read before it was first sent.
  Duration patience{};      // The retransmission delay, if above token_retransmit.
  Deadline retransmit_at;
  Deadline lost_at;
  std::uint32_t packets_sent = 0;  // At the last visit; for flow control.
  std::uint32_t times_again = 0;   // Retransmissions of the forwarded token.
};

// What a member may still send in this visit.
struct Allowance {
  std::uint32_t packets = 0;  // In all.
  std::uint32_t numbers = 0;  // Of those, with new numbers.

  bool may_number() const { return packets > 0 && numbers > 0; }
  void numbered() {
    --packets;
    --numbers;
  }
};

}  // namespace evs
