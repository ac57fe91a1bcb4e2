// Decides which accusations the ring believes.
#include <algorithm>

#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

bool Member::has_majority() const {
  return config_.is_majority(mask_of(ring_->members));
}

// The other nodes that the Join declares failed, and that have not failed here.
std::vector<Processor> Member::accused_by(const JoinMessage& join) const {
  std::vector<Processor> accused;
  for (const auto& [processor, failed] : join.candidates) {
    const bool third = processor.node != join.sender.node && processor.node != self_.node;
    if (failed && third && !candidates_.has_failed(processor)) accused.push_back(processor);
  }
  return accused;
}

// A node that wakes from a pause reads old Joins, and may conclude that a healthy node has failed.
bool Member::outsider_accuses_member(const JoinMessage& join) const {
  if (ring_->contains(join.sender) || !has_majority() || MUTANT("outsider_believed")) return false;
  return std::ranges::any_of(accused_by(join),
                             [&](const Processor& accused) { return ring_->contains(accused); });
}

}  // namespace evs
