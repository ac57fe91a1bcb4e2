// The members of the cluster and their states.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/protocol/messages.h"
#include "liblock/reports/directory.h"
#include "liblock/reports/failure.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

// `cluster`, `names` and `health` stay empty if their queries get no answer.
struct MemberList {
  std::vector<protocol::Member> members;
  std::optional<protocol::ClusterView> cluster;
  std::optional<protocol::Names> names{};
  protocol::Health health{};
  bool through_agent = false;  // The member with `self` is then the one that serves this agent.
};

// Null if the cluster does not know the node.
const protocol::ClusterNode* find_node(const MemberList& list, std::uint32_t node);

// Returns the id of the member whose id or name is `word`.
base::Result<std::uint32_t, Failure> member_called(const MemberList& list, const std::string& word);

std::string text_of(const MemberList& list);
std::string json_of(const MemberList& list);

}  // namespace liblock::reports
