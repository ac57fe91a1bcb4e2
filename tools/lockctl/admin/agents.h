// `lockctl agents`: lists the bans, and makes all members admit agents.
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

struct BanList {
  std::vector<base::AgentBan> bans;
};
std::string text_of(const BanList& list);
std::string json_of(const BanList& list);

// Sends this node's authority to the members that lack it. It creates one if no member has any.
AdminResult enable_agents(const EnableAgentsOptions& options);

base::Result<lockd::Authority, Failure> authority_of(const LocalNode& node);

}  // namespace tools::lockctl
