#include "tools/lockctl/common/proc.h"

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <format>

#include "liblock/reports/name.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

constexpr std::size_t kCommandShown = 80;

std::string read_of(pid_t pid, const char* file) {
  const std::string path = "/proc/" + std::to_string(pid) + "/" + file;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return {};
  std::array<char, 1024> text{};
  const ssize_t got = ::read(fd, text.data(), text.size());
  ::close(fd);
  return {text.data(), static_cast<std::size_t>(std::max<ssize_t>(got, 0))};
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

std::string described(std::span<const pid_t> pids, std::size_t unnamed) {
  std::string names;
  for (const pid_t pid : pids) names += (names.empty() ? "" : ", ") + described(pid);
  return unnamed == 0 ? names : std::format("{} and {} more", names, unnamed);
}

void close_all_except(std::vector<int> kept) {
  // glibc has close_range() only since version 2.34.
  const auto close_between = [](unsigned first, unsigned last) {
    return ::syscall(__NR_close_range, first, last, 0U) == 0;
  };
  std::ranges::sort(kept);
  unsigned from = 0;
  for (const int fd : kept) {
    if (fd < 0) continue;
    const auto next = static_cast<unsigned>(fd);
    if (next > from) close_between(from, next - 1);
    from = next + 1;
  }
  if (close_between(from, ~0U)) return;

  std::vector<int> open_files;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd", ignored))
    open_files.push_back(std::stoi(entry.path().filename()));
  for (const int fd : open_files) {
    if (!std::ranges::contains(kept, fd)) ::close(fd);
  }
}

}  // namespace tools::lockctl
