// What administrators have stored in a cluster, and the file in which `lockctl export` saves it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/access_rule.h"
#include "base/agents.h"
#include "base/lock_api.h"
#include "base/result.h"
#include "base/retention.h"

namespace tools::lockctl {

struct Settings {
  std::string cluster;  // Its name, a space, and its uuid.
  std::vector<base::AccessRule> rules;
  std::map<std::uint32_t, std::string> names;  // By node.
  std::uint32_t sessions_per_user = 0;         // 0 stands for the default.
  std::vector<base::AgentBan> bans{};
  std::vector<base::RetainingLockspace> retaining{};
  std::vector<base::CallerToken> tokens{};

  friend bool operator==(const Settings&, const Settings&) = default;
};

std::string file_of(const Settings& settings);

// The error says what is wrong with the file.
base::Result<Settings, std::string> settings_in(const std::string& file);

}  // namespace tools::lockctl
