// What every rule class can reach: the state for reading, and its operations on sessions and locks.
// A class that changes a table directly gets that table from lockd/state/rules.h.
#pragma once

#include "lockd/state/state.h"
#include "lockd/state/state_core.h"
#include "lockd/state/work.h"

namespace lockd {

// The rule classes inherit it privately.
struct StateContext {
  using Step = StateCore::Step;

  const State& state_;
  StateCore& core_;
  CommandWork& work_;
};

}  // namespace lockd
