// Explains the table's refusals that concern retained locks, byte ranges or minimum holds.
#pragma once

#include <string>

#include "lockd/state/state.h"

namespace lockd {

// The result is empty if the status has another reason. The table may have changed since it
// refused the request.
std::string refusal_advice(const State& table, SessionId session, const Command::Body& asked,
                           Status status);

// Explains Status::not_stored, for a request that was to begin a minimum hold or to end one.
const char* unstored_hold_advice(bool begins);

}  // namespace lockd
