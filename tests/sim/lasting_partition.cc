// Runs in which only a core of the nodes heals. The others stay down or cut off for good, and the
// core must come to rest without them. So the core must be able to grant locks by itself.
#include <algorithm>
#include <utility>
#include <vector>

#include "tests/sim/world.h"

namespace sim {

// While members change, a majority may be needed in several sets: in the newest one that a disk
// knows, in the one before it, and in every set that is on its way.
std::vector<lockd::MemberSetPtr> World::sets_that_may_count() const {
  std::vector<lockd::MemberSetPtr> sets = wished_;
  std::uint32_t newest = 0;
  for (const auto& machine : machines_) {
    const auto& record = machine->disk().record();
    if (is_foreign(*record)) continue;
    if (record->set) newest = std::max(newest, record->set->version);
    sets.push_back(record->set);
    for (const lockd::Attempt& attempt : record->attempts) {
      if (attempt.basis) sets.push_back(attempt.basis->set);
    }
    if (machine->running()) sets.push_back(machine->daemon().replica().members().wanted);
  }
  std::erase_if(sets, [&](const auto& set) { return !set || set->version + 1 < newest; });
  return sets;
}

bool World::can_be_core(const std::vector<bool>& core) const {
  if (!with_daemons()) return std::ranges::count(core, true) > 0;
  std::vector<lockd::Disk> disks;
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    const lockd::Record& record = *machines_[i]->disk().record();
    if (core[i] && record.role == lockd::RecordRole::voter)
      disks.push_back({node_id(i), record.store});
  }
  if (!options_.changes()) return disks.size() > options_.nodes / 2;
  const auto sets = sets_that_may_count();
  return !disks.empty() &&
         std::ranges::all_of(sets, [&](const auto& set) { return is_majority(*set, disks); });
}

// A founding needs all nodes, and nobody repairs a removed or foreign disk during the partition.
bool World::can_be_in_core(std::size_t node) const {
  if (!options_.changes()) return true;
  const lockd::Record& record = *machines_[node]->disk().record();
  const auto needs_all = [](const auto& attempt) { return attempt.basis && attempt.basis->by_all; };
  const auto has_it = [&](const auto& set) {
    return has_disk(*set, {node_id(node), record.store});
  };
  return record.role == lockd::RecordRole::voter && record.set != nullptr && !is_foreign(record) &&
         std::ranges::none_of(record.attempts, needs_all) &&
         std::ranges::all_of(sets_that_may_count(), has_it);
}

// If no node can be spared, everything heals.
void World::choose_core() {
  std::vector<bool> core(options_.nodes);
  for (std::size_t i = 0; i < core.size(); ++i) core[i] = can_be_in_core(i);
  if (!can_be_core(core)) return;
  const std::size_t first = random_.below(options_.nodes);
  std::uint64_t wanted = 1 + random_.below(options_.nodes);
  for (std::size_t i = 0; i < core.size() && wanted > 0; ++i) {
    std::vector<bool> fewer = core;
    fewer[(first + i) % core.size()] = false;
    if (!can_be_core(fewer)) continue;
    core = fewer;
    --wanted;
  }
  if (std::ranges::count(core, false) == 0) return;
  coverage_.add("fault.core");
  partition_lasts_ = true;
  core_ = core;
  for (std::size_t i = 0; i < core.size(); ++i) gone_[i] = !core[i] && random_.chance(1, 3);
  network_.isolate(core_);
}

// The administrator removes one member that will not come back. Then the members stay as they are.
void World::remove_absent_member() {
  if (members_right_ || !whole()) return;
  const std::vector<std::size_t> present = resting();
  for (const std::size_t node : present) {
    const lockd::Replica& replica = machines_[node]->daemon().replica();
    if (replica.awaits_change() || replica.members().wanted || !replica.members().done) return;
  }
  if (options_.change_every > Duration(0) && !std::exchange(removal_tried_, true)) {
    lockd::MemberWish removal;
    removal.kind = lockd::MemberWish::Kind::remove;
    removal.node =
        node_id(static_cast<std::size_t>(std::ranges::find(core_, false) - core_.begin()));
    const auto at = static_cast<std::size_t>(std::ranges::find(core_, true) - core_.begin());
    if (wish(at, removal)) return coverage_.add("members.removed_in_partition");
  }
  members_right_ = true;
}

}  // namespace sim
