// `lockctl corosync configure`, which runs before each start of a switched machine's lockd. It
// writes lockd.toml, the key and a first record from corosync's files. It never changes the members
// of a cluster that exists [safety rule 43].
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

AdminResult configure_from_corosync(const CorosyncConfigureOptions& options);

}  // namespace tools::lockctl
