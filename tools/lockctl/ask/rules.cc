#include "tools/lockctl/ask/rules.h"

#include <algorithm>
#include <utility>

#include "tools/lockctl/ask/columns.h"

namespace tools::lockctl {
namespace {

struct NumberedRule : base::AccessRule {
  std::size_t number = 0;
};

const Column<NumberedRule> kRules[] = {
    {"RULE", "rule", [](auto& v) { return cell::count(v.number); }},
    {"EFFECT", "effect", [](auto& v) { return cell::word(v.allow ? "allow" : "deny"); }},
    {"WHO", "who", [](auto& v) { return cell::name(who_of(v)); }},
    {"WHAT", "what", [](auto& v) { return cell::word(to_string(v.what)); }},
    {"NAME", "name", [](auto& v) { return cell::name(v.name); }},
    {"LOCKSPACE", "lockspace",
     [](auto& v) {
       return v.lockspace.empty() ? Cell{"all", Json()} : cell::name(v.lockspace);
     },
     [](auto& v) { return !v.lockspace.empty(); }},
};

std::vector<NumberedRule> numbered(const RuleList& list) {
  std::vector<NumberedRule> rules;
  for (const base::AccessRule& rule : list.rules) rules.push_back({rule, rules.size() + 1});
  return rules;
}

}  // namespace

std::string text_of(const RuleList& list) {
  if (list.rules.empty()) {
    return "There are no rules: any user with access to lockd's socket may use all locks.\n";
  }
  return table(kRules, numbered(list));
}

std::string json_of(const RuleList& list) {
  return line({{"rules", json_of(kRules, numbered(list))}, {"members_version", list.version}});
}

base::Result<std::vector<base::AccessRule>, std::string> changed(
    std::vector<base::AccessRule> rules, const ChangeRulesOptions& change) {
  // The first rule that fits decides, so a second copy of a rule would never count.
  if (const auto same = std::ranges::find(rules, change.rule); change.add && same != rules.end()) {
    if (change.number == 0 || same - rules.begin() < std::ptrdiff_t{change.number}) return rules;
    rules.erase(same);
  }
  const std::size_t last = rules.size() + (change.add ? 1 : 0);
  const std::size_t number = change.number == 0 ? last : change.number;
  if (number > last) {
    const std::string count = rules.size() == 1
                                  ? "there is 1 rule"
                                  : "there are " + std::to_string(rules.size()) + " rules";
    return base::error(count + ", so there can be no rule " + std::to_string(number) +
                       "; see lockctl rules");
  }
  if (!change.add) {
    rules.erase(rules.begin() + static_cast<std::ptrdiff_t>(number - 1));
    return rules;
  }
  if (last > base::kAccessRulesMax) {
    return base::error("a cluster can have at most " + std::to_string(base::kAccessRulesMax) +
                       " rules; remove one first");
  }
  rules.insert(rules.begin() + static_cast<std::ptrdiff_t>(number - 1), change.rule);
  if (const std::size_t bytes = base::bytes_of(rules); bytes > base::kAccessRulesBytesMax) {
    return base::error("the rules would take " + std::to_string(bytes) +
                       " bytes in total; the limit is " +
                       std::to_string(base::kAccessRulesBytesMax) +
                       ". Remove some, or combine several into one with a '*'");
  }
  return rules;
}

}  // namespace tools::lockctl
