// Formats the quality of a node's links and the nodes that it keeps on probation. The commands
// status, members and why all show them.
#pragma once

#include <string>

#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

// One line for each node on probation, and for each node with different time-outs.
std::string health_notes(const protocol::Health& health, const protocol::Names& names = {});

// An empty line, a table of the links, and the notes. The result is empty if there are no links.
std::string health_section(const protocol::Health& health, const protocol::Names& names = {});

// Adds the keys "links" and "probation" to the object.
Json with_health(Json object, const protocol::Health& health);

}  // namespace liblock::reports
