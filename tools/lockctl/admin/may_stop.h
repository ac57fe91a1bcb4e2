// `lockctl may-stop` says whether the cluster keeps its locks and its quorum without this node.
// lockd-restart relies on the same checks.
#pragma once

#include "liblock/reports/query.h"
#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

AdminResult check_may_stop(Query& query, const MayStopOptions& options);

}  // namespace tools::lockctl
