#include "tools/lockctl/run/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>

#include "tools/lockctl/common/proc.h"

namespace tools::lockctl {
namespace {

constexpr std::size_t kTogether = 256;  // Descriptors at a time.
constexpr unsigned long kExiting = 4;   // PF_EXITING, in the flags of proc(5).
constexpr int kRoundsMax = 4;           // A job that keeps forking has new processes in every walk.

// The process or thread ids that a directory of /proc lists.
std::vector<pid_t> ids_in(const std::string& path) {
  std::vector<pid_t> ids;
  const std::unique_ptr<DIR, int (*)(DIR*)> folder(::opendir(path.c_str()), ::closedir);
  while (const dirent* entry = folder ? ::readdir(folder.get()) : nullptr) {
    if (const int id = std::atoi(entry->d_name); id > 0) ids.push_back(id);
  }
  return ids;
}

// Finds the children of processes. It reads all of /proc only if the kernel does not list them
// (CONFIG_PROC_CHILDREN), because all guards of a machine search at the same moment.
class ProcessTree {
 public:
  ProcessTree() {
    if (::access("/proc/thread-self/children", R_OK) == 0) return;
    scanned_.emplace();
    for (const pid_t pid : ids_in("/proc")) {
      if (const auto process = look_at(pid)) (*scanned_)[process->parent].push_back(pid);
    }
  }

  std::vector<pid_t> children_of(pid_t parent) {
    if (scanned_) return (*scanned_)[parent];
    std::vector<pid_t> children;
    const std::string threads = "/proc/" + std::to_string(parent) + "/task/";
    for (const pid_t thread : ids_in(threads)) {
      std::ifstream list(threads + std::to_string(thread) + "/children");
      for (pid_t child = 0; list >> child;) children.push_back(child);
    }
    return children;
  }

 private:
  std::optional<std::map<pid_t, std::vector<pid_t>>> scanned_;
};

constexpr int kGone = -1;
constexpr int kOnlyANumber = -2;  // Where the kernel is old, or the container does not allow more.

// A descriptor of the process.
int hold(const Descendant& process) {
  const int fd = static_cast<int>(::syscall(SYS_pidfd_open, process.pid, 0U));
  const bool unknown = fd < 0 && errno != ESRCH;
  const auto now = look_at(process.pid);
  if (now && *now == process && !now->dying) return unknown ? kOnlyANumber : fd;
  if (fd >= 0) ::close(fd);
  return kGone;
}

}  // namespace

std::optional<Descendant> look_at(pid_t pid) {
  const std::string stat = read_of(pid, "stat");
  const std::size_t name_end = stat.rfind(')');  // The name may have brackets too.
  if (name_end == std::string::npos) return std::nullopt;
  Descendant found;
  found.pid = pid;
  char state = 0;
  unsigned long flags = 0;
  long threads = 0;
  unsigned long long started = 0;
  unsigned long pending = 0;
  int exit_status = 0;
  // Fields 3 to 52 of proc(5).
  const int read = std::sscanf(stat.c_str() + name_end + 1,
                               " %c %d %d %d %*s %*s %lu"                      // flags
                               " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %ld"  // num_threads
                               " %*s %llu"                                     // starttime
                               " %*s %*s %*s %*s %*s %*s %*s %*s %lu"          // signal
                               " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s"
                               " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d",  // exit_code
                               &state, &found.parent, &found.group, &found.session, &flags,
                               &threads, &started, &pending, &exit_status);
  if (read < 8) return std::nullopt;
  found.started = started;
  // Where the first thread has ended and others go on, the process looks like a zombie.
  found.ended = (state == 'Z' && threads <= 1) || state == 'X';
  found.dying = (pending & 1UL << (SIGKILL - 1)) != 0 || exit_status == SIGKILL ||
                ((flags & kExiting) != 0 && threads <= 1);
  return found;
}

std::vector<Descendant> descendants(bool with_ended, pid_t root) {
  ProcessTree tree;
  std::vector<Descendant> below;
  std::set<pid_t> known = {root};
  const auto add_children_of = [&](pid_t parent) {
    for (const pid_t child : tree.children_of(parent)) {
      if (known.contains(child)) continue;
      const auto process = look_at(child);
      if (!process || !known.contains(process->parent)) continue;  // The pid may have been reused.
      known.insert(child);
      below.push_back(*process);
    }
  };
  // A walk can miss a process whose parent or sibling exits meanwhile, so it is repeated.
  for (int walks = 0; walks < kRoundsMax; ++walks) {
    const std::size_t before = below.size();
    add_children_of(root);
    for (std::size_t next = 0; next < below.size();) add_children_of(below[next++].pid);
    if (below.size() == before) break;
  }
  if (!with_ended) std::erase_if(below, [](const Descendant& process) { return process.ended; });
  return below;
}

std::size_t send_signal(const std::vector<Descendant>& processes, int signal) {
  // First whoever is meant is held, then all are signalled at once: who wakes up to die takes the
  // processor from us.
  std::size_t sent = 0;
  for (std::size_t first = 0; first < processes.size(); first += kTogether) {
    const std::size_t count = std::min(kTogether, processes.size() - first);
    std::array<int, kTogether> held{};
    for (std::size_t i = 0; i < count; ++i) held[i] = hold(processes[first + i]);
    for (std::size_t i = 0; i < count; ++i) {
      if (held[i] != kGone) ++sent;
      if (held[i] >= 0) {
        ::syscall(SYS_pidfd_send_signal, held[i], signal, nullptr, 0U);
        ::close(held[i]);
      } else if (held[i] == kOnlyANumber) {
        ::kill(processes[first + i].pid, signal);
      }
    }
  }
  return sent;
}

}  // namespace tools::lockctl
