#include "tools/lockctl/run/enclosing_runs.h"

#include <liblock/query.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string>
#include <vector>

#include "dlm/mode.h"
#include "tools/lockctl/run/guard_process.h"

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

// The strings of the items are not valid any more.
std::vector<lock_show_item> locks_on(lock_client* client, const Wanted& wanted) {
  std::vector<lock_show_item> locks;
  const auto add = [](const lock_show_item* item, void* list) {
    if (item->stale == 0) static_cast<std::vector<lock_show_item>*>(list)->push_back(*item);
    return 0;
  };
  lock_show(client, wanted.lockspace.empty() ? nullptr : wanted.lockspace.c_str(),
            wanted.name.data(), wanted.name.size(), add, &locks);
  return locks;
}

}  // namespace

std::optional<pid_t> find_blocking_ancestor(lock_client* client, const Wanted& wanted) {
  const std::vector<EnclosingRun> runs = enclosing_runs();
  if (runs.empty()) return std::nullopt;
  std::vector<pid_t> blocking;
  std::size_t others = 0;  // Unrelated holders in a conflicting mode.
  std::size_t waiters = 0;
  for (const lock_show_item& lock : locks_on(client, wanted)) {
    if (lock.waiting != 0) ++waiters;
    if (lock.granted == 0 ||
        dlm::compatible(static_cast<dlm::Mode>(lock.mode), static_cast<dlm::Mode>(wanted.mode))) {
      continue;
    }
    // Another cluster can issue the same token, and a daemon in another container sees other pids.
    const auto run = std::ranges::find_if(runs, [&](const EnclosingRun& one) {
      return one.token == std::to_string(lock.token) &&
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
