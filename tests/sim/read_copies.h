// Translates the table's commands and record of the simulated group for its checkers.
#pragma once

#include <optional>

#include "lockd/state/state.h"
#include "tests/sim/group_table.h"

namespace sim {

CopyRecord read_record(const lockd::State& state);

// Returns nothing for a command about something else. The caller sets the epoch and the place.
std::optional<OrderedCopies> read_copies(const lockd::Command::Body& command,
                                         const lockd::State& state);

}  // namespace sim
