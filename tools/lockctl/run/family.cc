#include "tools/lockctl/run/family.h"

#include <poll.h>
#include <sched.h>
#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <csignal>

#include "base/os/holder_clocks.h"
#include "tools/lockctl/run/descendants.h"

namespace tools::lockctl {
namespace {

constexpr int kWalksMax = 100;  // After new ones that fork faster than they are stopped.
constexpr int kPauseMaxMs = 16;

// Whoever is not in the group is killed by itself, in a cgroup too, and those who die already take
// their time of the processor. This is more than was seen on a busy machine.
constexpr base::Duration kOneApart = std::chrono::milliseconds(1);

// The kernel waits for all processors (an RCU grace period) before it moves a process to a cgroup.
constexpr base::Duration kTaking = std::chrono::milliseconds(100);

// A killed process needs processor time to exit. One that takes longer than this is presumably
// stuck in a system call, which may still have an effect.
constexpr base::Duration kExitMax = std::chrono::seconds(10);

// Gives the process real-time priority for a scope, if that is permitted. Otherwise each process
// that a signal wakes can delay the next signal, since a nice value counts only within a session
// (see "autogroup" in sched(7)).
class RealTimePriority {
 public:
  RealTimePriority() {
    rlimit limit{};  // The kernel would kill a process that exceeds it.
    raised_ = getrlimit(RLIMIT_RTTIME, &limit) == 0 && limit.rlim_cur == RLIM_INFINITY &&
              sched_getscheduler(0) == SCHED_OTHER && set_policy(SCHED_RR);
  }
  ~RealTimePriority() {
    if (raised_) set_policy(SCHED_OTHER);
  }
  RealTimePriority(const RealTimePriority&) = delete;
  RealTimePriority& operator=(const RealTimePriority&) = delete;

 private:
  static bool set_policy(int policy) {
    sched_param parameters{};
    parameters.sched_priority = sched_get_priority_min(policy);
    return sched_setscheduler(0, policy, &parameters) == 0;
  }

  bool raised_ = false;
};

// Those who live and are not in the group.
std::vector<Descendant> outside(pid_t group) {
  std::vector<Descendant> found = descendants();
  std::erase_if(found,
                [&](const Descendant& process) { return process.dying || process.group == group; });
  return found;
}

bool is_of_other_user(const Descendant& process) {
  return !process.dying && ::kill(process.pid, 0) != 0 && errno == EPERM;
}

bool runs_outside(const Cgroup* cgroup) {
  return cgroup != nullptr && cgroup->hides_limits();
}

// Moves the processes that we may not signal into a cgroup that the command has not joined, because
// freezing or killing the cgroup works for all users. Returns whether there were any.
bool take_other_users(const Cgroup* cgroup, std::vector<Descendant> processes) {
  if (!runs_outside(cgroup)) return false;
  std::erase_if(processes, std::not_fn(is_of_other_user));
  for (const Descendant& process : processes) cgroup->take(process.pid);
  return !processes.empty();
}

}  // namespace

base::Duration Family::time_to_kill(pid_t group) const {
  const base::Instant before = base::read_holder_clocks();
  const auto apart = outside(group);
  const bool takes = runs_outside(cgroup_) && std::ranges::any_of(descendants(), is_of_other_user);
  return 2 * base::elapsed_at_most(before, base::read_holder_clocks()) +
         kOneApart * static_cast<int>(apart.size()) + (takes ? kTaking : base::Duration(0));
}

// Those who start something to clean up must not see that asked to end as well: one look is all.
void Family::ask_to_end(pid_t group) const {
  const RealTimePriority priority;
  const auto apart = outside(group);
  for (const int signal : {SIGTERM, SIGCONT}) {
    if (group > 0) ::kill(-group, signal);
    send_signal(apart, signal);
  }
}

std::vector<pid_t> Family::stop(pid_t group) const {
  const RealTimePriority priority;
  if (cgroup_ != nullptr) cgroup_->freeze();
  if (group > 0) ::kill(-group, SIGSTOP);
  std::vector<pid_t> groups;
  std::vector<Descendant> stopped;
  for (int walks = 0; walks < kWalksMax; ++walks) {
    std::vector<Descendant> fresh = descendants();
    std::erase_if(
        fresh, [&](const Descendant& process) { return std::ranges::contains(stopped, process); });
    if (fresh.empty()) break;
    send_signal(fresh, SIGSTOP);
    take_other_users(cgroup_, fresh);
    for (const Descendant& process : fresh) {
      stopped.push_back(process);
      if (!std::ranges::contains(groups, process.group)) groups.push_back(process.group);
    }
  }
  return groups;
}

base::Instant Family::kill(pid_t group) const {
  const RealTimePriority priority;
  if (group > 0) ::kill(-group, SIGKILL);
  if (cgroup_ != nullptr) cgroup_->kill();
  const base::Instant struck = base::read_holder_clocks();
  bool any_later = send_signal(outside(group), SIGKILL) > 0;
  if (runs_outside(cgroup_) && take_other_users(cgroup_, descendants())) {
    cgroup_->kill();
    any_later = true;
  }
  return any_later ? base::read_holder_clocks() : struck;
}

Remains Family::outlast(base::Duration end, const std::function<bool()>& reap) const {
  for (int pause = 1;; pause = std::min(2 * pause, kPauseMaxMs)) {
    // The clock is read first, so that the list cannot be older than the time that it stands for.
    const base::Duration now = base::read_clock(CLOCK_BOOTTIME);
    if (reap()) return {};
    const std::vector<Descendant> left = descendants();
    const bool any_exiting = std::ranges::any_of(left, &Descendant::dying);
    if (now >= (any_exiting ? end + kExitMax : end)) {
      // A debugger may keep the dead from being reaped; who is not even listed is hidden from us.
      Remains remains{!left.empty() || descendants(true).empty(), {}};
      for (const Descendant& process : left) remains.pids.push_back(process.pid);
      return remains;
    }
    send_signal(left, SIGKILL);
    if (take_other_users(cgroup_, left)) cgroup_->kill();
    ::poll(nullptr, 0, pause);
  }
}

}  // namespace tools::lockctl
