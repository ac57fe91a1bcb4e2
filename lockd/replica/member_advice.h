// Explains membership problems to administrators: which node is missing or has no vote, and the
// command that fixes it. These functions are pure.
#pragma once

#include <span>
#include <string>

#include "base/ids.h"
#include "lockd/replica/replica.h"

namespace lockd {

// Empty unless a node of a second cluster with the same uuid or ancestor was heard lately.
std::string advice_on_other_cluster(Instant now, const Replica& replica);

// Explains a missing quorum if a majority works without this node, or if an interrupted membership
// change needs more votes. Otherwise the text is empty.
std::string advice_on_quorum(Instant now, const Replica& replica);

// `listed` has the nodes in this node's configuration file. Returns an empty string if no action is
// needed.
std::string advice_on_members(Instant now, const Replica& replica,
                              std::span<const base::NodeId> listed);

// Explains why a recently seen node could not join if it were added, and what to do. Returns an
// empty string if it could join or is unknown.
std::string what_keeps_out(Instant now, const Replica& replica, base::NodeId node);

// These warn if the configuration file disagrees with a member's votes or name, because the file's
// values have no effect.
std::string advice_on_votes(const MemberSet& members, std::span<const ReplicaNode> listed);
std::string advice_on_names(const MemberSet& members, std::span<const ReplicaNode> listed);

}  // namespace lockd
