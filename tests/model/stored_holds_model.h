// Visits every state of three nodes that store one minimum hold, with crashes between all steps,
// stale nodes, changes of the members and recoveries [safety rules 146 to 148, 150]. It leaves out
// time, which the simulator checks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace model::holds {

// Each of these breaks one rule.
enum class Flaw : std::uint8_t {
  none,
  one_disk_confirms,
  end_confirmed_at_once,
  reported_before_written,
  wanted_set_ignored,
  members_change_at_once,
  any_log_restores,
  versions_start_again,
};

struct Verdict {
  std::size_t states = 0;
  std::string fault;  // It is empty if the promises hold in all states.
};

// Stops at the first fault. No history draws more than `versions_max` versions, which is at most 7.
Verdict explore(Flaw flaw, std::uint8_t versions_max);

}  // namespace model::holds
