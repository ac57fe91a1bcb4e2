// Finds out whether a cgroup limits the processor time of this process.
#pragma once

#include <filesystem>

namespace lockd {

// Reads versions 1 and 2 of cgroups, in the process's own group and in all groups above it. Tests
// pass a directory that stands for the root of the file system.
bool has_cpu_quota(const std::filesystem::path& root = "/");

}  // namespace lockd
