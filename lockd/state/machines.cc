#include "lockd/state/machines.h"

#include <algorithm>

#include "dlm/slots.h"
#include "liblock/protocol/retention_messages.h"

namespace lockd {

Machines::Node Machines::of(base::NodeId node) const {
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? Node{} : found->second;
}

void Machines::announce(base::NodeId node, const Host& host) {
  nodes_[node].announced = host;
}

bool Machines::follow(const MemberSet& set, std::uint64_t first_ticket) {
  std::erase_if(nodes_, [&](const auto& one) {
    return set.find(one.first) == nullptr &&
           std::ranges::count(set.settings.former_members, one.first) == 0;
  });
  for (auto& [id, node] : nodes_) {
    if (set.find(id) == nullptr) node.announced = {};
  }
  bool has_changed = false;
  for (const Member& member : set.members) {
    if (of(member.id).recorded == member.machine) continue;
    Node& node = nodes_[member.id];
    node.recorded = member.machine;
    node.first_ticket = first_ticket;
    has_changed = true;
  }
  return has_changed;
}

std::uint64_t Machines::digest() const {
  std::uint64_t digest = 0;
  for (const auto& [id, node] : nodes_) {
    for (const std::uint64_t word : {std::uint64_t{base::value(id)}, node.announced.machine,
                                     node.announced.boot, node.recorded, node.first_ticket})
      digest = dlm::mix(digest, word);
  }
  return digest;
}

void Machines::serialize(base::ByteWriter& out) const {
  out.u8(static_cast<std::uint8_t>(nodes_.size()));
  for (const auto& [id, node] : nodes_) {
    out.node(id);
    out.u64(node.announced.machine);
    out.u64(node.announced.boot);
    out.u64(node.recorded);
    out.u64(node.first_ticket);
  }
}

Machines Machines::deserialize(base::ByteReader& in) {
  Machines table;
  constexpr std::uint32_t kNodesMax = liblock::protocol::kMachinesMax + kFormerMembersMax;
  for (std::uint32_t left = in.count8(kNodesMax); left > 0; --left) {
    const base::NodeId id = in.node();
    if (!table.nodes_.empty() && id <= table.nodes_.rbegin()->first) in.fail();
    table.nodes_[id] = {{in.u64(), in.u64()}, in.u64(), in.u64()};
  }
  return table;
}

}  // namespace lockd
