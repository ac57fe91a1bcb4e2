// Reads the clocks on which a program measures the deadlines of its locks.
#pragma once

#include <ctime>

#include "base/os/clocks.h"

namespace base {

// Works like read_clocks(), but the raw clock also counts the time in suspend. Otherwise both
// clocks would be behind on a machine that is slewed and then suspended [safety rule 108]. In this
// order of readings, the result lies between the times at which the call begins and ends.
inline Instant read_holder_clocks() {
  const Duration boot = read_clock(CLOCK_BOOTTIME);
  const Duration suspended = boot - read_clock(CLOCK_MONOTONIC);
  return {boot, read_clock(CLOCK_MONOTONIC_RAW) + suspended};
}

}  // namespace base
