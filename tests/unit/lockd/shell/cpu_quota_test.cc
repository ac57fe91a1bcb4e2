#include "lockd/shell/cpu_quota.h"

#include <doctest/doctest.h>

#include <fstream>
#include <map>
#include <string>

#include "tests/unit/tools/processes.h"

namespace lockd {
namespace {

bool has_quota_with(const std::string& groups, const std::map<std::string, std::string>& files) {
  const tools::TemporaryFolder root;
  const auto write = [&](const std::filesystem::path& path, const std::string& text) {
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << "\n";
  };
  write(root / "proc/self/cgroup", groups);
  for (const auto& [name, text] : files) write(root / ("sys/fs/cgroup/" + name), text);
  return has_cpu_quota(root / "");
}

TEST_CASE("a CPU quota is found in the process's own cgroup and in those above it") {
  CHECK(has_quota_with("0::/", {{"cpu.max", "50000 100000"}}));
  CHECK(has_quota_with("0::/a/b", {{"a/b/cpu.max", "max 100000"}, {"a/cpu.max", "1000 100000"}}));
  CHECK(has_quota_with("2:cpu,cpuacct:/docker/1\n0::/", {{"cpu,cpuacct/cpu.cfs_quota_us", "500"}}));
}

TEST_CASE("no CPU quota is found where there is none, or where it is another group's") {
  CHECK_FALSE(has_quota_with("0::/a", {{"a/cpu.max", "max 100000"}, {"b/cpu.max", "1 100000"}}));
  CHECK_FALSE(has_quota_with("1:cpu:/a", {{"cpu/a/cpu.cfs_quota_us", "-1"}}));
  CHECK_FALSE(has_quota_with("1:cpuset:/a", {{"cpuset/a/cpu.cfs_quota_us", "500"}}));
  CHECK_FALSE(has_quota_with("nonsense", {}));
  CHECK_FALSE(has_cpu_quota("/no/such/folder"));
}

}  // namespace
}  // namespace lockd
