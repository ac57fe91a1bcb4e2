#include "tools/lockctl/admin/node_entries.h"

#include <algorithm>

#include "tools/lockctl/setup/local_node.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

AdminResult set_node_entries(const SetNodesOptions& options) {
  const auto node = LocalNode::read(options.folder);
  if (!node) return base::error(node.error());
  const std::vector<ClusterNode> listed = *nodes_in(node->text);
  std::vector<ClusterNode> nodes;
  for (const auto& [id, address] : options.nodes) {
    const auto before = std::ranges::find(listed, id, &ClusterNode::id);
    nodes.push_back(before != listed.end() ? *before : ClusterNode{id, {}});
    nodes.back().addresses = {with_port(address)};
  }
  const std::string text = with_nodes(node->text, nodes);
  if (text == node->text) return AdminReport{false, {node->config + " already lists these nodes"}};
  const std::string draft = node->config + ".draft";
  auto done = node->write_checked(draft, text);
  if (done) done = node->write_like_config(node->config + ".old", node->text);
  if (done) done = node->adopt(draft);
  if (!done) return base::error(done.error());
  return AdminReport{true, {"wrote " + node->config + "; lockd reads it at its next start"}};
}

}  // namespace tools::lockctl
