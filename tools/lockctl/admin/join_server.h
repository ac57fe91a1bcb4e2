// The background process that accepts the tokens of a node. It is not part of lockd, so a flood
// cannot delay the ring. It closes its port and exits when no token is outstanding.
#pragma once

#include <string>

#include "tools/lockctl/setup/local_node.h"

namespace tools::lockctl {

// Starts the process unless it is running. This forks, so no connection to lockd may be open.
base::Result<void, Failure> start_join_server(const LocalNode& node, const std::string& address);

// Waits until the server has released its port, or until there is a new invitation for it to serve.
void await_join_server_exit(const LocalNode& node);

}  // namespace tools::lockctl
