// `lockctl agents enable`: makes all members admit agents.
#pragma once

#include <string>
#include <vector>

#include "liblock/reports/query.h"
#include "lockd/shell/tls/authority.h"
#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/using_reports.h"
#include "tools/lockctl/setup/local_node.h"

namespace tools::lockctl {

// Sends this node's authority to the members that lack it. It creates one if no member has any.
AdminResult enable_agents(const EnableAgentsOptions& options);

// Finishes an earlier enable_agents() that did not reach all members. It skips absent members, and
// returns a line for each one that it has enabled or has failed to enable.
std::vector<std::string> finish_enabling_agents(const LocalNode& node);

base::Result<lockd::Authority, Failure> authority_of(const LocalNode& node);

}  // namespace tools::lockctl
