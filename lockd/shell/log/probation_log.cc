#include "lockd/shell/log/probation_log.h"

#include <algorithm>

#include "evs/flight_text.h"

namespace lockd {

void ProbationLog::attend(base::Instant now, const evs::Node& node) {
  const std::uint64_t installs = node.statistics().installs;
  if (installs == installs_ && now.boot < read_at_ + kInterval) return;
  installs_ = installs;
  read_at_ = now.boot;
  update(now.boot, node.status(now).peers);
}

void ProbationLog::update(base::Duration now, const std::vector<evs::PeerStatus>& peers) {
  // A flickering link lifts and renews a probation many times, so it counts as over only when the
  // node is a member again. A further relapse shows that it was one since the previous call.
  std::erase_if(logged_, [&](const auto& entry) {
    const auto& [node, logged] = entry;
    const auto peer = std::ranges::find(peers, node, &evs::PeerStatus::node);
    if (peer != peers.end() && !peer->member) {
      if (!peer->probation || peer->probation->relapses <= logged.relapses) return false;
    }
    log_.info("a node is no longer on probation",
              {{"node", base::value(node)}, {"after", evs::in_words(now - logged.began)}});
    return true;
  });
  for (const evs::PeerStatus& peer : peers) {
    if (!peer.probation) continue;
    const Logged logged{now - peer.probation->elapsed, peer.probation->relapses};
    if (logged_.insert_or_assign(peer.node, logged).second)
      log_beginning(peer.node, *peer.probation);
  }
}

void ProbationLog::log_beginning(base::NodeId node, const evs::ProbationStatus& probation) const {
  const LogFields fields = {{"node", base::value(node)},
                            {"cause", evs::drop_out(probation.reason).clause},
                            {"relapses", probation.relapses},
                            {"advice", "lockctl why shows its link and how long it must wait"}};
  // A node that drops out once, for example in a reboot, is routine.
  if (probation.relapses > 0 || probation.reason == evs::Reason::bad_links) {
    log_.warning("a node is on probation", fields);
  } else {
    log_.info("a node is on probation", fields);
  }
}

}  // namespace lockd
