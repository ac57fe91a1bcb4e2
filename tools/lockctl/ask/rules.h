// Lists and edits the access rules (docs/locks.md, "Access rules").
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/access_rule.h"
#include "base/result.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

struct RuleList {
  std::uint32_t version = 0;  // The version of the membership, which includes the rules.
  std::vector<base::AccessRule> rules;
};

std::string text_of(const RuleList& list);
std::string json_of(const RuleList& list);

// Returns the rules after this change, or the reason why the change is invalid.
base::Result<std::vector<base::AccessRule>, std::string> changed(
    std::vector<base::AccessRule> rules, const ChangeRulesOptions& change);

}  // namespace tools::lockctl
