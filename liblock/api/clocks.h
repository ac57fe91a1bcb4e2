// When a time-out is over.
#pragma once

#include <optional>

#include "base/os/holder_clocks.h"
#include "base/time.h"

namespace liblock {

inline base::Instant read_clocks() {
  return base::read_holder_clocks();
}

// When so much time will be over, on the boot clock; none for no time-out.
inline std::optional<base::Duration> after(std::optional<base::Duration> timeout) {
  if (!timeout) return std::nullopt;
  return read_clocks().boot + *timeout;
}

}  // namespace liblock
