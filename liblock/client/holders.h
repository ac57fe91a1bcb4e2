// Tells the locks of programs from the entries that the cluster itself puts into its table.
#pragma once

#include <algorithm>
#include <cstdint>

#include "liblock/protocol/messages.h"

namespace liblock {

enum class HolderKind : std::uint8_t {
  program,
  minimum_hold,
  daemon,  // A failed node's cached lock, a placeholder, or a reservation during a cold start.
};

// Takes a ShowLock or a LockWatched. A pid of 0 alone proves nothing, because a program may run in
// another PID namespace than its daemon. Events do not describe minimum holds, so they count as
// the daemon's there.
HolderKind holder_kind(const auto& lock) {
  if (lock.pid == 0 && (lock.command.empty() || lock.command == "lockd")) return HolderKind::daemon;
  if constexpr (requires { lock.flags; }) {
    if (lock.command == "minimum hold" && (lock.flags & base::lock_flag::head_of_queue) != 0)
      return HolderKind::minimum_hold;
  }
  return HolderKind::program;
}

// Whether the page has only NL locks, so that the holders that matter may be on the next one.
inline bool holders_follow(const protocol::ShowPage& page) {
  const auto blocks_nobody = [](const protocol::ShowLock& lock) {
    return lock.granted && lock.mode == protocol::Mode::nl;
  };
  return page.more && !page.locks.empty() && std::ranges::all_of(page.locks, blocks_nobody);
}

}  // namespace liblock
