// `lockctl join`: makes this machine the node or the agent for which a token was created.
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

// Checks as much as possible before it consumes the token or changes any file.
AdminResult join(const JoinOptions& options);

}  // namespace tools::lockctl
