// Finds the result of a queued request whose client missed it, for example while its daemon was
// restarting [safety rule 84].
#pragma once

#include "lockd/clients/sessions/session_slot.h"
#include "lockd/state/state.h"

namespace lockd {

// The status is `queued` if the request is still waiting, and `already_answered` if the table has
// neither its result nor its lock.
Reply missed_result(const State& table, SessionId session, RequestId request, WantedLock wanted);

}  // namespace lockd
