// `lockctl export` and `lockctl restore`.
#pragma once

#include "base/result.h"
#include "liblock/reports/query.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/ask/settings.h"

namespace tools::lockctl {

// A node without a majority answers with what it has stored.
base::Result<Settings, Failure> read_settings(Query& query);

// The rules come first, then the marks, and then the rest. If a step fails, a second run continues.
base::Result<MembersChanged, Failure> restore(Query& query, const RestoreOptions& options,
                                              const Progress& progress);

}  // namespace tools::lockctl
