// Reads the wall clock. Leases never depend on it.
#pragma once

#include <chrono>

#include "base/token_clock.h"

namespace base {

inline WallTime read_wall_clock() {
  return std::chrono::floor<WallTime>(std::chrono::system_clock::now().time_since_epoch());
}

}  // namespace base
