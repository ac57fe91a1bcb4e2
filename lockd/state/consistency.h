// Checks that the tables of a loaded state agree with each other. Each table has checked its own
// bytes before.
#pragma once

#include "lockd/state/state.h"

namespace lockd {

// No lock may lack its session, and no session may have an id that has not been drawn yet.
bool is_consistent(const State& state);

}  // namespace lockd
