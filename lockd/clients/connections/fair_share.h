// Applies the rule by which users share locks (lockd/state/shares.h) to the tables of one daemon:
// connections, EVS instances, watchers and the links of agents.
#pragma once

#include <cstddef>

#include "base/mutant.h"
#include "lockd/state/shares.h"

namespace lockd {

// Returns whether a user or agent that has `own` of the `taken` entries may have one more. Root has
// room outside these tables, so the part that the rule reserves goes to those who have nothing yet.
// That also keeps every entry usable when the configured limit is small.
inline bool is_within_share(std::size_t limit, std::size_t taken, std::size_t own) {
  const bool may_use_reserve = own == 0 || MUTANT("shares_of_daemon_ignored");
  return lets_take(limit, taken, 1, may_use_reserve, [own] { return own; });
}

}  // namespace lockd
