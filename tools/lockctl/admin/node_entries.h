// `lockctl set-nodes`: replaces the [[node]] entries in this node's file. It needs no daemon.
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

AdminResult set_node_entries(const SetNodesOptions& options);

}  // namespace tools::lockctl
