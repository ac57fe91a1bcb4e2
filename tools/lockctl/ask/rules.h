// The rules of who may do what, as lockctl shows and changes them (docs/locks.md, "Who may do
// what").
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/access_rule.h"
#include "base/result.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

struct RuleList {
  std::uint32_t version = 0;  // Of the members, which they are kept with.
  std::vector<base::AccessRule> rules;
};

std::string text_of(const RuleList& list);
std::string json_of(const RuleList& list);

// The rules after this change; else why there can be none such.
base::Result<std::vector<base::AccessRule>, std::string> changed(
    std::vector<base::AccessRule> rules, const ChangeRulesOptions& change);

}  // namespace tools::lockctl
