#include <grp.h>
#include <pwd.h>

#include <charconv>
#include <string_view>
#include <utility>

#include "liblock/reports/name.h"
#include "tools/lockctl/common/shared_options.h"
#include "tools/lockctl/rules_verb.h"

namespace tools::lockctl {
namespace {

constexpr const char* kRulesFooter =
    R"(Without a subcommand, this lists the rules. The first matching rule decides. If no rule matches, the
request is allowed.

Examples:
  lockctl rules add deny everyone lock 'billing/*'
  lockctl rules add allow group:billing lock 'billing/*' --at 1
  lockctl rules add deny agent:web3 everything '*'
  lockctl rules remove 2

WHO is everyone, user:NAME, group:NAME, agent:NAME, or user:ID@AGENT for a user of a machine with
lockd-agent. Users and groups can be numeric. caller:NAME is a client of the HTTP lock API. The rule
"allow user:lockd-web administer 'caller:*'" lets lockd-web act for such clients.

WHAT is lock (locks, barriers and groups), read (inspect them with ls, show, why and watch),
administer (join and leave lockspaces, adopt other users' orphans), or everything.

A NAME that ends in * matches all names with that prefix. Quote it for the shell.

Root and lockd's user are never refused on a node. Only they can change rules.

Exit codes: 75 refused or timed out; the message says why and what to do.
69 no daemon; 64 usage, 77 permission, 78 configuration, 70 internal.
Without the rights of root or lockd's user, a change is refused with 75.)";

std::optional<std::uint32_t> read_id(std::string_view text) {
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  const bool whole = error == std::errc() && end == text.data() + text.size();
  // The last number means nobody to the kernel.
  return whole && number != UINT32_MAX ? std::optional(number) : std::nullopt;
}

std::optional<std::uint32_t> find_user(const std::string& name) {
  if (const auto id = read_id(name)) return id;
  const passwd* const found = getpwnam(name.c_str());
  return found == nullptr ? std::nullopt : std::optional<std::uint32_t>(found->pw_uid);
}

std::optional<std::uint32_t> find_group(const std::string& name) {
  if (const auto id = read_id(name)) return id;
  const group* const found = getgrnam(name.c_str());
  return found == nullptr ? std::nullopt : std::optional<std::uint32_t>(found->gr_gid);
}

// Empty if the name can be that of an agent.
std::string wrong_agent(const std::string& name) {
  const bool right = name.size() <= base::AccessRule::kAgentBytesMax && check_name(name);
  return right ? "" : "an agent name must be 1 to 64 bytes of printable text";
}

// Puts who is meant into the rule. Answers nothing, or says what would be right.
std::string read_who(const std::string& text, base::AccessRule& rule) {
  using Who = base::AccessRule::Who;
  const std::size_t colon = text.find(':');
  const std::string kind = text.substr(0, colon);
  const std::string name = colon == std::string::npos ? "" : text.substr(colon + 1);
  if (text == "everyone") {
    rule.who = Who::everyone;
    return {};
  }
  if (kind == "agent") {
    rule.who = Who::agent;
    rule.agent = name;
    return wrong_agent(name);
  }
  if (kind == "caller") {
    rule.who = Who::agent;
    rule.agent = text;
    return base::is_caller_name(name) ? "" : base::kCallerNameAdvice;
  }
  if (kind == "group" && !name.empty()) {
    const auto id = find_group(name);
    rule.who = Who::group;
    rule.id = id.value_or(0);
    return id ? "" : "this machine has no group \"" + name + "\"; use its numeric id";
  }
  if (kind != "user" || name.empty()) {
    return "expected everyone, user:NAME-OR-ID, group:NAME-OR-ID, caller:NAME, agent:NAME or "
           "user:ID@AGENT";
  }
  const std::size_t at = name.find('@');
  const auto id = find_user(name);
  if (id || at == std::string::npos) {
    rule.who = Who::user;
    rule.id = id.value_or(0);
    if (!id) return "this machine has no user \"" + name + "\"; use its numeric id";
    return *id == 0 ? "root is never refused on a node, so a rule for root has no effect" : "";
  }
  const auto remote = read_id(std::string_view(name).substr(0, at));
  if (!remote) return "a user on another machine must be given by numeric id, as in user:1000@web3";
  rule.who = Who::user_at_agent;
  rule.id = *remote;
  rule.agent = name.substr(at + 1);
  return wrong_agent(rule.agent);
}

std::string checked_who(const std::string& text) {
  base::AccessRule rule;
  return read_who(text, rule);
}

base::Access access_of(std::string_view word) {
  for (const base::Access what : {base::Access::lock, base::Access::read, base::Access::administer})
    if (to_string(what) == word) return what;
  return base::Access::everything;
}

}  // namespace

CLI::App* RulesVerb::add_change(const std::string& name, const std::string& help) {
  CLI::App* verb = verb_->add_subcommand(name, help);
  verb->footer(kRulesFooter);
  add_change_terms(*verb, options_.dry_run, options_.from, wait_);
  return verb;
}

void RulesVerb::add_to(CLI::App& app) {
  verb_ = app.add_subcommand("rules", "List, add or remove access rules");
  verb_->footer(kRulesFooter);
  verb_->require_subcommand(0, 1);
  add_ = add_change("add", "Add a rule, by default at the end of the list");
  add_->add_option("EFFECT", effect_, "allow or deny")
      ->required()
      ->check(CLI::IsMember({"allow", "deny"}));
  add_->add_option("WHO", who_,
                   "everyone, user:NAME, group:NAME, caller:NAME, agent:NAME or user:ID@AGENT")
      ->required()
      ->check(checked_who);
  add_->add_option("WHAT", what_, "lock, read, administer or everything")
      ->required()
      ->check(CLI::IsMember({"lock", "read", "administer", "everything"}));
  add_->add_option("NAME", options_.rule.name,
                   "The lock, or 'PREFIX*' for all names with that prefix")
      ->required()
      ->check(checked_name);
  add_->add_option("--at", options_.number,
                   "Insert the rule at this position; later rules move down")
      ->type_name("N")
      ->check(CLI::Range(1u, unsigned{base::kAccessRulesMax}));
  add_->add_option("--lockspace", options_.rule.lockspace,
                   "Apply the rule only in this lockspace (default: all)")
      ->type_name("NAME")
      ->check(checked_lockspace);
  remove_ = add_change("remove", "Remove a rule");
  remove_->add_option("N", options_.number, "The rule's number, as shown by \"lockctl rules\"")
      ->required()
      ->check(CLI::Range(1u, unsigned{base::kAccessRulesMax}));
}

std::optional<Verb> RulesVerb::options() const {
  if (!verb_->parsed()) return std::nullopt;
  if (!add_->parsed() && !remove_->parsed()) return RulesOptions{};
  ChangeRulesOptions options = options_;
  options.wait = duration_of(wait_).value_or(options.wait);
  options.add = add_->parsed();
  if (!options.add) return options;
  options.rule.allow = effect_ == "allow";
  options.rule.what = access_of(what_);
  read_who(who_, options.rule);
  return options;
}

}  // namespace tools::lockctl
