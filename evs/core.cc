#include "evs/core.h"

#include <algorithm>
#include <array>
#include <bit>
#include <tuple>
#include <utility>

#include "base/mutant.h"
#include "evs/ring.h"

namespace evs {

namespace {

// A branch-and-bound search for the best clique with a majority.
struct CliqueSearch {
  // The search is exact for up to 13 nodes, and for more nodes unless very many links are bad. At
  // this limit it returns the best majority that it has found.
  static constexpr int kStepsMax = 8192;

  const Config& config;
  NodeMask ring = 0;
  NodeMask steady = 0;
  std::array<NodeMask, kMembersMax> unlinked{};
  std::array<NodeMask, kMembersMax> steady_links{};
  NodeMask best = 0;
  int steps = 0;

  int steady_links_in(NodeMask nodes) const {
    int count = 0;
    for (std::size_t i = 0; i < config.nodes.size(); ++i) {
      if ((nodes >> i & 1) != 0) count += std::popcount(steady_links[i] & nodes);
    }
    return count;
  }

  bool beats_best(NodeMask nodes) const {
    const NodeMask different = nodes ^ best;
    const NodeMask lowest_different = different & (0 - different);
    const auto score = [&](NodeMask set) {
      return std::tuple(std::popcount(set & steady), std::popcount(set), steady_links_in(set),
                        std::popcount(set & ring), set & lowest_different);
    };
    return score(nodes) > score(best);
  }

  // Either the node that lacks the most links is left out, or all the nodes that it lacks are.
  void narrow(NodeMask nodes) {
    if (++steps > kStepsMax || !beats_best(nodes) || !config.is_majority(nodes)) return;
    NodeMask worst = 0;
    NodeMask lacked = 0;
    for (std::size_t i = 0; i < config.nodes.size(); ++i) {
      if ((nodes >> i & 1) == 0 || std::popcount(unlinked[i] & nodes) <= std::popcount(lacked)) {
        continue;
      }
      worst = NodeMask{1} << i;
      lacked = unlinked[i] & nodes;
    }
    if (lacked == 0) {
      best = nodes;
      return;
    }
    narrow(nodes & ~worst);
    narrow(nodes & ~lacked);
  }

  void unlink(std::size_t i, std::size_t k) {
    unlinked[i] |= NodeMask{1} << k;
    unlinked[k] |= NodeMask{1} << i;
  }

  // Returns the best majority that contains the clique `required`, or 0 if there is none.
  NodeMask extend(NodeMask required, NodeMask among) {
    for (std::size_t i = 0; i < config.nodes.size(); ++i) {
      if ((required >> i & 1) != 0) among &= ~unlinked[i];
    }
    narrow(required | (among & all_of(config.nodes.size())));
    return best;
  }
};

}  // namespace

Core::Core(const Config& config, const LinkMonitor& links, Duration now, NodeMask among,
           NodeMask ring)
    : config_(config), links_(links), now_(now) {
  if (!config.uses_heartbeats()) return;
  CliqueSearch search{config, ring};
  CliqueSearch steady_search{config, ring};
  for (std::size_t i = 0; i < config.nodes.size(); ++i) {
    if (links.is_steady(now, config.nodes[i]) || MUTANT("all_are_steady")) {
      search.steady |= NodeMask{1} << i;
    }
    for (std::size_t k = 0; k < i; ++k) {
      const LinkGrade grade = links.grade(now, config.nodes[i], config.nodes[k]);
      if (grade == LinkGrade::steady) search.steady_links[i] |= NodeMask{1} << k;
      if (grade < LinkGrade::steady) steady_search.unlink(i, k);
      if (grade < LinkGrade::usable) search.unlink(i, k);
    }
  }
  const NodeMask self = mask_of(config.nodes, config.self);
  // A lossy link is usable now and then, and nodes learn of that at different times. Such a link
  // must not decide which end of another bad link is kept, or the nodes could remove both ends.
  steady_majority_ = steady_search.extend(self, among);
  nodes_ = search.extend(MUTANT("lossy_link_decides_core") ? self : self | steady_majority_, among);
  const NodeMask steady = nodes_ & search.steady;
  trusted_ = (steady & self) != 0 && config.is_majority(steady) ? steady : nodes_;
}

Core::Standing Core::standing(const Processor& processor) const {
  const NodeMask node = mask_of(config_.nodes, processor.node);
  const bool current = processor.node == config_.self || links_.is_current(processor);
  if (!current || (nodes_ & node) == 0) return Standing::outside;
  return (trusted_ & node) != 0 ? Standing::trusted : Standing::unsteady;
}

bool Core::outranks(const Processor& one, const Processor& other) const {
  const auto rank = [&](const Processor& processor) {
    const Standing its = standing(processor);
    const bool steady = (steady_majority_ & mask_of(config_.nodes, processor.node)) != 0;
    return std::pair(its,
                     its == Standing::trusted && steady && !MUTANT("trusted_nodes_rank_equal"));
  };
  return rank(one) > rank(other);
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
  std::vector<Processor> untrusted = candidates;
  std::erase_if(untrusted,
                [&](const Processor& one) { return standing(one) == Standing::trusted; });
  if (untrusted.empty() || MUTANT("all_suspects_fail")) return untrusted;

  // A node that looks steady from here may only be at the other end of a sick node's link.
  const auto health = [&](const Processor& one) {
    const bool steady = links_.is_current(one) && links_.is_steady(now_, one.node) &&
                        links_.grade(now_, config_.self, one.node) == LinkGrade::steady;
    return std::pair(steady, worst_link(one));
  };
  const auto worst = health(*std::ranges::min_element(untrusted, {}, health));
  std::erase_if(untrusted, [&](const Processor& one) { return health(one) != worst; });

  // A trusted node that has just died stays trusted for three more heartbeats.
  const auto overdue = [&](base::NodeId node) { return links_.is_overdue(now_, node); };
  if (worst.second != LinkGrade::down &&
      std::ranges::any_of(nodes_of(config_.nodes, trusted_), overdue)) {
    return {};
  }
  return untrusted;
}

std::vector<Processor> Core::suspects_of_stall(const std::vector<Processor>& candidates) const {
  constexpr int kFactor = 2;
  std::vector<Processor> found = suspects(candidates);
  if (links_.is_steady(now_, config_.self) || MUTANT("shared_loss_has_a_culprit")) return found;
  int shared = 0;
  for (const Processor& other : candidates) {
    if (other.node == config_.self || standing(other) != Standing::trusted) continue;
    shared = std::max(shared, links_.loss_percent(now_, other.node));
  }
  std::erase_if(found, [&](const Processor& suspect) {
    return links_.loss_percent(now_, suspect.node) < kFactor * shared;
  });
  return found;
}

}  // namespace evs
