// Sends and receives heartbeats, and removes the nodes that stall the ring for too long.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

void Member::use_heartbeats(Instant now, bool use) {
  config_.heartbeats = use;
  if (config_.uses_heartbeats()) start_heartbeats(now);
}

void Member::start_heartbeats(Instant now) {
  if (!heartbeat_at_ && !std::holds_alternative<Left>(state_)) heartbeat_at_ = now.boot;
}

// A node that does not use heartbeats still answers them. It may not know the cluster's format yet,
// and without its heartbeats the others would take it for sick.
void Member::on_heartbeat(Instant now, const HeartbeatMessage& heartbeat) {
  const LinkMonitor::Arrival arrival = links_.take(now.boot, heartbeat);
  ++statistics_.heartbeats_received;
  if (arrival == LinkMonitor::Arrival::late) ++statistics_.heartbeats_late;
  if (arrival == LinkMonitor::Arrival::other_timeouts) ++statistics_.heartbeats_other_interval;
  if (heartbeat.asks) start_heartbeats(now);
}

void Member::on_heartbeat_timeout(Instant now) {
  heartbeat_at_ = now.boot + config_.heartbeat_interval();
  const bool stalled = stall_budget_.is_stalled(now.boot, sample_ring(now));
  send_heartbeat(now, stalled);
  if (!config_.uses_heartbeats()) return;
  probation_.review(now.boot, links_, ring_->members, members_to_reach(now.boot));

  const NodeMask alive = mask_of(candidates_.alive());
  if ((std::exchange(alive_at_heartbeat_, alive) & ~alive) != 0) stall_budget_.forgive();
  std::vector<Processor> suspects;
  if (stalled || stall_budget_.was_slow())
    suspects = find_core(now.boot).suspects_of_stall(candidates_.alive());
  if (!stalled)
    std::erase_if(suspects,
                  [&](const Processor& one) { return !links_.is_lossy(now.boot, one.node); });
  if (suspects.empty()) return stall_budget_.refill();
  const auto relapsed = [&](const Processor& one) { return probation_.has_relapsed(one.node); };
  const std::vector<Processor> sick =
      stall_budget_.charge(suspects, std::ranges::all_of(suspects, relapsed));
  if (sick.empty()) return;
  fail_for_bad_links(sick);
  enter_gather(now, Reason::bad_links, sick.front());
}

// Some links lose only large datagrams. While the ring stalls, or another node could join it,
// heartbeats have the full size, so that such a link is seen to be down.
void Member::send_heartbeat(Instant now, bool stalled) {
  const NodeMask others = all_of(config_.nodes.size()) & ~mask_of(self_.node);
  const NodeMask to = config_.uses_heartbeats() ? others : links_.asking(now.boot);
  if (to == 0) {
    if (!config_.uses_heartbeats()) heartbeat_at_.reset();
    return;
  }
  HeartbeatMessage heartbeat = links_.next_heartbeat(now.boot, self_);
  const bool hears_outsider = (links_.heard(now.boot) & ~mask_of(ring_->members)) != 0;
  if ((stalled || hears_outsider) && !MUTANT("heartbeats_stay_small")) {
    heartbeat.padding = config_.datagram_bytes_max - encode(heartbeat).size();
  }
  ++statistics_.heartbeats_sent;
  transmits_.push_back({to, encode(heartbeat)});
}

StallBudget::Sample Member::sample_ring(Instant now) const {
  const auto* state = std::get_if<Operational>(&state_);
  const std::vector<Processor> alive = candidates_.alive();
  StallBudget::Sample sample;
  sample.forming = state == nullptr;
  sample.ring = ring_->id;
  sample.delivered = ring_->delivered;
  sample.highest = ring_->store.highest();
  sample.has_queued = !send_queue_.empty();
  sample.packets_sent = statistics_.packets_sent;
  if (state != nullptr && state->pass.retransmit_at) {
    sample.token_unanswered = now.boot - state->pass.passed_at.boot;
  }
  sample.members = alive.size();
  sample.round_trip = links_.longest_round_trip(mask_of(alive));
  return sample;
}

}  // namespace evs
