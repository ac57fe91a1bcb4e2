// Checks that the tables of a loaded state agree with each other. Each table has checked its own
// bytes before.
#pragma once

#include <generator>

#include "lockd/state/state.h"

namespace lockd {

// Yields the result of one small check at a time, and must not be continued after a failed one. No
// lock may lack its session, and no session may have an id that has not been drawn yet.
std::generator<bool> check_consistency(const State& state);

}  // namespace lockd
