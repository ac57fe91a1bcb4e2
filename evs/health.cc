#include "evs/health.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/mutant.h"
#include "evs/codec.h"
#include "evs/distance.h"

namespace evs {

void Health::start_heartbeats(Instant now) {
  if (!heartbeat_at_) heartbeat_at_ = now.boot;
}

void Health::on_heartbeat(Instant now, const HeartbeatMessage& heartbeat) {
  const LinkMonitor::Arrival arrival = links_.take(now.boot, heartbeat);
  ++statistics_.heartbeats_received;
  if (arrival == LinkMonitor::Arrival::late) ++statistics_.heartbeats_late;
  if (arrival == LinkMonitor::Arrival::other_timeouts) ++statistics_.heartbeats_other_interval;
}

std::optional<Processor> Health::on_heartbeat_timeout(Instant now,
                                                      const StallBudget::Sample& sample) {
  heartbeat_at_ = now.boot + config_.heartbeat_interval();
  const Sequence before = sample.ring == sampled_.ring ? sampled_.delivered : 0;
  links_.note_traffic(sample.delivered - std::min(before, sample.delivered));
  sampled_ = sample;
  const bool stalled = stall_budget_.is_stalled(now.boot, sample);
  send_heartbeat(now, stalled);
  if (!config_.uses_heartbeats()) return std::nullopt;
  probation_.review(now.boot, links_, ring_->members, members_to_reach(now.boot));

  const NodeMask alive = config_.mask_of(candidates_.alive());
  if ((std::exchange(alive_at_heartbeat_, alive) & ~alive) != 0) {
    stall_budget_.forgive();
    last_failure_at_ = now.boot;
  }
  const std::vector<Processor> suspects =
      suspects_of_delay(now.boot, stall_budget_.has_unpaid_stall());
  join_repeated_ = false;
  if (suspects.empty()) {
    stall_budget_.refill();
    return std::nullopt;
  }
  const auto relapsed = [&](const Processor& one) { return probation_.has_relapsed(one.node); };
  const std::vector<Processor> sick =
      stall_budget_.charge(suspects, std::ranges::all_of(suspects, relapsed));
  if (sick.empty()) return std::nullopt;
  fail_for_bad_links(sick);
  return sick.front();
}

// A lost Join delays a new ring by less than the samples can see, but frequent ring changes add up.
// Distant nodes repeat their Joins even if none is lost.
void Health::on_join_repeated() {
  join_repeated_ = !is_distant() && !MUTANT("lost_joins_are_free");
}

// Returns the nodes to charge for the last heartbeat interval. A delay that is shorter than a stall
// counts only against a lossy node. A slow sample can also come from load, so it spares a link that
// is still usable. A repeated Join is direct evidence of a missing answer, and does not.
std::vector<Processor> Health::suspects_of_delay(Duration now, bool stalled) const {
  if (!stalled && !join_repeated_ && !stall_budget_.was_slow()) return {};
  std::vector<Processor> suspects = find_core(now).suspects_of_stall(candidates_.alive());
  // A node that has just returned loads the table, which by itself can stall a slow ring.
  std::erase_if(suspects,
                [&](const Processor& one) { return links_.has_recovered(now, one.node); });
  if (stalled) return suspects;
  std::erase_if(suspects, [&](const Processor& one) {
    const bool usable = links_.grade(now, config_.self, one.node) >= LinkGrade::usable;
    return !links_.is_lossy(now, one.node) || (usable && !join_repeated_);
  });
  return suspects;
}

// Some links lose only large datagrams. While the ring stalls, or another node could join it,
// heartbeats have the full size, so that such a link is seen to be down.
void Health::send_heartbeat(Instant now, bool stalled) {
  const NodeMask others = all_of(config_.nodes.size()) & ~config_.mask_of(self_.node);
  const NodeMask to = config_.uses_heartbeats() ? others : links_.asking(now.boot);
  if (to == 0) {
    if (!config_.uses_heartbeats()) heartbeat_at_.reset();
    return;
  }
  HeartbeatMessage heartbeat = links_.next_heartbeat(now.boot, self_);
  const bool hears_outsider = (links_.heard(now.boot) & ~config_.mask_of(ring_->members)) != 0;
  if ((stalled || hears_outsider) && !MUTANT("heartbeats_stay_small")) {
    heartbeat.padding = config_.datagram_bytes_max - encode(heartbeat).size();
  }
  ++statistics_.heartbeats_sent;
  outbox_.send_to_nodes(to, encode(heartbeat));
}

bool Health::has_majority() const {
  return config_.is_majority(config_.mask_of(ring_->members));
}

bool Health::is_distant() const {
  return config_.uses_heartbeats() && links_.rotation(ring_->members) >= kDistantRotation;
}

bool Health::fail_silent_nodes(Duration now) {
  if (!protects_majority() || MUTANT("distant_ring_waits_for_dead_node")) return false;
  const Duration timeouts = silence_limit(config_, {});
  // The leases would not outlast several failures in a row if each of them got the full time.
  constexpr int kSilentIntervals = 4;
  const bool follows_failure = last_failure_at_ && now - *last_failure_at_ < timeouts &&
                               !MUTANT("each_failure_gets_full_time");
  const Duration limit = follows_failure ? kSilentIntervals * config_.heartbeat_interval()
                                         : silence_limit(config_, links_.rotation(ring_->members));
  if (limit == timeouts) return false;  // The ordinary time-outs apply.
  const Core core = find_core(now);
  if (!core.exists()) return false;
  const std::vector<Candidate> before = candidates_.sets();
  for (const Processor& candidate : candidates_.silent()) {
    if (links_.is_current(candidate) && links_.is_silent(now, candidate.node, limit, core.nodes()))
      candidates_.fail(candidate);
  }
  reporter_.candidates(ring_->id, before, Reason::silent);
  return candidates_.sets() != before;
}

// A ring without a majority looks for one among all nodes that have not failed in this round.
// If the round cannot yield a core any more, it should at least keep the nodes of a later one
// together.
Core Health::find_core(Duration now) const {
  NodeMask failed = 0;
  for (const Candidate& candidate : candidates_.sets()) {
    if (candidate.failed) failed |= config_.mask_of(candidate.processor.node);
  }
  const NodeMask alive = config_.mask_of(candidates_.alive());
  const NodeMask ring = config_.mask_of(ring_->members);
  const Core core(config_, links_, now, has_majority() ? alive : alive | ~failed, ring);
  if (core.exists() || MUTANT("spoilt_round_has_no_core")) return core;
  return {config_, links_, now, all_of(config_.nodes.size()), ring};
}

void Health::fail_for_bad_links(const std::vector<Processor>& sick) {
  const std::vector<Candidate> before = candidates_.sets();
  for (const Processor& processor : sick) candidates_.fail(processor);
  statistics_.sick_nodes_removed += sick.size();
  reporter_.candidates(ring_->id, before, Reason::bad_links);
}

// A time-out points at the place where the ring stopped, which need not be the node that stopped
// it. If it points only at trusted nodes, the suspects of the core fail in their place. Returns the
// nodes that the caller must fail.
std::vector<Processor> Health::redirect_blame(Duration now, std::vector<Processor> accused) {
  const Core core = find_core(now);
  if (!core.exists() || MUTANT("core_is_blamed")) return accused;
  std::vector<Processor> untrusted = accused;
  std::erase_if(untrusted, [&](const Processor& one) {
    return core.standing(one) == Core::Standing::trusted;
  });
  if (!untrusted.empty() || accused.empty()) return untrusted;
  const std::vector<Processor> suspects = core.suspects(candidates_.alive());
  if (suspects.empty()) return accused;
  fail_for_bad_links(suspects);
  return {};
}

// The other nodes that the Join declares failed, and that have not failed here.
std::vector<Processor> Health::accused_by(const JoinMessage& join) const {
  std::vector<Processor> accused;
  for (const auto& [processor, failed] : join.candidates) {
    const bool third = processor.node != join.sender.node && processor.node != self_.node;
    if (failed && third && !candidates_.has_failed(processor)) accused.push_back(processor);
  }
  return accused;
}

// A node that wakes from a pause reads old Joins, and may conclude that a healthy node has failed.
bool Health::outsider_accuses_member(const JoinMessage& join) const {
  if (ring_->contains(join.sender) || !has_majority() || MUTANT("outsider_believed")) return false;
  return std::ranges::any_of(accused_by(join),
                             [&](const Processor& accused) { return ring_->contains(accused); });
}

bool Health::accuses_healthier_node(Duration now, const JoinMessage& join) const {
  std::vector<Processor> accused = accused_by(join);
  // A member that has heard a new life of a node knows better than the heartbeats of the old one.
  const auto has_restarted = [&](const Processor& one) {
    return std::ranges::any_of(join.candidates, [&](const Candidate& other) {
      return other.processor.node == one.node && other.processor != one;
    });
  };
  if (ring_->contains(join.sender) && !MUTANT("news_of_a_restart_is_an_accusation"))
    std::erase_if(accused, has_restarted);
  // The members apply a removal one after another. The first of them declares the node failed, and
  // the others repeat that.
  const auto is_removed = [&](const Processor& one) {
    return std::ranges::any_of(ring_->members, [&](const Processor& member) {
      return links_.has_removed(member.node, one.node);
    });
  };
  if (!MUTANT("removal_is_an_accusation")) std::erase_if(accused, is_removed);
  if (accused.empty() || MUTANT("accuser_believed")) return false;
  const Core core = find_core(now);
  return std::ranges::any_of(accused, [&](const Processor& one) {
    // While links heal, an outside node can enter the steady majority before a member does.
    if (!ring_->contains(one) && !MUTANT("steady_outsider_outranks_member"))
      return core.standing(one) > core.standing(join.sender);
    return core.outranks(one, join.sender);
  });
}

// A node on probation must reach every member. But a ring can stand although its members are no
// core, as long as the token avoids their dead links. Such members cannot keep a core from forming.
std::vector<Processor> Health::members_to_reach(Duration now) const {
  std::vector<Processor> members = ring_->members;
  const NodeMask ring = config_.mask_of(members);
  const NodeMask outsiders = links_.heard(now) & ~ring;
  if (outsiders == 0) return members;
  if (Core(config_, links_, now, ring, ring).exists()) return members;
  const Core wider(config_, links_, now, ring | outsiders, ring);
  if (!wider.exists() || MUTANT("broken_ring_keeps_core_apart")) return members;
  std::erase_if(members, [&](const Processor& member) {
    return wider.standing(member) == Core::Standing::outside;
  });
  return members;
}

// A ring without a majority has nothing to protect.
bool Health::on_probation(Duration now, base::NodeId node) const {
  if (!config_.uses_heartbeats() || MUTANT("no_probation")) return false;
  return (has_majority() || MUTANT("probation_without_majority")) && probation_.holds(now, node);
}

// The pauses of Readmission remain for rings that have no heartbeats, or no majority in reach.
bool Health::ignores(Duration now, base::NodeId node) const {
  if (on_probation(now, node)) return true;
  if (protects_majority()) return closed_until_ && now < *closed_until_;
  if (config_.uses_heartbeats() && readmission_.throttled(now, node) &&
      !MUTANT("failed_rounds_are_not_throttled"))
    return true;
  return readmission_.barred(now, node, ring_->size()) &&
         (!find_core(now).exists() || MUTANT("fragments_bar_each_other"));
}

// The members of another ring may join only together. If the wait after one failed merge made the
// next one fail, they would take turns on probation for ever. A ring that has lost its majority
// needs every node, even before it has declared the silent members failed.
bool Health::refuses_in_gather(Duration now, base::NodeId node) const {
  const NodeMask living = links_.heard(now) | config_.mask_of(self_.node);
  const bool is_needed = !config_.is_majority(living & config_.mask_of(ring_->members)) &&
                         !MUTANT("dead_majority_enforces_probation");
  const bool may_join_early =
      is_needed || (probation_.waits_after_failed_merge(node) && !MUTANT("probations_alternate"));
  return (on_probation(now, node) && !may_join_early) || has_dead_link_to_member(now, node);
}

// A node that was away does not hear a member that was added meanwhile, and could never agree with
// it.
bool Health::hears_members(Duration now, base::NodeId outsider,
                           const std::vector<base::NodeId>& heard) const {
  if (!protects_majority() || MUTANT("outsider_need_not_hear_all")) return true;
  return std::ranges::all_of(members_to_reach(now), [&](const Processor& member) {
    return member.node == outsider || std::ranges::binary_search(heard, member.node);
  });
}

// Once such a node is in the ring, the member at the other end of its dead link may fail in its
// place. An outsider with no usable link is exempt, because it may have just started. Members that
// this node cannot reach are skipped, because they may have died.
bool Health::has_dead_link_to_member(Duration now, base::NodeId outsider) const {
  if (!protects_majority() || ring_->index_of(outsider) || MUTANT("outsiders_displace_member"))
    return false;
  bool usable = false;
  bool dead = false;
  for (const Processor& member : members_to_reach(now)) {
    const bool may_be_dead = candidates_.has_failed(member) ||
                             links_.grade(now, self_.node, member.node) < LinkGrade::usable;
    if (may_be_dead && !MUTANT("dead_member_keeps_outsider_out")) continue;
    const LinkGrade grade = links_.grade(now, outsider, member.node);
    usable |= grade >= LinkGrade::usable;
    dead |= grade == LinkGrade::down;
  }
  return dead && (usable || MUTANT("starting_node_has_dead_links"));
}

void Health::on_install(Duration now, const Ring& next) {
  readmission_.installed(now, next.id, candidates_.sets(), next.members);
  if (!config_.uses_heartbeats() || !config_.is_majority(config_.mask_of(next.members))) return;
  // The leases must be renewed between two ring changes, because they would not outlast both.
  constexpr int kClosedRotations = 6;
  const Duration rotation = links_.rotation(next.members);
  if (rotation >= kDistantRotation && !MUTANT("distant_ring_admits_at_once"))
    closed_until_ = now + kClosedRotations * rotation;
  NodeMask refused = 0;  // The outside nodes that tried to join.
  for (const auto& [processor, failed] : candidates_.sets()) {
    if (failed && !ring_->index_of(processor.node) && !next.index_of(processor.node))
      refused |= config_.mask_of(processor.node);
  }
  for (const auto& [processor, failed] : candidates_.sets()) {
    if (!failed || config_.mask_of(processor.node) == 0 || processor.node == self_.node) continue;
    // A node that was away may name a life that ended long ago.
    if (next.index_of(processor.node) && !ring_->contains(processor)) continue;
    const bool merge_failed =
        std::popcount(refused) > 1 && (refused & config_.mask_of(processor.node)) != 0;
    probation_.dropped_out(now, processor, reporter_.recorder().why_failed(processor),
                           merge_failed);
  }
}

void Health::on_nodes_changed(const std::vector<base::NodeId>& before) {
  alive_at_heartbeat_ = renumbered(alive_at_heartbeat_, before, config_.nodes);
  links_.prune();
}

void Health::announce_removal(Instant now) {
  if (config_.uses_heartbeats()) send_heartbeat(now, false);
}

}  // namespace evs
