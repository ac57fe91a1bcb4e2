// Explains the table's refusals that concern retained locks or byte ranges.
#pragma once

#include <string>

#include "lockd/state/state.h"

namespace lockd {

// The result is empty if the status has another reason. The table may have changed since it
// refused the request.
std::string refusal_advice(const State& table, SessionId session, const Command::Body& asked,
                           Status status);

}  // namespace lockd
