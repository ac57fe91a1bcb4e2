// The time-outs of a ring member.
#pragma once

#include <optional>

#include "base/time.h"

namespace evs {

// A point of time on the boot clock.
using Deadline = std::optional<base::Duration>;

inline bool is_due(const Deadline& deadline, base::Instant now) {
  return deadline && *deadline <= now.boot;
}

// The earlier of two deadlines, either of which may be absent.
inline void earliest(Deadline& least, const Deadline& other) {
  if (other && (!least || *other < *least)) least = other;
}

}  // namespace evs
