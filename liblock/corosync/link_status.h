// The state of the links to a node, as `corosync-cfgtool -s` and monitors ask for it.
#pragma once

#include <array>
#include <cstdint>

#include "liblock/corosync/nodes.h"

namespace corosync {

// Programs were compiled with this layout.
struct NodeStatus {
  static constexpr int kVersion = 1;

  struct Link {
    std::uint8_t enabled;
    std::uint8_t connected;
    std::uint8_t dynamic;
    unsigned mtu;
    std::array<char, 256> source;
    std::array<char, 256> destination;
  };

  int version;
  unsigned node;
  std::uint8_t reachable;
  std::array<std::uint8_t, 5> of_knet;
  std::array<Link, 8> links;
};
static_assert(sizeof(NodeStatus) == 4176);

cs_error_t get_node_status(NodesHandle& handle, std::uint32_t node, NodeStatus& status);

// The older form has two texts for each link: its number with this node's address, and a digit for
// each node (3 connected, 1 not connected). The caller frees the texts and both arrays.
cs_error_t get_ring_status(NodesHandle& handle, char**& addresses, char**& states, unsigned& count);

}  // namespace corosync
