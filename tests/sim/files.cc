// People who put wrong files on a machine of a founded cluster: an old or half-edited list of
// nodes, or the list and the record of another cluster that has the same key. None of them may harm
// the others [safety rules 43, 44].
#include <algorithm>
#include <memory>
#include <utility>

#include "tests/sim/world.h"

namespace sim {

namespace {

// No machine has this id, so no ring of the simulated cluster is named after it.
constexpr base::NodeId kForeignFounder{30};

}  // namespace

bool is_foreign(const lockd::Record& record) {
  return record.set != nullptr && record.set->founded.representative == kForeignFounder;
}

// The only disk that knew of the founding is lost, and the file of this machine is wrong. Files
// have to be equal until a cluster is founded [safety rule 27].
bool World::has_to_found_again(std::size_t node) const {
  const auto knows_cluster = [](const auto& machine) {
    const auto& record = machine->disk().record();
    return record && record->set != nullptr && !is_foreign(*record);
  };
  return options_.wrong_files && std::ranges::none_of(machines_, knows_cluster) &&
         !machines_[node]->lists(all_listed(options_));
}

// While the machine is down. The list stays as it is when everything has healed.
void World::change_file(std::size_t node) {
  const bool founded = std::ranges::any_of(
      machines_, [](const auto& machine) { return machine->disk().record()->set != nullptr; });
  if (!options_.wrong_files || !founded || !random_.chance(1, 2)) return;
  coverage_.add("files.wrong");
  std::vector<lockd::ReplicaNode> listed = all_listed(options_);
  const auto leave_out = [&](const auto& is_missing) {
    std::erase_if(listed,
                  [&](const auto& one) { return one.id != node_id(node) && is_missing(one); });
  };
  const std::uint64_t kind = random_.below(3);
  if (kind == 0) {
    coverage_.add("files.old");
    const base::NodeId first_new = node_id(random_.below(machines_.size()));
    leave_out([&](const auto& one) { return one.id >= first_new; });
  } else if (kind == 1) {
    coverage_.add("files.half_edited");
    leave_out([&](const auto&) { return random_.chance(1, 4); });
    listed[random_.below(listed.size())].votes += static_cast<std::uint32_t>(1 + random_.below(5));
  } else {
    coverage_.add("files.foreign");
    leave_out([&](const auto&) { return random_.chance(1, 3); });
    listed.push_back({kForeignFounder, 1, false});
    if (may_lose_disk(node) && random_.chance(1, 2)) bring_foreign_disk(node, listed);
  }
  std::string text = "its file lists";
  for (const auto& one : listed)
    text += " " + base::to_string(one.id) + ":" + std::to_string(one.votes);
  say(node, text);
  machines_[node]->list(std::move(listed));
}

// The other members of that cluster are not here, so it grants nothing. Its epochs may have higher
// numbers than ours.
void World::bring_foreign_disk(std::size_t node, const std::vector<lockd::ReplicaNode>& listed) {
  coverage_.add("files.foreign_record");
  say(node, "has the disk of another cluster");
  Machine& machine = *machines_[node];
  machine.new_disk(lockd::RecordRole::voter);
  auto set = std::make_shared<lockd::MemberSet>();
  set->id = random_.u64();
  set->founded = {1, kForeignFounder, random_.u64()};
  // In a run with a hold, only the product could have written the new format.
  set->format = options_.format_held ? lockd::kOldestFormat : lockd::kNewestFormat;
  for (const lockd::ReplicaNode& one : listed) {
    lockd::Member member;
    member.id = one.id;
    member.store.fill(0xff);
    if (one.id == node_id(node)) member.store = machine.disk().record()->store;
    set->members.push_back(member);
  }
  machine.was_active(1 + random_.below(20), set);
}

}  // namespace sim
