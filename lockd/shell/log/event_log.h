// Writes what happens in a daemon (lockd/clients/connections/daemon_event.h) to its log: which
// event is worth which line.
#pragma once

#include "lockd/clients/connections/daemon_event.h"
#include "lockd/shell/log/log.h"

namespace lockd {

void write(Log& log, const DaemonEvent& event);

}  // namespace lockd
