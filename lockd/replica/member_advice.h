// What keeps the members of the cluster from being as they should, in words for people: who is
// missing or has no vote, and the command that helps. Pure.
#pragma once

#include <span>
#include <string>

#include "base/ids.h"
#include "lockd/replica/replica.h"

namespace lockd {

// Empty unless a node of a second cluster with the same uuid was heard lately.
std::string advice_on_other_cluster(Instant now, const Replica& replica);

// `listed` are the nodes of this node's file. Empty: there is nothing to do.
std::string advice_on_members(Instant now, const Replica& replica,
                              std::span<const base::NodeId> listed);

// Why a node that was heard lately would not come if it were let in, and what to do; empty: it
// would, or nothing is known of it.
std::string what_keeps_out(Instant now, const Replica& replica, base::NodeId node);

// Says so if this node's file gives a member other votes than it has, or another name, since that
// changes nothing.
std::string advice_on_votes(const MemberSet& members, std::span<const ReplicaNode> listed);
std::string advice_on_names(const MemberSet& members, std::span<const ReplicaNode> listed);

}  // namespace lockd
