// The work of one command, and its bound (lock-table.md, "Work of one command"). Both are for tests
// and for the simulator, and never affect a result.
#pragma once

#include <algorithm>
#include <cstdint>

#include "dlm/lock.h"
#include "dlm/table.h"
#include "dlm/work.h"
#include "lockd/state/command.h"

namespace lockd {

struct CommandWork {
  dlm::Work locks;
  std::uint64_t others = 0;  // Visits to sessions, to users of lockspaces and to barriers.

  // The rights and holds that a PUBLISH names, or the rights of the nodes that depart.
  std::uint64_t rights = 0;

  // The most steps that a REVOKE walks in search of minimum holds, a RESUME among the waits of a
  // session, or the EXPIRE of a failure among the locks of its holder.
  std::uint64_t hold_search = 0;

  // What the state contained before the command.
  std::uint64_t sessions = 0;
  std::uint64_t lockspaces = 0;  // Joined ones.
  std::uint64_t parties = 0;     // Of barriers: places, and remembered late parties.

  std::uint64_t total() const { return locks.total() + others; }

  // The bound does not depend on the number of locks in the table. Each kind of work has a bound of
  // its own, and cannot borrow from another kind.
  std::uint64_t bound(std::uint64_t purge_step, std::uint64_t looks) const {
    // A command frees a step of locks, grants a step, and frees those that went to ended sessions.
    // A request for several locks is never divided, and each look can end one wait.
    const std::uint64_t changed = 4 * (purge_step + dlm::kMaxParts) + looks + rights;

    // A hold is sorted in among the other holds of its right, and between two samples of its
    // session. They are 32 locks apart on average.
    constexpr std::uint64_t kSortingOfHold = kHoldsMax + 1024;
    const std::uint64_t searched = looks + dlm::kLooksForEnd + dlm::kModes * sessions +
                                   kHoldsMax * locks.changed + kSortingOfHold * rights;

    const std::uint64_t visited = 8 * (sessions + 1) * (lockspaces + 1) * (parties + 1);
    return 2 * std::min(locks.changed, changed) + std::min(locks.searched, searched) +
           std::min(others, visited) + hold_search;
  }
};

}  // namespace lockd
