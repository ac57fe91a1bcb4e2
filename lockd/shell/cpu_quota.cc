#include "lockd/shell/cpu_quota.h"

#include <fstream>
#include <string>

namespace lockd {

namespace {

// The file begins with "max" or "-1" if there is no quota. A container may have only its own group
// mounted, and the lower levels of `group` then do not exist.
bool has_quota_file(const std::filesystem::path& mount, std::filesystem::path group,
                    const char* file) {
  for (;; group = group.parent_path()) {
    long long quota = 0;
    if (std::ifstream(mount / group / file) >> quota && quota > 0) return true;
    if (group.empty()) return false;
  }
}

}  // namespace

bool has_cpu_quota(const std::filesystem::path& root) {
  const std::filesystem::path mounts = root / "sys/fs/cgroup";
  std::ifstream groups(root / "proc/self/cgroup");
  // Each line has the form NUMBER:CONTROLLERS:GROUP. Version 2 names no controllers.
  for (std::string number, controllers, path; std::getline(groups, number, ':') &&
                                              std::getline(groups, controllers, ':') &&
                                              std::getline(groups, path);) {
    const std::filesystem::path group = std::filesystem::path(path).relative_path();
    if (controllers.empty() && has_quota_file(mounts, group, "cpu.max")) return true;
    const bool has_cpu = ("," + controllers + ",").find(",cpu,") != std::string::npos;
    if (has_cpu && has_quota_file(mounts / controllers, group, "cpu.cfs_quota_us")) return true;
  }
  return false;
}

}  // namespace lockd
