// `lockctl format`: holds the cluster format during an update, and confirms the update.
#pragma once

#include "liblock/reports/query.h"
#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

// One member's hold is enough, so an interrupted confirmation leaves the format as it was.
AdminResult manage_format(Query& query, const FormatOptions& options);

}  // namespace tools::lockctl
