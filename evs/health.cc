// Decides which candidate fails when the ring is in trouble, and which nodes the ring ignores
// (docs/protocol.md, "Sick nodes").
#include <algorithm>

#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

bool Member::has_majority() const {
  return config_.is_majority(mask_of(ring_->members));
}

// A ring without a majority looks for one among all nodes that have not failed in this round.
// If the round cannot yield a core any more, it should at least keep the nodes of a later one
// together.
Core Member::find_core(Duration now) const {
  NodeMask failed = 0;
  for (const Candidate& candidate : candidates_.sets()) {
    if (candidate.failed) failed |= mask_of(candidate.processor.node);
  }
  const NodeMask alive = mask_of(candidates_.alive());
  const NodeMask ring = mask_of(ring_->members);
  const Core core(config_, links_, now, has_majority() ? alive : alive | ~failed, ring);
  if (core.exists() || MUTANT("spoilt_round_has_no_core")) return core;
  return {config_, links_, now, all_of(config_.nodes.size()), ring};
}

void Member::fail_for_bad_links(const std::vector<Processor>& sick) {
  const std::vector<Candidate> before = candidates_.sets();
  for (const Processor& processor : sick) candidates_.fail(processor);
  statistics_.sick_nodes_removed += sick.size();
  tell_candidates(before, Reason::bad_links);
}

// A time-out points at the place where the ring stopped, which need not be the node that stopped
// it. If it points only at trusted nodes, the suspects of the core fail in their place. Returns the
// nodes that the caller must fail.
std::vector<Processor> Member::redirect_blame(Duration now, std::vector<Processor> accused) {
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
std::vector<Processor> Member::accused_by(const JoinMessage& join) const {
  std::vector<Processor> accused;
  for (const auto& [processor, failed] : join.candidates) {
    const bool third = processor.node != join.sender.node && processor.node != self_.node;
    if (failed && third && !candidates_.has_failed(processor)) accused.push_back(processor);
  }
  return accused;
}

// A node that wakes from a pause reads old Joins, and may conclude that a healthy node has failed.
bool Member::outsider_accuses_member(const JoinMessage& join) const {
  if (ring_->contains(join.sender) || !has_majority() || MUTANT("outsider_believed")) return false;
  return std::ranges::any_of(accused_by(join),
                             [&](const Processor& accused) { return ring_->contains(accused); });
}

bool Member::accuses_healthier_node(Duration now, const JoinMessage& join) const {
  std::vector<Processor> accused = accused_by(join);
  // A member that has heard a new life of a node knows better than the heartbeats of the old one.
  const auto has_restarted = [&](const Processor& one) {
    return std::ranges::any_of(join.candidates, [&](const Candidate& other) {
      return other.processor.node == one.node && other.processor != one;
    });
  };
  if (ring_->contains(join.sender) && !MUTANT("news_of_a_restart_is_an_accusation"))
    std::erase_if(accused, has_restarted);
  if (accused.empty() || MUTANT("accuser_believed")) return false;
  const Core core = find_core(now);
  return std::ranges::any_of(accused, [&](const Processor& one) {
    return core.standing(one) > core.standing(join.sender);
  });
}

// A node on probation must reach every member. But a ring can stand although its members are no
// core, as long as the token avoids their dead links. Such members cannot keep a core from forming.
std::vector<Processor> Member::members_to_reach(Duration now) const {
  std::vector<Processor> members = ring_->members;
  const NodeMask ring = mask_of(members);
  const NodeMask outsiders = links_.heard(now) & ~ring;
  if (outsiders == 0 || !probation_.has_records()) return members;
  if (Core(config_, links_, now, ring, ring).exists()) return members;
  const Core wider(config_, links_, now, ring | outsiders, ring);
  if (!wider.exists() || MUTANT("broken_ring_keeps_core_apart")) return members;
  std::erase_if(members, [&](const Processor& member) {
    return wider.standing(member) == Core::Standing::outside;
  });
  return members;
}

// A ring without a majority has nothing to protect.
bool Member::on_probation(Duration now, base::NodeId node) const {
  if (!config_.uses_heartbeats() || MUTANT("no_probation")) return false;
  return (has_majority() || MUTANT("probation_without_majority")) && probation_.holds(now, node);
}

// The pauses of Readmission remain for rings that have no heartbeats, or no majority in reach.
bool Member::ignores(Duration now, base::NodeId node) const {
  if (on_probation(now, node)) return true;
  if (config_.uses_heartbeats() && has_majority()) return false;
  return readmission_.barred(now, node, ring_->size()) &&
         (!find_core(now).exists() || MUTANT("fragments_bar_each_other"));
}

// Called at an install, before the new ring replaces the old one.
void Member::start_probations(Duration now, const Ring& next) {
  if (!config_.uses_heartbeats() || !config_.is_majority(mask_of(next.members))) return;
  for (const auto& [processor, failed] : candidates_.sets()) {
    if (!failed || mask_of(processor.node) == 0 || processor.node == self_.node) continue;
    // A node that was away may name a life that ended long ago.
    if (next.index_of(processor.node) && !ring_->contains(processor)) continue;
    probation_.dropped_out(now, processor, recorder_.why_failed(processor));
  }
}

}  // namespace evs
