// Formats recent deadlocks step by step, and the wait-for graph for Graphviz. The graph has a box
// for each session and an arrow from each waiter to its blocker. Recent deadlocks are added as red,
// dashed arrows.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/showing.h"

namespace liblock::reports {

struct Deadlocks {
  std::vector<protocol::DeadlockAnswer> deadlocks;  // Newest first; may be empty.
  protocol::Names names{};
};

std::string text_of(const Deadlocks& deadlocks);
std::string json_of(const Deadlocks& deadlocks);

Json steps_json(const std::vector<protocol::DeadlockStep>& steps);

// All resources that have waiters.
struct Waits {
  std::vector<Showing> resources;
  std::size_t left_out = 0;  // The number omitted to keep the graph readable.
};

std::string dot_of(const Waits& waits, const Deadlocks& deadlocks);

}  // namespace liblock::reports
