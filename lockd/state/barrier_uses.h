// Reports the shared barrier limits that are nearly exhausted, and the heaviest user of each.
#pragma once

#include <vector>

#include "liblock/protocol/barrier_messages.h"
#include "lockd/state/state.h"

namespace lockd {

// Returns the limits with less than a quarter left, at which requests may be refused.
std::vector<liblock::protocol::BarrierUse> barrier_uses_of(const State& table);

}  // namespace lockd
