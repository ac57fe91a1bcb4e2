// The addresses of a ring node.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/ids.h"

namespace evs::net {

// Networks between the nodes; a node has an address on each.
constexpr std::size_t kLinksMax = 2;

struct NodeAddresses {
  base::NodeId id{};

  // One address per link, as seen from this node; empty if not yet known. The second link is used
  // only between nodes that both have two addresses. Further addresses are ignored.
  std::vector<std::string> addresses;

  friend bool operator==(const NodeAddresses&, const NodeAddresses&) = default;
};

}  // namespace evs::net
