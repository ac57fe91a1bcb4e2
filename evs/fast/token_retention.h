// A member that sends small packets alone keeps the token for a moment, so that its next message
// waits for no rotation [rule 18]. So do the members of a small ring that send in turns. This class
// watches the packets, and says when to keep the token and when to ask for it.
#pragma once

#include <cstddef>
#include <cstdint>

#include "evs/ring.h"

namespace evs {

class TokenRetention {
 public:
  struct Seen {
    std::size_t sender = 0;
    Sequence sequence = 0;
    std::size_t bytes = 0;
    bool safe = false;
  };

  TokenRetention(const Config& config, const Ring& ring) : config_(config), ring_(ring) {}

  // Counts every new packet, also this member's own.
  void on_packet(Duration now, const Seen& packet, bool has_queued);

  // Whether the queued bytes should be sent without the token, which must be forwarded by `limit`.
  bool pays(Duration now, Sequence numbered, std::size_t queued_bytes, Duration limit) const;

  // This is shorter than the others wait for the token before they ask for it.
  Duration time() const { return config_.token_retransmit / 2; }

  bool has_single_sender() const;

  // Whether a packet that arrives now probably comes from a single sender that keeps the token.
  bool continues_burst(Duration now, std::size_t sender) const {
    return has_single_sender() && sender == last_sender_ && now - last_packet_at_ < time() / 2;
  }

  bool last_sender_had_turn() const { return last_had_turn_; }

  // Returns whether another member may be keeping the token, which is worth one request for it.
  bool interrupt();

 private:
  bool is_small(std::size_t bytes) const { return bytes <= config_.datagram_bytes_max / 4; }
  bool sends_in_turns() const;

  const Config& config_;
  const Ring& ring_;
  std::size_t last_sender_ = 0;
  std::uint32_t in_a_row_ = 0;  // Small packets of that sender.
  std::uint32_t in_turns_ = 0;  // Safe packets of any sender that came when all others were stable.
  std::uint32_t unhindered_ = 0;  // Packets since a message of this member had to wait for one.
  bool last_had_turn_ = false;
  Duration last_packet_at_{};
};

}  // namespace evs
