// Asks the daemon about the cluster's lease limit and the leases of sessions (concepts/leases.md).
#pragma once

#include <vector>

#include "base/result.h"
#include "liblock/reports/query.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// The answer has one entry for each session.
base::Result<protocol::Leases, Failure> ask_leases(const Query& query,
                                                   std::vector<protocol::SessionId> sessions = {});

}  // namespace tools::lockctl
