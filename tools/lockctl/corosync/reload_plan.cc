#include "tools/lockctl/corosync/reload_plan.h"

#include <algorithm>

namespace tools::lockctl {
namespace {

ChangeMembersOptions change_to(ChangeMembersOptions::Change kind, const ClusterNode& node) {
  using Change = ChangeMembersOptions::Change;
  ChangeMembersOptions change;
  change.change = kind;
  change.node = node.id;
  change.votes = node.votes;
  if (kind == Change::add || kind == Change::set_name) change.name = node.name;
  if (kind != Change::add) return change;
  change.address = node.addresses.front();
  if (node.addresses.size() > 1) change.second_address = node.addresses[1];
  return change;
}

// It is empty if the entry can stand for the member.
std::string conflict_between(const ClusterNode& entry, const ClusterNode& member) {
  const std::string id = std::to_string(entry.id);
  if (member.witness) return "node " + id + " is a witness; give the new node another nodeid";
  if (std::ranges::equal(entry.addresses, member.addresses, {}, host_of, host_of)) return "";
  std::string text = "a reload cannot change the addresses of node " + id +
                     ". If the file is right, run this on that node first: lockctl members "
                     "set-addresses " +
                     id;
  for (const std::string& address : entry.addresses) text += " " + address;
  return text;
}

}  // namespace

base::Result<std::vector<ChangeMembersOptions>, std::string> plan_reload(
    const std::vector<ClusterNode>& listed, const std::vector<ClusterNode>& members,
    const std::set<std::uint32_t>& running) {
  using Change = ChangeMembersOptions::Change;
  std::vector<ChangeMembersOptions> changes;
  // Removals come first, because they free names and addresses, and only strengthen the majority.
  for (const ClusterNode& member : members) {
    if (member.witness || std::ranges::contains(listed, member.id, &ClusterNode::id)) continue;
    if (running.contains(member.id)) {
      return base::error("the file does not list node " + std::to_string(member.id) +
                         ", which is running. Stop that node first; or, if the file is out of "
                         "date, copy the current one from another node");
    }
    changes.push_back(change_to(Change::remove, member));
  }
  for (const ClusterNode& entry : listed) {
    const auto member = std::ranges::find(members, entry.id, &ClusterNode::id);
    if (member == members.end()) {
      changes.push_back(change_to(Change::add, entry));
      continue;
    }
    if (std::string why = conflict_between(entry, *member); !why.empty()) return base::error(why);
    if (entry.votes != member->votes) changes.push_back(change_to(Change::set_votes, entry));
    if (entry.name.empty() || entry.name == member->name) continue;
    if (running.contains(entry.id) && !member->name.empty()) {
      return base::error("the file renames " + member->name + ", which is running, to " +
                         entry.name + ". Stop that node first");
    }
    changes.push_back(change_to(Change::set_name, entry));
  }
  return changes;
}

}  // namespace tools::lockctl
