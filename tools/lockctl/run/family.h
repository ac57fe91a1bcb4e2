// All processes that a command has started, as seen from its parent: those in its process group,
// those in its cgroup, and those that have left both. The caller must be a child subreaper
// (prctl(2)) and have no other descendants.
#pragma once

#include <sys/types.h>

#include <functional>
#include <vector>

#include "base/time.h"
#include "tools/lockctl/run/cgroup.h"

namespace tools::lockctl {

// The processes that survived the kill.
struct Remains {
  bool any = false;
  std::vector<pid_t> pids;  // May be empty despite `any`, if /proc does not show them.
};

class Family {
 public:
  // The cgroup may be null.
  explicit Family(const Cgroup* cgroup) : cgroup_(cgroup) {}

  // How long before a deadline kill() must start so that no process runs past it. This scans the
  // processes, so it takes some time itself.
  base::Duration time_to_kill(pid_t group) const;

  // In all these functions, `group` is 0 or a process group known to be the command's, which is
  // signalled in one step.

  // Also continues stopped processes, which could not handle the signal otherwise.
  void ask_to_end(pid_t group) const;

  // Returns the process groups that were stopped.
  std::vector<pid_t> stop(pid_t group) const;

  // Returns the time at which the last process was signalled. Children that a process starts before
  // it dies are killed by outlast().
  base::Instant kill(pid_t group) const;

  // After kill(), waits until all processes have exited, or until `end` on the boot clock.
  // Processes that are already exiting get 10 s more. `reap` must reap exited children and return
  // true if no child is left.
  Remains outlast(base::Duration end, const std::function<bool()>& reap) const;

 private:
  const Cgroup* cgroup_;
};

}  // namespace tools::lockctl
