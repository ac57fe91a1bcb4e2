// Detects which of the two links to a node is broken: it has been silent for a while, and the other
// has not. The result is only reported, because all traffic uses both links anyway. This class is
// pure.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <map>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "evs/net/node_addresses.h"

namespace evs::net {

class LinkHealth {
 public:
  // Nodes with two links exchange keep-alives at this interval, because a ring can be idle.
  static constexpr base::Duration kSignInterval = std::chrono::seconds(1);
  static constexpr base::Duration kSilence = std::chrono::seconds(3);

  // Sets the nodes that have two links to this one.
  void set_nodes(base::Duration now, const std::vector<base::NodeId>& nodes);

  void hear(base::Duration now, base::NodeId node, std::size_t link);

  // Call this once per interval. While a node is silent on both links, their last known state is
  // kept.
  void judge(base::Duration now);

  // The number of the broken link, 1 or 2; 0: none.
  std::size_t broken(base::NodeId node) const;

 private:
  struct Node {
    std::array<base::Duration, kLinksMax> heard{};
    std::size_t broken = 0;
  };
  std::map<base::NodeId, Node> nodes_;
};

inline void LinkHealth::set_nodes(base::Duration now, const std::vector<base::NodeId>& nodes) {
  std::map<base::NodeId, Node> kept;
  for (const base::NodeId node : nodes) {
    const auto known = nodes_.find(node);
    kept[node] = known != nodes_.end() ? known->second : Node{{now, now}, 0};
  }
  nodes_ = std::move(kept);
}

// A returning node gets time to appear on both links.
inline void LinkHealth::hear(base::Duration now, base::NodeId node, std::size_t link) {
  const auto found = nodes_.find(node);
  if (found == nodes_.end()) return;
  auto& heard = found->second.heard;
  if (now - std::max(heard[0], heard[1]) > kSilence) heard = {now, now};
  heard[link] = now;
}

inline void LinkHealth::judge(base::Duration now) {
  for (auto& [id, node] : nodes_) {
    const bool first = now - node.heard[0] <= kSilence;
    const bool second = now - node.heard[1] <= kSilence;
    if (first || second) node.broken = !first ? 1 : !second ? 2 : 0;
  }
}

inline std::size_t LinkHealth::broken(base::NodeId node) const {
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? 0 : found->second.broken;
}

}  // namespace evs::net
