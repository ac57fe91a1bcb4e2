// The members of the cluster, and what it knows of them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "liblock/protocol/messages.h"

namespace tools::lockctl {

namespace protocol = liblock::protocol;

struct MemberList {
  std::vector<protocol::Member> members;
  std::optional<protocol::ClusterView> cluster;  // None: an older daemon.
  std::optional<protocol::Names> names{};        // Likewise.
  protocol::Health health{};                     // An older daemon leaves it empty.
};

// Empty: the node has none.
std::string name_in(const protocol::Names& names, protocol::NodeId node);

std::string text_of(const MemberList& list);
std::string json_of(const MemberList& list);

}  // namespace tools::lockctl
