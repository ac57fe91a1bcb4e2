// Recognises a request that waits for a `lockctl run` among its own ancestors. The cluster cannot
// detect this deadlock, because the two requests belong to different sessions.
#pragma once

#include <sys/types.h>

#include <optional>

#include "tools/lockctl/run/acquire.h"

namespace tools::lockctl {

// The environment variable in which `lockctl run` passes its socket to nested calls.
inline constexpr const char* kParentSocketVariable = "LOCKCTL_PARENT_SOCKET";

// Returns the pid of an ancestor that must release its lock before the request can be granted.
// Returns nothing if there is none, or if /proc or an access rule hides it.
std::optional<pid_t> find_blocking_ancestor(const Wanted& wanted);

}  // namespace tools::lockctl
