// Turns the difference between a corosync.conf and the members into single member changes. This
// function is pure.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace tools::lockctl {

// `running` has the ids of the members that are in the ring. Witnesses are never changed, because
// the file does not list them. The error says what cannot be done, and what to do instead.
base::Result<std::vector<ChangeMembersOptions>, std::string> plan_reload(
    const std::vector<ClusterNode>& listed, const std::vector<ClusterNode>& members,
    const std::set<std::uint32_t>& running);

}  // namespace tools::lockctl
