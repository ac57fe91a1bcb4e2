#include "tools/lockctl/common/proc.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>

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

}  // namespace tools::lockctl
