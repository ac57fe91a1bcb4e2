// The plans of the workload `links`: every set of dead links that leaves a fully connected
// majority. Among three and four nodes each direction of a link can be dead by itself; among five a
// dead link is dead in both.
#include <chrono>
#include <vector>

#include "lockd/replica/config.h"
#include "tests/sim/fault_plan.h"

namespace sim {

namespace {

struct Graph {
  std::size_t nodes = 0;
  bool one_way = false;
  std::uint32_t dead = 0;  // One bit for each link, or for each direction of it.
};

// The faults last for two leases, so that a lease which is not renewed runs out.
FaultPlan plan_of(const Graph& graph) {
  const Duration lease = lockd::ReplicaConfig().lease;
  FaultPlan plan("graph", graph.nodes, 2 * lease);
  std::uint32_t bits = graph.dead;
  for (std::size_t node = 0; node < graph.nodes; ++node) {
    NodeSet peers = 0;
    for (std::size_t peer = 0; peer < (graph.one_way ? graph.nodes : node); ++peer) {
      if (peer == node) continue;
      if ((bits & 1) != 0) peers |= only(peer);
      bits >>= 1;
    }
    if (peers == 0) continue;
    LinkFault links = LinkFault::cut_from(peers);
    if (graph.one_way) links.in = {};
    plan.episodes.push_back({"dead_links", node, plan.promise.from, links});
  }
  plan.promise.majorities = plan.connected_majorities();
  plan.promise.gap_max = lease;
  plan.probe_every = std::chrono::milliseconds(250);
  plan.promise.gap_free = 2 * plan.probe_every;
  return plan;
}

std::vector<Graph> all_graphs() {
  std::vector<Graph> graphs;
  for (Graph graph : {Graph{3, true}, Graph{4, true}, Graph{5, false}}) {
    const std::size_t bits = graph.nodes * (graph.nodes - 1) / (graph.one_way ? 1 : 2);
    for (; graph.dead >> bits == 0; ++graph.dead) {
      if (!plan_of(graph).promise.majorities.empty()) graphs.push_back(graph);
    }
  }
  return graphs;
}

}  // namespace

FaultPlan dead_link_plan(std::uint64_t number) {
  static const std::vector<Graph> graphs = all_graphs();
  return plan_of(graphs[(number - 1) % graphs.size()]);
}

}  // namespace sim
