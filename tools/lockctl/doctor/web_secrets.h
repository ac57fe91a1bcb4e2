// Finds the secrets of lockd-web on this machine that other users can read. It looks only at the
// files' permissions, and docs/operating.md, "Check a cluster", says which files it knows.
#pragma once

#include <string>
#include <vector>

namespace tools::lockctl {

// Returns the paths of those that everybody or the group of the daemon's socket can read. `folder`
// is that of the daemon's configuration, or empty if it is unknown.
std::vector<std::string> find_exposed_web_secrets(const std::string& socket,
                                                  const std::string& folder);

}  // namespace tools::lockctl
