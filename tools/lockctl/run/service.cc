#include "tools/lockctl/run/service.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string>
#include <string_view>

#include "tools/lockctl/common/machine.h"

namespace tools::lockctl {
namespace {

// The unit is the last service in the path of the cgroup, since a user's manager is a service too.
std::string own_unit() {
  constexpr std::string_view kSuffix = ".service";
  std::ifstream cgroups("/proc/self/cgroup");
  for (std::string line; std::getline(cgroups, line);) {
    const std::size_t end = line.rfind(kSuffix);
    if (end == std::string::npos || !(line.starts_with("0::") || line.contains(":name=systemd:")))
      continue;
    const std::size_t begin = line.rfind('/', end) + 1;
    return line.substr(begin, end + kSuffix.size() - begin);
  }
  return {};
}

}  // namespace

Service find_own_service() {
  const char* pid = std::getenv("SYSTEMD_EXEC_PID");
  if (pid == nullptr || pid != std::to_string(getpid())) return {};
  const char* manager = std::getenv("MANAGERPID") != nullptr ? "--user" : "--system";
  const Ended shown = run_program(
      {"systemctl", manager, "show", "--property=LoadState,Restart,Type", "--", own_unit()}, {});

  // Without an answer, it is safer to assume that a standby is waiting.
  const bool is_known = shown.said.contains("LoadState=loaded");
  const bool restarts = !is_known || !shown.said.contains("Restart=no");
  return {true, restarts && !shown.said.contains("Type=oneshot"), restarts};
}

}  // namespace tools::lockctl
