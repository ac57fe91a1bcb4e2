// Reads process information from /proc.
#pragma once

#include <optional>
#include <vector>

#include "tools/lockctl/hold/ancestry.h"

namespace tools::lockctl {

// Returns nothing if the process has exited, or if /proc is missing or is that of another PID
// namespace.
std::optional<Process> read_process(pid_t pid);

// This process, its parent, and so on, as far as they can be seen.
std::vector<Process> read_ancestry();

}  // namespace tools::lockctl
