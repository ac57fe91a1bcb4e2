// `lockctl recover`: makes this node a founder of a new cluster of the survivors [safety rule 73].
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

// It can be repeated after an interruption, and with other survivors until the cluster is founded.
AdminResult recover(const RecoverOptions& options, const Progress& progress);

}  // namespace tools::lockctl
