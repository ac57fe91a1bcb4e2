// The members of the running cluster, as administrative commands need them.
#pragma once

#include <vector>

#include "liblock/reports/query.h"
#include "tools/lockctl/setup/cluster_file.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

// Only a node in the majority knows that its list is current. This waits briefly for a ring to
// form.
base::Result<MemberList, Failure> settled_members(Query& query);

// This is the same, but it fails in a cluster whose format is no longer supported.
base::Result<MemberList, Failure> current_members(Query& query);

std::vector<ClusterNode> nodes_of(const MemberList& list);

// Whether the node is in the ring, with the disk to which its vote belongs.
bool has_its_vote(const MemberList& list, std::uint32_t node);

}  // namespace tools::lockctl
