// The processes that a command has left behind when it exited by itself. They keep the lock, except
// for daemons, which have started a new session.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "tools/lockctl/run/descendants.h"

namespace tools::lockctl {

class BackgroundProcesses {
 public:
  // The guard has adopted them. All times are on the boot clock.
  BackgroundProcesses(pid_t guard, pid_t command, bool counts_daemons, base::Duration now);

  // Whether only daemons are left. The guard reports when no process is left at all.
  bool have_ended() const { return have_ended_; }

  // No event tells that a process has become a daemon, so the caller has to call look() at this
  // time.
  base::Duration next_look() const { return next_look_; }
  void look(base::Duration now);

  // Returns their names once, when they have kept the lock for a while.
  std::optional<std::string> take_names(base::Duration now);

 private:
  bool keeps_lock(const Descendant& process) const;

  pid_t guard_;
  pid_t command_;
  bool counts_daemons_;
  base::Duration since_;
  base::Duration next_look_;
  std::optional<Descendant> known_;  // While this one keeps the lock, no search is needed.
  bool have_ended_ = false;
  bool are_named_ = false;
};

}  // namespace tools::lockctl
