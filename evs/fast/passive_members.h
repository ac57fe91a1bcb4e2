// While one member sends a burst of safe messages, passive members acknowledge them but do not need
// each other's acknowledgements. The token brings those, and the messages are then delivered in a
// batch. This class knows who is passive. It sends nothing.
#pragma once

#include <cstddef>
#include <utility>

#include "evs/ring.h"

namespace evs {

class PassiveMembers {
 public:
  // Call this for each acknowledgement that this member sends. Returns the members that can do
  // without it. A change between active and passive has to reach all.
  MemberMask on_sending(bool passive, Sequence received) {
    if (passive) last_passive_ = received;
    return std::exchange(is_passive_, passive) && passive ? others_ : 0;
  }

  // Returns true if the member has just become active, and so needs what it was not sent.
  bool on_acknowledgement(std::size_t member, bool passive) {
    const bool was_passive = (others_ & bit(member)) != 0;
    others_ = passive ? others_ | bit(member) : others_ & ~bit(member);
    return was_passive && !passive;
  }

  MemberMask others() const { return others_; }

  // Whether this member's last acknowledgement was passive.
  bool is_passive() const { return is_passive_; }

  // The highest number that this member has acknowledged while it was passive.
  Sequence last_passive() const { return last_passive_; }

 private:
  MemberMask others_ = 0;
  bool is_passive_ = false;
  Sequence last_passive_ = 0;
};

}  // namespace evs
