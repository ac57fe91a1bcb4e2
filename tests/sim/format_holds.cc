// An administrator holds the cluster format, sets nodes back, and confirms the update.
// HOLD: until then, no record names the new format [safety rule 107].
#include <algorithm>

#include "tests/sim/world.h"

namespace sim {

// Returns false if the administrator does something else.
bool World::undo_or_confirm_update() {
  const bool is_updated = std::ranges::all_of(machines_, &Machine::has_only_newest_version);
  const bool is_held = std::ranges::all_of(machines_, &Machine::holds_format);
  if (!is_held || (is_updated && random_.chance(1, 6))) return confirm_update_on_one_node();

  const std::size_t node = random_.below(machines_.size());
  Machine& machine = *machines_[node];
  if (!machine.running() || machine.paused || machine.leaving() ||
      !machine.has_only_newest_version() || !random_.chance(1, 3)) {
    return false;
  }
  coverage_.add(is_updated ? "hold.complete_update_undone" : "hold.partial_update_undone");
  machine.install_for_next_start(lockd::kOldestFormat);
  stop(node);
  return true;
}

bool World::confirm_update_on_one_node() {
  if (!std::ranges::all_of(machines_, &Machine::has_only_newest_version)) return false;
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    Machine& machine = *machines_[node];
    if (!machine.holds_format() || !machine.running() || machine.paused || machine.leaving())
      continue;
    acting_ = node;
    say(node, "no longer holds the format");
    coverage_.add(healed_ ? "hold.confirmed_at_end" : "hold.confirmed_under_faults");
    machine.confirm_update(now_);
    after_machine(node);
    return true;
  }
  return false;
}

void World::check_format_hold() {
  if (!std::ranges::all_of(machines_, &Machine::holds_format)) return;
  const auto is_new = [](const lockd::MemberSetPtr& set) {
    return set != nullptr && set->format > lockd::kOldestFormat;
  };
  const auto tries_new = [&](const lockd::Attempt& attempt) {
    return attempt.basis != nullptr && is_new(attempt.basis->set);
  };
  for (const auto& machine : machines_) {
    const auto& record = machine->disk().record();
    if (record && (is_new(record->set) || std::ranges::any_of(record->attempts, tries_new)))
      violations_.push_back(
          {"HOLD", "a record has the new format, although all nodes hold the old one"});
  }
}

}  // namespace sim
