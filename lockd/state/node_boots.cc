#include "lockd/state/node_boots.h"

#include <algorithm>

#include "base/mutant.h"
#include "dlm/slots.h"

namespace lockd {

bool NodeBoots::arrive(const base::Processor& daemon, std::uint64_t boot) {
  if (successor_of(daemon) == daemon) return false;
  if (nodes_.size() == kNodesMax && !nodes_.contains(daemon.node)) {
    const auto is_present = [](const auto& one) { return one.second.present; };
    nodes_.erase(std::ranges::min_element(nodes_, {}, is_present));
  }
  Node& node = nodes_[daemon.node];
  if (node.boot != boot && !MUTANT("orphans_survive_reboot")) node.daemons.clear();
  node.boot = boot;
  node.present = true;
  std::erase(node.daemons, daemon.incarnation);
  if (node.daemons.size() >= kDaemonsMax) node.daemons.erase(node.daemons.begin());
  node.daemons.push_back(daemon.incarnation);
  return true;
}

void NodeBoots::depart(base::NodeId node) {
  if (const auto found = nodes_.find(node); found != nodes_.end()) found->second.present = false;
}

std::optional<base::Processor> NodeBoots::successor_of(const base::Processor& daemon) const {
  const auto found = nodes_.find(daemon.node);
  if (found == nodes_.end() || !found->second.present) return std::nullopt;
  const std::vector<base::Incarnation>& daemons = found->second.daemons;
  if (std::ranges::count(daemons, daemon.incarnation) == 0) return std::nullopt;
  return base::Processor{daemon.node, daemons.back()};
}

bool NodeBoots::is_last_to_depart(const base::Processor& daemon) const {
  const auto found = nodes_.find(daemon.node);
  if (found == nodes_.end() || found->second.present) return false;
  return !found->second.daemons.empty() && found->second.daemons.back() == daemon.incarnation;
}

std::uint64_t NodeBoots::digest() const {
  std::uint64_t digest = 0;
  for (const auto& [id, node] : nodes_) {
    digest = dlm::mix(digest, std::uint64_t{base::value(id)} * 2 + (node.present ? 1 : 0));
    digest = dlm::mix(digest, node.boot);
    for (const base::Incarnation one : node.daemons) digest = dlm::mix(digest, base::value(one));
  }
  return digest;
}

void NodeBoots::serialize(base::ByteWriter& out) const {
  out.u16(static_cast<std::uint16_t>(nodes_.size()));
  for (const auto& [id, node] : nodes_) {
    out.node(id);
    out.u64(node.boot);
    out.u8(node.present ? 1 : 0);
    out.u8(static_cast<std::uint8_t>(node.daemons.size()));
    for (const base::Incarnation one : node.daemons) out.u64(base::value(one));
  }
}

NodeBoots NodeBoots::deserialize(base::ByteReader& in) {
  NodeBoots table;
  for (std::uint32_t left = in.count16(kNodesMax); left > 0 && !in.failed(); --left) {
    const base::NodeId id = in.node();
    if (!table.nodes_.empty() && id <= table.nodes_.rbegin()->first) in.fail();
    Node& node = table.nodes_[id];
    node.boot = in.u64();
    node.present = in.count8(1) == 1;
    node.daemons.resize(in.count8(kDaemonsMax));
    for (base::Incarnation& one : node.daemons) one = base::Incarnation{in.u64()};
  }
  return table;
}

}  // namespace lockd
