// Tracks the sequencer role ("floor" in identifiers), whose holder numbers packets, and decides
// what to send. The role usually travels with the token. On a quiet ring with long delays it stays
// where it was last used, and passes directly to a member that requests it [rule 17].
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "evs/deadline.h"
#include "evs/ring.h"
#include "evs/statistics.h"

namespace evs {

class Sequencer {
 public:
  // What this member has to send, and how long acknowledgements take.
  struct Demand {
    bool has_queued = false;
    bool awaits_acknowledgements = false;
    Duration round_trip{};
  };

  // The member sends the floor to `floor.member`. Before that, it may have to ask all for it again.
  struct HandOver {
    Floor floor;
    bool wants_it_back = false;
  };

  Sequencer(const Config& config, const Ring& ring, Statistics& statistics)
      : config_(config), ring_(ring), statistics_(statistics) {}

  // These are the beginning and the end of a visit. Both update the token.
  void on_token(TokenMessage& token, std::uint64_t hop);
  std::optional<HandOver> on_passing(TokenMessage& token, const Demand& demand);

  void on_floor(Duration now, const Floor& floor, const Demand& demand);
  void on_wanted(std::size_t member) { wanted_ |= bit(member); }
  void on_packet(std::size_t sender) { wanted_ &= ~bit(sender); }
  void on_numbered() {
    asks_unanswered_ = 0;
    is_owed_turn_ = false;
  }
  void on_asked(bool for_floor);

  // While the floor is here without the token, this stands in for the token. Otherwise it is null.
  TokenMessage* numbers() { return speaking_ ? &*speaking_ : nullptr; }
  bool is_here() const { return speaking_.has_value(); }
  std::optional<HandOver> hand_on(const Demand& demand);

  // The packets under way, without one for each member of a large ring.
  std::uint32_t crowd(Sequence sequence) const;

  bool is_apart() const { return apart_; }
  bool may_be_apart(Duration round_trip) const;
  bool is_wanted() const { return wanted_ != 0; }
  bool has_asked() const { return asked_for_; }

  // A floor that has come early stays for a moment, because its message may be about to be queued.
  Deadline linger_until() const { return linger_until_; }
  void stop_lingering() { linger_until_.reset(); }

 private:
  std::optional<std::size_t> next_speaker() const;
  bool leaves_floor(const TokenMessage& token, const Demand& demand) const;
  void write_wish(TokenMessage& token, const Demand& demand) const;
  void read_wishes(const TokenMessage& token);
  void learn_floor(const Floor& floor);

  const Config& config_;
  const Ring& ring_;
  Statistics& statistics_;
  Floor floor_;
  std::optional<TokenMessage> speaking_;
  bool apart_ = false;      // The last token left without the floor.
  bool asked_for_ = false;  // This member has asked for the floor, and has not had it since.
  // This member has handed the floor on with messages queued, and has numbered no packet since.
  bool is_owed_turn_ = false;
  Deadline linger_until_;
  MemberMask wanted_ = 0;              // These members have asked for it.
  std::uint32_t asks_unanswered_ = 0;  // The requests since this member's last packet.
};

}  // namespace evs
