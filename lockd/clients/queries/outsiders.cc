#include "lockd/clients/queries/outsiders.h"

#include <algorithm>

namespace lockd {

static_assert(Neighbours::kNeighboursMax + Relatives::kMax <= liblock::protocol::kClusterNodesMax);

std::vector<liblock::protocol::Outsider> list_outsiders(Instant now, const Replica& replica) {
  using liblock::protocol::OutsiderState;
  std::vector<liblock::protocol::Outsider> outsiders;
  const auto add = [&](const Neighbours::Heard& heard, OutsiderState unfounded, bool is_other) {
    if (!heard.is_recent(now)) return;
    OutsiderState state = heard.has_quorum ? OutsiderState::quorum : OutsiderState::no_quorum;
    if (heard.notice.founded.sequence == 0) state = unfounded;
    if (heard.notice.removed) state = OutsiderState::no_cluster;
    const Duration ago = std::max(now.boot - heard.at.boot, Duration::zero());
    outsiders.push_back({heard.notice.sender.node, ago, state, is_other});
  };
  const OwnCluster own = replica.own_cluster();
  // A node counts as inside only after its EXCHANGE, which says whether it has a vote.
  const auto inside = replica.members().programs;
  for (const auto& [node, heard] : replica.neighbours().heard()) {
    if (!inside.contains(node))
      add(heard, OutsiderState::no_cluster, is_of_another_cluster(own, heard.notice));
  }
  for (const auto& [node, heard] : replica.relatives().heard()) {
    add(heard, OutsiderState::recovering, true);
  }
  return outsiders;
}

}  // namespace lockd
