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
#include <memory>
#include <optional>
#include <string_view>

#include "liblock/reports/name.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

constexpr std::size_t kCommandShown = 80;
constexpr std::size_t kTogether = 256;  // Descriptors at a time.
constexpr unsigned long kExiting = 4;   // PF_EXITING, in the flags of proc(5).

// The beginning of a file of /proc/PID.
std::string read_of(pid_t pid, const char* file) {
  const std::string path = "/proc/" + std::to_string(pid) + "/" + file;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return {};
  std::array<char, 1024> text{};
  const ssize_t got = ::read(fd, text.data(), text.size());
  ::close(fd);
  return {text.data(), static_cast<std::size_t>(std::max<ssize_t>(got, 0))};
}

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
  // Fields 3 to 31 of proc(5).
  const int read =
      std::sscanf(stat.c_str() + name_end + 1,
                  " %c %d %d %*s %*s %*s %lu"                     // flags
                  " %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %ld"  // num_threads
                  " %*s %llu"                                     // starttime
                  " %*s %*s %*s %*s %*s %*s %*s %*s %lu",         // signal
                  &state, &found.parent, &found.group, &flags, &threads, &started, &pending);
  if (read != 7) return std::nullopt;
  found.started = started;
  // Where the first thread has ended and others go on, the process looks like a zombie.
  found.ended = (state == 'Z' && threads <= 1) || state == 'X';
  found.dying = (flags & kExiting) != 0 || (pending & 1UL << (SIGKILL - 1)) != 0;
  return found;
}

// Everybody, by number.
std::vector<Descendant> all() {
  std::vector<Descendant> found;
  const std::unique_ptr<DIR, int (*)(DIR*)> folder(::opendir("/proc"), ::closedir);
  if (!folder) return found;
  while (const dirent* entry = ::readdir(folder.get())) {
    const int pid = std::atoi(entry->d_name);
    if (pid <= 0) continue;
    if (auto process = look_at(pid)) found.push_back(*process);
  }
  std::ranges::sort(found, {}, &Descendant::pid);
  return found;
}

// Whether the way up from a process leads to `top`. The list was not made in one instant: it may
// even have circles.
bool is_below(const Descendant& process, pid_t top, const std::vector<Descendant>& everybody) {
  pid_t parent = process.parent;
  for (std::size_t steps = 0; steps < everybody.size(); ++steps) {
    if (parent == top) return true;
    const auto next = std::ranges::lower_bound(everybody, parent, {}, &Descendant::pid);
    if (next == everybody.end() || next->pid != parent) return false;
    parent = next->parent;
  }
  return false;
}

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

std::vector<Descendant> descendants(bool with_ended) {
  const std::vector<Descendant> everybody = all();
  std::vector<Descendant> below;
  for (const Descendant& process : everybody) {
    if (process.ended && !with_ended) continue;
    if (is_below(process, ::getpid(), everybody)) below.push_back(process);
  }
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

std::string described(pid_t pid) {
  std::string command = read_of(pid, "cmdline");
  while (!command.empty() && command.back() == '\0') command.pop_back();
  std::ranges::replace(command, '\0', ' ');
  if (command.empty()) {
    command = read_of(pid, "comm");
    if (!command.empty()) command.pop_back();
  }
  if (command.size() > kCommandShown) command = command.substr(0, kCommandShown) + "...";
  return std::to_string(pid) + (command.empty() ? "" : " (" + printable(command) + ")");
}

}  // namespace tools::lockctl
