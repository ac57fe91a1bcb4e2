#include "lockd/shell/ring/distance_watch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "evs/distance.h"
#include "evs/flight_text.h"
#include "lockd/members/needed_lease.h"

namespace lockd {

void DistanceWatch::attend(base::Instant now, const evs::Node& node, base::Duration lease,
                           base::Duration margin) {
  if (now.boot < read_at_ + std::chrono::seconds(1)) return;
  read_at_ = now.boot;
  update(node.config(), node.status(now).peers, lease, margin);
}

void DistanceWatch::update(const evs::Config& ring, const std::vector<evs::PeerStatus>& peers,
                           base::Duration lease, base::Duration margin) {
  std::vector<base::Duration> round_trips;
  for (const evs::PeerStatus& peer : peers) {
    if (!peer.member) continue;
    round_trips.push_back(
        peer.link.value_or(evs::LinkStatus{}).round_trip.value_or(base::Duration{}));
  }
  // A single slow reading may be due to a pause.
  const base::Duration latest = evs::estimate_rotation(round_trips);
  const base::Duration rotation = std::min(latest, std::exchange(last_rotation_, latest));
  needed_ = needed_lease(ring, rotation, lease, margin);
  if (!needed_ || *needed_ <= logged_) return;
  logged_ = *needed_;
  log_.warning(
      "the nodes are too far apart for the lease; if one fails, programs on the others can lose "
      "their locks",
      {{"rotation", evs::in_words(rotation)},
       {"advice", "set lease_ms = " + std::to_string(logged_.count()) +
                      " in [timing] on every node, and restart them one at a time"}});
}

}  // namespace lockd
