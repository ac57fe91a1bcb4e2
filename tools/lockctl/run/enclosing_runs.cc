#include "tools/lockctl/run/enclosing_runs.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include "dlm/mode.h"
#include "tools/lockctl/run/guard_process.h"
#include "tools/lockctl/run/obstacles.h"

namespace tools::lockctl {
namespace {

constexpr int kDepthMax = 256;

struct EnclosingRun {
  pid_t pid = 0;
  std::string token;
  std::string socket;
};

// Returns the rest of the entry of /proc/PID/FILE that starts with `key`, or an empty string.
std::string read_entry(pid_t pid, const char* file, char separator, const std::string& key) {
  std::ifstream entries("/proc/" + std::to_string(pid) + "/" + file);
  for (std::string entry; std::getline(entries, entry, separator);) {
    if (entry.starts_with(key)) return entry.substr(key.size());
  }
  return {};
}

// The environment alone is no proof, because a process keeps it after it has left the job.
std::vector<EnclosingRun> enclosing_runs() {
  std::vector<EnclosingRun> runs;
  EnclosingRun next;
  pid_t pid = getpid();
  for (int depth = 0; pid > 0 && depth < kDepthMax; ++depth) {
    const pid_t parent = std::atoi(read_entry(pid, "status", '\n', "PPid:").c_str());
    if (read_entry(pid, "status", '\n', "Name:\t") == GuardProcess::kTitle) {
      next.pid = parent;
      runs.push_back(next);
    } else if (const auto token = read_entry(pid, "environ", '\0', "LOCK_TOKEN="); !token.empty()) {
      next.token = token;
      next.socket = read_entry(pid, "environ", '\0', std::string(kParentSocketVariable) + "=");
    }
    pid = parent;
  }
  return runs;
}

}  // namespace

std::optional<pid_t> find_blocking_ancestor(const Wanted& wanted) {
  const std::vector<EnclosingRun> runs = enclosing_runs();
  if (runs.empty()) return std::nullopt;
  const auto showing = show_wanted(wanted);
  if (!showing) return std::nullopt;
  std::vector<pid_t> blocking;
  std::size_t others = 0;  // Unrelated holders in a conflicting mode.
  std::size_t waiters = 0;
  for (const ShownLock& lock : showing->locks) {
    if (lock.waiting) ++waiters;
    if (!lock.granted || !lock.range.overlaps(wanted.range) ||
        dlm::compatible(lock.mode, static_cast<dlm::Mode>(wanted.mode))) {
      continue;
    }
    // Another cluster can issue the same token, and a daemon in another container sees other pids.
    const auto run = std::ranges::find_if(runs, [&](const EnclosingRun& one) {
      return one.token == std::to_string(value(lock.token)) &&
             (one.socket == wanted.socket || one.pid == static_cast<pid_t>(lock.pid));
    });
    if (run == runs.end()) {
      ++others;
    } else {
      blocking.push_back(run->pid);
    }
  }
  // A semaphore may have another permit, unless nobody but ancestors is ahead of the request.
  const bool may_get_permit = blocking.size() < wanted.slots && (others > 0 || waiters != 1);
  if (blocking.empty() || may_get_permit) return std::nullopt;
  return blocking.front();
}

}  // namespace tools::lockctl
