// Lists the daemons outside this node's ring whose notices it has received lately.
#pragma once

#include <vector>

#include "liblock/protocol/messages.h"
#include "lockd/replica/replica.h"

namespace lockd {

// A node that has just changed its cluster can be listed twice.
std::vector<liblock::protocol::Outsider> list_outsiders(Instant now, const Replica& replica);

}  // namespace lockd
