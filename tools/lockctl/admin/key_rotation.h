// `lockctl keys --rotate`: gives all members a new cluster key.
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// After each single step, every member has every key that another one uses. So this can be
// interrupted anywhere, and the next run completes the change, with a new key of its own.
AdminResult rotate_key(Query& query, const Progress& progress);

}  // namespace tools::lockctl
