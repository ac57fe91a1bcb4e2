// Records which grants a group's state has had (group-grants.md). All members that share a
// state compute the same lineage.
#pragma once

#include <cstdint>

#include "base/hash.h"
#include "liblock/group/stream.h"

namespace liblock::group {

struct Lineage {
  StatePosition position;
  bool is_live = false;  // The grant has not ended, so the position still advances.

  // This identifies the last point at which writes may have been lost. Only equality matters.
  std::uint64_t gap = 0;

  // The state has been in a view without grants since its last grant. It then last had a quorum at
  // this epoch and view. The epoch is otherwise 0. Only a library of version 0.11.0 keeps a state
  // in such a view, so these values come from its bids.
  std::uint64_t legacy_epoch = 0;
  ViewId legacy_view;

  // A state under a live grant has all writes so far.
  StatePosition effective() const { return is_live ? position.whole() : position; }
  bool was_granted() const { return position.generation != 0; }

  static void fields(auto& io, auto& v) {
    io("position", v.position);
    io("is_live", v.is_live);
    io("gap", v.gap);
    io("legacy_epoch", v.legacy_epoch);
    io("legacy_view", v.legacy_view);
  }
};

// Identifies a gap that the members declare by themselves. A grant uses its generation.
inline std::uint64_t gap_at(const ViewId& view) {
  const base::RingId& ring = view.configuration;
  return base::mix(base::mix(base::mix(ring.nonce, ring.sequence), view.number), view.retry);
}

}  // namespace liblock::group
