// Compares the settings, keys, certificate authorities, users and groups of the inspected nodes.
#include <map>

#include "tools/lockctl/doctor/checks.h"

namespace tools::lockctl::doctor {
namespace {

// The nodes that have each value.
using Variants = std::map<std::string, Nodes>;

// Returns "300 on nodes 1 and 2, but 400 on node 3".
std::string contrasted(const Variants& variants) {
  std::string words;
  std::size_t left = variants.size();
  for (const auto& [variant, nodes] : variants) {
    --left;
    words += variant + " on " + listed(nodes) + (left == 0 ? "" : left == 1 ? ", but " : ", ");
  }
  return words;
}

class AgreementChecks : public Checks {
 public:
  using Checks::Checks;

  void run() {
    check_settings();
    check_keys();
    check_authorities();
    for (const lockd::SystemAccount& account : seen_.accounts) check_account(account);
  }

 private:
  void check_settings() {
    std::map<std::string, Variants> settings;
    for (const InspectedNode& node : seen_.inspected) {
      for (const auto& setting : node.facts.settings)
        settings[setting.key][setting.value].push_back(node.id);
    }
    for (const auto& [key, variants] : settings) {
      if (variants.size() == 1) continue;
      const std::string words = key + " is " + contrasted(variants);
      const std::string remedy =
          "set the same value on all nodes, and restart the changed ones, one at a time";
      if (key == "[timing] lease_ms") {  // Different leases are safe.
        hint("configuration", words, "unless this is intended, " + remedy);
      } else {
        warn("configuration", words, remedy);
      }
    }
  }

  void check_keys() {
    Variants variants;
    bool can_write = true;
    for (const InspectedNode& node : seen_.inspected) {
      std::string keys;
      for (const std::uint16_t key : node.state.keys) {
        keys += (keys.empty() ? "key " : " and key ") + std::to_string(key) +
                (key == node.state.key_in_use ? "" : " (unused)");
      }
      variants[keys].push_back(node.id);
      can_write &= node.state.can_write_keys;
    }
    if (variants.size() < 2) return;
    warn("keys", "a change of the key is unfinished: lockd has " + contrasted(variants),
         can_write
             ? with_all_members({"run ", cure::rotate_key()})
             : Remedy("give all nodes the same key file; see \"Change the key\" in operating.md"));
  }

  void check_authorities() {
    Variants authorities;
    Nodes without;
    for (const InspectedNode& node : seen_.inspected) {
      if (node.state.refuses_agents) continue;
      (node.state.authority.empty() ? without : authorities[node.state.authority])
          .push_back(node.id);
    }
    if (authorities.size() > 1) {
      std::string groups;
      for (const auto& [authority, nodes] : authorities)
        groups += (groups.empty() ? "one on " : ", another on ") + listed(nodes);
      warn("certificates", "the certificate authorities for agents differ: there is " + groups,
           with_all_members({"run ", cure::replace_authority(status_.node, seen_.folder),
                             ", which disconnects all agents, and invite them again"}));
    } else if (authorities.size() == 1 && !without.empty()) {
      const Nodes& with = authorities.begin()->second;
      const protocol::NodeId source =
          std::ranges::contains(with, status_.node) ? status_.node : with.front();
      warn("certificates",
           "agents can connect to " + listed(with) + ", but not to " + listed(without),
           with_all_members({"run ", cure::enable_agents(source, seen_.folder),
                             " on " + named(source) +
                                 ", or set listen = \"none\" in [agents] where this is intended"}));
    }
  }

  // An account that a node lacks does no harm, as long as no other account has its number there.
  void check_account(const lockd::SystemAccount& ruled) {
    Variants names;
    std::map<std::string, Variants> numbers;  // By name.
    for (const InspectedNode& node : seen_.inspected) {
      for (const lockd::SystemAccount& account : node.facts.accounts) {
        if (account.is_group != ruled.is_group) continue;
        if (account.id == ruled.id) names[account.name].push_back(node.id);
        numbers[account.name][std::to_string(account.id)].push_back(node.id);
      }
    }
    if (names.empty()) return;
    const std::string kind = ruled.is_group ? "group" : "user";
    const std::string rule = "an access rule names " + kind + " ";
    const std::string remedy =
        "give each " + kind + " the same number on all nodes, because rules store only the number";
    const std::string& name = names.begin()->first;
    if (names.size() > 1) {
      warn("users", rule + std::to_string(ruled.id) + ", which is " + contrasted(names), remedy);
    } else if (numbers[name].size() > 1) {
      warn("users", rule + name + ", whose number is " + contrasted(numbers[name]), remedy);
    }
  }

  // The commands that change secrets are refused unless they reach every member.
  Remedy with_all_members(const Remedy& remedy) const {
    const bool any_absent = std::ranges::contains(seen_.unchecked, UncheckedNode::Reason::absent,
                                                  &UncheckedNode::reason);
    return status_.primary && !any_absent ? remedy : Remedy("bring all members back first");
  }
};

}  // namespace

void check_agreement(const Examination& seen, Diagnosis& diagnosis) {
  AgreementChecks(seen, diagnosis).run();
}

}  // namespace tools::lockctl::doctor
