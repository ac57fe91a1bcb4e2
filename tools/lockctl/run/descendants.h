// The descendants of the calling process, as /proc shows them. The list is complete if the caller
// is a child subreaper (prctl(2)), because it then adopts all orphaned descendants.
#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace tools::lockctl {

struct Descendant {
  pid_t pid = 0;
  pid_t parent = 0;
  pid_t group = 0;
  pid_t session = 0;
  std::uint64_t started = 0;  // Distinguishes processes that reuse a pid.
  bool ended = false;         // A zombie.
  bool dying = false;         // Killed but not yet gone; it runs no more code of its own.

  friend bool operator==(const Descendant& a, const Descendant& b) {
    return a.pid == b.pid && a.started == b.started;
  }
};

// Returns the live descendants, and also zombies if `with_ended` is set. Empty without /proc.
std::vector<Descendant> descendants(bool with_ended = false, pid_t root = ::getpid());

// Returns nothing if /proc does not show the process.
std::optional<Descendant> look_at(pid_t pid);

// Signals exactly these processes, never others that have reused their pids. Dying processes are
// skipped. Returns the number signalled.
std::size_t send_signal(const std::vector<Descendant>& processes, int signal);

}  // namespace tools::lockctl
