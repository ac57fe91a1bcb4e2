// What the ring member must know of the cluster in order to protect a healthy majority.
#pragma once

#include <vector>

#include "evs/config.h"
#include "lockd/members/member_set.h"
#include "lockd/replica/config.h"

namespace lockd {

struct RingPolicy {
  evs::Votes votes;
  bool heartbeats = false;
  std::size_t collect_from_members = 0;
};

// The nodes of the configuration file count only while this node knows no member set.
inline RingPolicy ring_policy(const MemberSetPtr& set, const std::vector<ReplicaNode>& listed) {
  RingPolicy policy;
  if (set == nullptr) {
    for (const ReplicaNode& node : listed) policy.votes[node.id] = node.votes;
    return policy;
  }
  for (const Member& member : set->members) {
    policy.votes[member.id] = member.joining ? 0 : member.votes;
  }
  policy.heartbeats = true;
  // In a smaller ring, the saved datagrams are not worth the additional step.
  policy.collect_from_members = 5;
  return policy;
}

}  // namespace lockd
