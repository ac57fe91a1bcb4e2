// Describes the events of a group for the simulator's trace.
#pragma once

#include <string>

#include "tests/sim/group_stream_checker.h"
#include "tests/sim/group_table.h"

namespace sim {

std::string trace_text(const group::StreamEvent& event, const GroupStreamChecker& streams);
std::string trace_text(const group::Event& event, const GroupStreamChecker& streams);
std::string trace_text(const group::DaemonRequest& request);
std::string trace_text(const OrderedCopies& command);
const char* kind_of(const group::Event& event);

}  // namespace sim
