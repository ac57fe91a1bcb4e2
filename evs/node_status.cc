#include "evs/node_status.h"

#include <algorithm>

#include "evs/member.h"

namespace evs {

void RotationTimes::add(base::Duration rotation) {
  average = longest == Duration::zero() ? rotation : average + (rotation - average) / 16;
  last = rotation;
  longest = std::max(longest, rotation);
  std::rotate(recent.begin(), recent.begin() + 1, recent.end());
  recent.back() = rotation;
}

base::Duration RotationTimes::shortest() const {
  return *std::min_element(recent.begin(), recent.end());
}

NodeStatus Member::status(Instant now) const {
  NodeStatus status;
  if (const auto* state = std::get_if<Operational>(&state_))
    status.rotation = state->ordering.rotation();
  status.highest = ring_->store.highest();
  status.received = ring_->store.received();
  status.stable = ring_->stable();
  status.delivered = ring_->delivered;
  status.stored = status.highest - ring_->store.discarded();
  status.personal_window = tokens_.windows().personal();
  status.rotation_window = tokens_.windows().rotation();
  status.accelerated_window = tokens_.windows().accelerated();
  status.waiting_messages = send_queue_.messages();
  status.waiting_bytes = send_queue_.bytes();
  for (std::size_t i = 0; i < config_.nodes.size(); ++i) {
    PeerStatus peer;
    peer.node = config_.nodes[i];
    if (const auto index = ring_->index_of(peer.node)) {
      peer.member = ring_->members[*index];
      peer.acknowledged = ring_->acknowledged[*index];
    }
    if (const auto heard = acquaintances_.last_heard(peer.node)) peer.heard = now.boot - *heard;
    peer.barred = health_.ignores(now.boot, peer.node);
    if (config_.uses_heartbeats() && peer.node != self_.node) {
      peer.link = health_.links().status(now.boot, peer.node);
      peer.barred = peer.barred && !peer.member;
      if (peer.barred && health_.on_probation(now.boot, peer.node))
        peer.probation = health_.probation().status(now.boot, peer.node);
    }
    status.peers.push_back(peer);
  }
  return status;
}

}  // namespace evs
