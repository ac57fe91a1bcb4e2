// `lockctl corosync reload`, which `corosync-cfgtool -R` runs. It applies this machine's
// corosync.conf to the running cluster, one member change at a time, and writes no file.
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

AdminResult reload_corosync(const CorosyncReloadOptions& options);

}  // namespace tools::lockctl
