#include "lockd/clients/access_rules.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/mutant.h"

namespace lockd {
namespace {

using base::AccessRule;

// What a machine outside the ring says of its users counts only together with its name.
bool is_meant(const AccessRule& rule, const Peer& peer) {
  switch (rule.who) {
    case AccessRule::Who::everyone:
      return true;
    case AccessRule::Who::user:
      return peer.is_local() && peer.uid == rule.id;
    case AccessRule::Who::group:
      return peer.is_local() &&
             (peer.gid == rule.id || std::ranges::find(peer.groups, rule.id) != peer.groups.end());
    case AccessRule::Who::agent:
      return !peer.is_local() && peer.agent == rule.agent;
    case AccessRule::Who::user_at_agent:
      return !peer.is_local() && peer.agent == rule.agent && peer.claimed_uid == rule.id;
  }
  return false;
}

bool is_about(const AccessRule& rule, base::Access what, std::string_view lockspace,
              std::string_view name) {
  if (rule.what != what && rule.what != base::Access::everything) return false;
  if (!rule.lockspace.empty() && rule.lockspace != lockspace) return false;
  const std::string_view wanted = rule.name;
  if (!wanted.ends_with('*')) return name == wanted;
  return name.starts_with(wanted.substr(0, wanted.size() - 1));
}

}  // namespace

bool AccessRules::use(const std::vector<AccessRule>& rules) {
  if (rules == rules_) return false;
  rules_ = rules;
  return true;
}

AccessRules::Judgement AccessRules::judge(const Peer& peer, base::Access what,
                                          std::string_view lockspace, std::string_view name) const {
  if (is_owner(peer)) return {Verdict::allowed, 0};
  const auto first = std::ranges::find_if(rules_, [&](const AccessRule& rule) {
    return is_meant(rule, peer) && is_about(rule, what, lockspace, name);
  });
  if (first == rules_.end() || MUTANT("rules_ignored")) return {};
  return {first->allow ? Verdict::allowed : Verdict::denied,
          static_cast<std::size_t>(first - rules_.begin()) + 1};
}

// A name may be any bytes; this is text.
std::optional<std::string> AccessRules::words(const Judgement& judgement) const {
  if (judgement.verdict != Verdict::denied) return std::nullopt;
  std::string text = "rule " + std::to_string(judgement.rule) +
                     " denies it: " + to_string(rules_[judgement.rule - 1]);
  for (char& letter : text) {
    const auto byte = static_cast<unsigned char>(letter);
    if (byte < 0x20 || byte == 0x7f) letter = '?';
  }
  return text;
}

std::optional<std::string> AccessRules::refusal(const Peer& peer,
                                                std::span<const base::GroupKey> groups) const {
  if (empty()) return std::nullopt;
  for (const base::GroupKey& group : groups) {
    if (auto why = refusal(peer, base::Access::lock, {}, name_of(group))) return why;
  }
  return std::nullopt;
}

std::string name_of(const base::GroupKey& group) {
  const std::string name = base::text_of(group.bytes);
  return name.substr(0, name.find_last_not_of('\0') + 1);
}

}  // namespace lockd
