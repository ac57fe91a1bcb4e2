// Sets of configured nodes as bits, and their renumbering when the configured nodes change.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/ids.h"

namespace evs {

// Destinations of a datagram: bit i is Config::nodes[i]. Never holds the sender itself.
using NodeMask = std::uint32_t;

// The bit of a node among the configured ones, which are sorted; 0 if it is none of them.
inline NodeMask mask_of(const std::vector<base::NodeId>& nodes, base::NodeId node) {
  const auto found = std::lower_bound(nodes.begin(), nodes.end(), node);
  if (found == nodes.end() || *found != node) return 0;
  return NodeMask{1} << (found - nodes.begin());
}

inline std::vector<base::NodeId> nodes_of(const std::vector<base::NodeId>& nodes, NodeMask mask) {
  std::vector<base::NodeId> found;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if ((mask >> i & 1) != 0) found.push_back(nodes[i]);
  }
  return found;
}

// Converts `mask` from positions in `before` to positions in `after`, dropping nodes that were
// removed.
inline NodeMask renumbered(NodeMask mask, const std::vector<base::NodeId>& before,
                           const std::vector<base::NodeId>& after) {
  NodeMask same = 0;
  for (const base::NodeId node : before) {
    if ((mask & mask_of(before, node)) != 0) same |= mask_of(after, node);
  }
  return same;
}

}  // namespace evs
