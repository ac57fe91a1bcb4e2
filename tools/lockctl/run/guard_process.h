// The guard process, which starts the command and enforces the deadlines described in guard.h.
#pragma once

#include <sys/types.h>

#include <vector>

#include "base/time.h"
#include "tools/lockctl/run/child.h"
#include "tools/lockctl/run/family.h"
#include "tools/lockctl/run/guard.h"
#include "tools/lockctl/run/kill_switch.h"

namespace tools::lockctl {

class GuardProcess {
 public:
  static constexpr const char* kTitle = "lock-guard";

  // Exit codes.
  static constexpr int kLeftAlone = 0;
  static constexpr int kEnded = 1;

  // Must be constructed in a process forked for this purpose. `orders` is its connection to
  // lockctl.
  GuardProcess(int orders, const GuardTerms& terms, const Cgroup* cgroup);

  // The command joins process group `group`. A failure to start is reported on `failure`.
  [[noreturn]] void run(const Start& start, pid_t group, int failure);

 private:
  void watch();
  void take_orders();
  void take_order();
  void pass_on(const Signal& signal);
  void keep_open(int connection);
  void terminate_rest() const;
  [[noreturn]] void leave() const;
  bool reap();
  void tell();
  void set_until(base::Instant until);
  void set_times(base::Duration to_kill);
  void look();
  void set_timer(base::Duration wait) const;
  void lose();
  void ask_to_end();
  void freeze();
  [[noreturn]] void kill();

  pid_t group_of_command() const;
  void name(const std::vector<pid_t>& pids);

  int orders_;
  int connection_;
  int timer_;
  int children_;
  OnLost on_lost_;
  base::Duration grace_;
  const Cgroup* cgroup_;
  Family family_;
  pid_t group_ = 0;                  // The group in which the command was started.
  pid_t command_ = 0;                // 0 once it is reaped.
  pid_t terminated_group_ = 0;       // The group that has already received SIGTERM.
  bool is_rest_terminated_ = false;  // All processes have received it since the command exited.
  KillSwitch first_group_switch_;
  KillSwitch own_group_switch_;  // A command such as timeout(1) creates its own group.
  base::Instant until_{};
  base::Duration lease_{0};  // The time remaining at the last renewal.
  base::Instant look_at_{};
  bool looked_ = false;
  base::Instant end_at_{};
  base::Instant kill_at_{};
  bool ending_ = false;
  bool orphaned_ = false;  // lockctl is dead.
  GuardNews news_{};
  bool untold_ = false;
};

}  // namespace tools::lockctl
