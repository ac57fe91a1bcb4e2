#include "evs/core.h"

#include <algorithm>
#include <array>
#include <bit>
#include <tuple>

#include "base/mutant.h"

namespace evs {

namespace {

// A branch-and-bound search for the best clique with a majority.
struct CliqueSearch {
  // The search is exact for up to 12 nodes, and for more nodes unless very many links are bad. At
  // this limit it returns the best majority that it has found.
  static constexpr int kStepsMax = 4096;

  const Config& config;
  NodeMask ring = 0;
  NodeMask steady = 0;
  std::array<NodeMask, kMembersMax> neighbours{};
  NodeMask best = 0;
  int steps = 0;

  auto score(NodeMask nodes) const {
    return std::tuple(std::popcount(nodes & steady), std::popcount(nodes),
                      std::popcount(nodes & ring));
  }

  // All of `open` are neighbours of all of `chosen`. Lower ids are tried first, and so win a tie.
  void extend(NodeMask chosen, NodeMask open) {
    if (++steps > kStepsMax || score(chosen | open) <= score(best)) return;
    if (!config.is_majority(chosen | open)) return;
    if (open == 0) {
      best = chosen;
      return;
    }
    const NodeMask rest = open & (open - 1);
    const NodeMask linked = neighbours[static_cast<std::size_t>(std::countr_zero(open))];
    extend(chosen | (open ^ rest), rest & linked);
    if ((rest & ~linked) != 0) extend(chosen, rest);
  }
};

}  // namespace

Core::Core(const Config& config, const LinkMonitor& links, Duration now, NodeMask among,
           NodeMask ring)
    : config_(config), links_(links), now_(now) {
  if (!config.uses_heartbeats()) return;
  CliqueSearch search{config, ring};
  for (std::size_t i = 0; i < config.nodes.size(); ++i) {
    if (links.is_steady(now, config.nodes[i]) || MUTANT("all_are_steady")) {
      search.steady |= NodeMask{1} << i;
    }
    for (std::size_t k = 0; k < i; ++k) {
      if (links.grade(now, config.nodes[i], config.nodes[k]) < LinkGrade::usable) continue;
      search.neighbours[i] |= NodeMask{1} << k;
      search.neighbours[k] |= NodeMask{1} << i;
    }
  }
  const NodeMask self = mask_of(config.nodes, config.self);
  search.extend(self, among & search.neighbours[static_cast<std::size_t>(std::countr_zero(self))]);
  nodes_ = search.best;
  const NodeMask steady = nodes_ & search.steady;
  trusted_ = (steady & self) != 0 && config.is_majority(steady) ? steady : nodes_;
}

Core::Standing Core::standing(const Processor& processor) const {
  const NodeMask node = mask_of(config_.nodes, processor.node);
  const bool current = processor.node == config_.self || links_.is_current(processor);
  if (!current || (nodes_ & node) == 0) return Standing::outside;
  return (trusted_ & node) != 0 ? Standing::trusted : Standing::unsteady;
}

LinkGrade Core::worst_link(const Processor& processor) const {
  if (!links_.is_current(processor)) return LinkGrade::down;
  LinkGrade worst = LinkGrade::usable;
  for (const base::NodeId node : nodes_of(config_.nodes, trusted_)) {
    worst = std::min(worst, links_.grade(now_, processor.node, node));
  }
  return worst;
}

std::vector<Processor> Core::suspects(const std::vector<Processor>& candidates) const {
  if (!exists()) return {};
  std::vector<Processor> suspects;
  LinkGrade worst = LinkGrade::usable;
  for (const Processor& candidate : candidates) {
    if (standing(candidate) == Standing::trusted) continue;
    const LinkGrade grade = MUTANT("all_suspects_fail") ? LinkGrade::down : worst_link(candidate);
    if (grade < worst) suspects.clear();
    worst = std::min(worst, grade);
    if (grade == worst) suspects.push_back(candidate);
  }
  // A trusted node that has just died stays trusted for three more heartbeats.
  const auto overdue = [&](base::NodeId node) { return links_.is_overdue(now_, node); };
  if (worst != LinkGrade::down && std::ranges::any_of(nodes_of(config_.nodes, trusted_), overdue)) {
    return {};
  }
  return suspects;
}

}  // namespace evs
