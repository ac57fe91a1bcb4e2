// `lockctl export` and `lockctl restore`.
#pragma once

#include "base/result.h"
#include "liblock/reports/query.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/ask/settings.h"

namespace tools::lockctl {

// A node without a majority answers with what it has stored.
base::Result<Settings, Failure> read_settings(Query& query);

// Applies all settings as one change.
base::Result<MembersChanged, Failure> restore(Query& query, const RestoreOptions& options,
                                              const Progress& progress);

}  // namespace tools::lockctl
