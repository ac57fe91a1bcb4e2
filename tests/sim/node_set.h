// Sets of simulated machines as bits: machine i, which is node i + 1, is bit i.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace sim {

using NodeSet = std::uint32_t;

constexpr NodeSet only(std::size_t node) {
  return NodeSet{1} << node;
}

constexpr NodeSet first_nodes(std::size_t count) {
  return static_cast<NodeSet>((std::uint64_t{1} << count) - 1);
}

constexpr bool contains(NodeSet set, std::size_t node) {
  return (set & only(node)) != 0;
}

// The node ids, as in "{1,3}".
inline std::string ids_of(NodeSet set) {
  std::string text;
  for (std::size_t node = 0; set != 0; ++node, set >>= 1) {
    if ((set & 1) != 0) text += (text.empty() ? "" : ",") + std::to_string(node + 1);
  }
  return "{" + text + "}";
}

}  // namespace sim
