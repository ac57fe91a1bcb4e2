#include "tools/lockctl/admin/cluster_nodes.h"

#include <algorithm>
#include <chrono>
#include <thread>

namespace tools::lockctl {

base::Result<MemberList, Failure> settled_members(Query& query) {
  constexpr std::chrono::milliseconds kInterval{50};
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(10);
  while (std::chrono::steady_clock::now() < deadline) {
    const auto status = query.status();
    if (!status) return base::error(status.error());
    auto members = query.members();
    if (!members) return members;
    if (status->primary && members->cluster && members->cluster->settled) return members;
    std::this_thread::sleep_for(kInterval);
  }
  return refuse(kUnavailable,
                "this node is not part of a majority; see \"lockctl members\", and run the command "
                "on a node that is");
}

base::Result<MemberList, Failure> current_members(Query& query) {
  return query.check_format().and_then([&] { return settled_members(query); });
}

std::vector<ClusterNode> nodes_of(const MemberList& list) {
  std::vector<ClusterNode> nodes;
  for (const protocol::Member& member : list.members) {
    nodes.push_back({value(member.node),
                     {member.address},
                     member.witness,
                     member.votes,
                     list.names ? name_in(*list.names, member.node) : ""});
    const protocol::ClusterNode* known = find_node(list, value(member.node));
    if (known != nullptr && !known->second_address.empty())
      nodes.back().addresses.push_back(known->second_address);
  }
  return nodes;
}

bool has_its_vote(const MemberList& list, std::uint32_t node) {
  const protocol::ClusterNode* known = find_node(list, node);
  return known != nullptr && known->member && !known->joining && known->has_disk;
}

}  // namespace tools::lockctl
