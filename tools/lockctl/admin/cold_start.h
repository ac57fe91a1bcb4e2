// `lockctl cold-start` shows the wait after a cold start, and ends it.
#pragma once

#include "liblock/reports/query.h"
#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

AdminResult manage_cold_start(Query& query, const ColdStartOptions& options);

}  // namespace tools::lockctl
