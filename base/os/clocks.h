// Reads the system clocks. Pure cores take the time as an argument, and their callers get it here.
#pragma once

#include <ctime>

#include "base/time.h"

namespace base {

Duration read_clock(clockid_t clock);

// Reads the two clocks on which leases depend. Call it after receiving a message, never before:
// with a timestamp from before the wait, a stalled program would assume that no time had passed
// [safety rule 2].
Instant read_clocks();

// Returns the total time for which the machine has been suspended.
Duration time_in_suspend();

}  // namespace base
