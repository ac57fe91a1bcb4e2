#include "liblock/reports/rules.h"

#include "liblock/reports/columns.h"

namespace liblock::reports {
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
  rules.reserve(list.rules.size());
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

}  // namespace liblock::reports
