// `lockctl join`: makes this machine the node or the agent for which a token was created.
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

// It checks what it can before it uses the token up, and before it touches any file.
AdminResult join(const JoinOptions& options);

}  // namespace tools::lockctl
