#include "lockd/clients/recovery/fencing_targets.h"

#include "base/mutant.h"

namespace lockd {
namespace {

using base::FailureCause;
using liblock::protocol::Presence;

// The table forgets the orderly stop of a removed node, which must not be fenced for that. If a
// daemon has used the id on another machine, an entry could point to either.
Presence presence_of_member(const State& table, base::NodeId node) {
  const Machines::Node machines = table.machines().of(node);
  if (machines.recorded != 0 && machines.announced.machine != 0 &&
      machines.announced.machine != machines.recorded)
    return Presence::unknown;
  if (table.is_present(node)) return Presence::present;
  if (table.membership()->in_force->find(node) == nullptr) return Presence::unknown;
  return table.failures().stopped().contains(node) && !MUTANT("stopped_node_is_fenced")
             ? Presence::stopped
             : Presence::absent;
}

bool can_spare(const State& table, base::NodeId node, std::span<const Disk> here) {
  std::vector<Disk> others(here.begin(), here.end());
  std::erase_if(others, [&](const Disk& disk) { return disk.node == node; });
  return is_majority(*table.membership()->in_force, others) || MUTANT("reboot_ignores_quorum");
}

}  // namespace

Presence presence_of_holder(const State& table, SessionId id) {
  const Session& session = *table.find(id);
  if (table.failures().find(id)->holder == kNobody || !table.is_on_recorded_machine(session))
    return Presence::unknown;
  return presence_of_member(table, session.at.node);
}

std::vector<liblock::protocol::FencingTarget> fencing_targets(const State& table, SessionId id,
                                                              base::NodeId self,
                                                              std::span<const Disk> here) {
  const Failure& failure = *table.failures().find(id);
  const bool may_reboot = table.stage_of(id) == base::FailureStage::fencing &&
                          (!failure.abandoned || MUTANT("abandoned_lock_causes_reboot")) &&
                          !MUTANT("returned_never_fenced");
  std::vector<liblock::protocol::FencingTarget> targets;
  const auto consider = [&](base::NodeId node, Presence presence) {
    const bool is_present = presence == Presence::present;
    if (node != self &&
        (is_present ? may_reboot && can_spare(table, node, here) : presence == Presence::absent))
      targets.push_back({node, is_present});
  };
  if (!MUTANT("no_fencing_after_cold")) {
    for (const base::NodeId node : failure.awaited) consider(node, presence_of_member(table, node));
  }
  // An orderly stop spares the node only until it returns.
  if (!failure.harmless &&
      (failure.cause == FailureCause::lost || failure.cause == FailureCause::stopped))
    consider(table.find(id)->at.node, presence_of_holder(table, id));
  return targets;
}

}  // namespace lockd
