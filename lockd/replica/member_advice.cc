#include "lockd/replica/member_advice.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <vector>

#include "base/fixed_phrases.h"
#include "lockd/members/member_change.h"

namespace lockd {
namespace {

std::vector<base::NodeId> missing_of(std::span<const base::NodeId> listed,
                                     const evs::Configuration& ring) {
  std::vector<base::NodeId> missing;
  for (const base::NodeId node : listed) {
    const auto is_it = [node](const base::Processor& member) { return member.node == node; };
    if (std::none_of(ring.members.begin(), ring.members.end(), is_it)) missing.push_back(node);
  }
  return missing;
}

std::string while_founding(const ReplicaStatus& status, const std::vector<base::NodeId>& missing) {
  if (!missing.empty()) {
    return "no cluster yet: " + nodes_in_words(missing) + (missing.size() == 1 ? " has" : " have") +
           " not joined, and all nodes must be present to create the cluster. If a machine no "
           "longer exists, remove it from all configuration files, and add it later";
  }
  if (status.lists_differ) {
    return "no cluster yet: the configuration files list different nodes or votes. Make them the "
           "same on all nodes, and restart lockd";
  }
  if (status.listens) return "";  // It founds one soon.
  return "no cluster yet: a node was initialised with lockd init --join, so it is waiting for an "
         "existing cluster";
}

// `outdated` has the versions of the nodes, where they are known.
std::string about_outdated(const std::map<base::NodeId, std::string>& outdated) {
  const std::vector nodes(std::from_range, std::views::keys(outdated));
  const bool one = nodes.size() == 1;
  const std::string& version = outdated.begin()->second;
  return nodes_in_words(nodes) + (one && !version.empty() ? " (version " + version + ")" : "") +
         (one ? " uses" : " use") + " a cluster format below " + std::to_string(kOldestFormat) +
         ", which this version no longer supports. Stop lockd there, update it, run \"lockd init "
         "--migrate --config FILE\", and start it again";
}

// A member that is here with another disk than the one that votes for it.
std::string about_disks(const MembersStatus& members) {
  for (const Disk& disk : members.disks) {
    const Member* member = members.in_force->find(disk.node);
    if (member == nullptr || member->joining || member->votes == 0) continue;
    if (member->store == disk.store) continue;
    const std::string node = base::to_string(disk.node);
    return "node " + node + " has a new disk, which has no vote. To give it the vote of node " +
           node + ", run on a member: lockctl members replace " + node;
  }
  return "";
}

// Returns the relative that matters most. A survivor that has yet to run `recover` is expected.
const Neighbours::Heard* find_relative(Instant now, const Replica& replica) {
  const Neighbours::Heard* found = nullptr;
  for (const auto& [node, heard] : replica.relatives().heard()) {
    if (!heard.is_recent(now)) continue;
    if (heard.has_quorum) return &heard;
    const bool is_awaited = replica.member_set() == nullptr && heard.notice.founded.sequence != 0 &&
                            std::ranges::count(replica.ring_nodes(), node) != 0;
    if (found == nullptr && !is_awaited) found = &heard;
  }
  return found;
}

std::string advice_on_relatives(Instant now, const Replica& replica) {
  const Neighbours::Heard* other = find_relative(now, replica);
  if (other == nullptr) return "";
  const bool is_founded = replica.member_set() != nullptr;
  std::string text = is_founded ? "" : "no cluster yet: ";
  text += "lockctl recover has split the cluster in two: " +
          nodes_in_words({&other->notice.sender.node, 1});
  if (other->notice.founded.sequence == 0) {
    std::vector<base::NodeId> survivors;
    survivors.reserve(other->notice.members.size());
    for (const Notice::Contact& contact : other->notice.members) survivors.push_back(contact.node);
    text += " is waiting to form a new cluster of " + nodes_in_words(survivors);
    text += replica.members().in_epoch
                ? ". Add it to this cluster with lockctl invite and lockctl join --force"
                : ". Run lockctl recover with the same list on all survivors";
  } else if (is_founded) {
    text +=
        " belongs to the other one, and both may have granted the same locks. Stop lockd now on "
        "all nodes of the cluster that should not exist";
  } else if (other->has_quorum) {
    text +=
        " belongs to the other one, which is granting locks. Add this node to it with lockctl "
        "invite and lockctl join --force";
  } else {
    text += " belongs to the other one. Name it among the survivors, or stop and wipe it";
  }
  return text + ". See \"Two clusters\" in operating.md";
}

}  // namespace

std::string advice_on_quorum(Instant now, const Replica& replica) {
  const ReplicaStatus status = replica.status(now);
  if (!status.no_quorum) return "";
  const OwnCluster own = replica.own_cluster();
  for (const auto& [node, heard] : replica.neighbours().heard()) {
    const Notice& notice = heard.notice;
    if (!heard.is_recent(now) || !heard.has_quorum || notice.founded != own.founded ||
        notice.epoch <= own.epoch || !notice.names(own.self.node) ||
        missing_of({&node, 1}, status.configuration).empty()) {
      continue;
    }
    return "no quorum here, but " + nodes_in_words({&node, 1}) +
           " reports that the majority is working. This node is on probation, or its datagrams do "
           "not arrive. Run \"lockctl why\" there, and check this node's network and load";
  }
  if (status.awaited_by_change.empty()) return "";
  return std::string(base::fixed_phrase::kChangeInterrupted) +
         ", so both the old and the new members need a majority. Start " +
         nodes_in_words(status.awaited_by_change) +
         ". If a machine or its disk is lost, see \"A membership change was interrupted\" in "
         "operating.md";
}

std::string advice_on_other_cluster(Instant now, const Replica& replica) {
  const OwnCluster own = replica.own_cluster();
  const Notice* other = nullptr;
  for (const auto& [node, heard] : replica.neighbours().heard()) {
    if (!heard.is_recent(now) || !is_of_another_cluster(own, heard.notice)) {
      continue;
    }
    if (other == nullptr || (other->removed && !heard.notice.removed)) other = &heard.notice;
  }
  if (other == nullptr) return advice_on_relatives(now, replica);
  const std::string found =
      "two clusters have the same uuid, and may have granted the same locks: " +
      nodes_in_words({&other->sender.node, 1}) + " belongs to the other one";
  if (replica.status(now).removed) {
    return found +
           ". This node has stopped granting locks. To join the other cluster, stop lockd, run "
           "\"lockd init --join --config FILE\", start lockd, and run on a member: lockctl members "
           "replace " +
           base::to_string(own.self.node);
  }
  if (other->removed) {
    return found + ", and has stopped granting locks. Run \"lockctl status\" there for the remedy";
  }
  return found +
         ". Stop lockd now on all nodes of the cluster that should not exist. See \"Two clusters\" "
         "in operating.md";
}

std::string advice_on_members(Instant now, const Replica& replica,
                              std::span<const base::NodeId> listed) {
  const ReplicaStatus status = replica.status(now);
  const OwnCluster own = replica.own_cluster();
  const std::string self = base::to_string(own.self.node);
  if (status.removed) {
    return "this node was removed from the cluster. To add it again, stop lockd, run \"lockd init "
           "--join --config FILE\" here, start lockd, and run on a member: lockctl members add " +
           self + " ADDRESS";
  }
  // While a ring is forming, advice would be taken for the reason why it is not active yet.
  if (replica.table() != nullptr || status.no_quorum || status.not_founded || status.declined) {
    const auto outdated = replica.neighbours().outdated(now, own, replica.member_set());
    if (!outdated.empty()) return about_outdated(outdated);
  }
  if (status.declined) {
    return "this version of lockd does not support the cluster's format; update it on this node";
  }
  if (const Notice* better = replica.neighbours().keeps_out(own)) {
    return nodes_in_words({&better->sender.node, 1}) +
           " reports that this node is not a member. To add this node, run there: lockctl members "
           "add " +
           self + " ADDRESS";
  }
  if (status.not_founded) return while_founding(status, missing_of(listed, status.configuration));
  if (status.two_clusters) {
    return "a node in the ring belongs to another cluster with the same key and uuid. Stop it, and "
           "give it a key and a uuid of its own";
  }
  if (status.record_full) {
    return std::string(base::fixed_phrase::kRecordFull) +
           ", because the nodes failed repeatedly while they were becoming active. Start all "
           "members. If that does not help, use lockctl recover as described in \"The voting "
           "record is full\" in operating.md";
  }
  const MembersStatus members = replica.members();
  return members.in_epoch ? about_disks(members) : "";
}

std::string advice_on_votes(const MemberSet& members, std::span<const ReplicaNode> listed) {
  for (const ReplicaNode& node : listed) {
    const Member* member = members.find(node.id);
    if (member == nullptr || member->votes == node.votes) continue;
    // Files that `lockctl join` wrote before version 0.10.0 are still in use. They say votes = 0
    // for the new node, which is listed last.
    if (node.votes == 0 && node.id == listed.back().id) continue;
    const std::string id = base::to_string(node.id);
    const std::string votes = std::to_string(node.votes);
    return "the configuration file says votes = " + votes + " for node " + id + ", which has " +
           std::to_string(member->votes) +
           ": votes in the file apply only when a cluster is created. To change them, run: lockctl "
           "members set-votes " +
           id + " " + votes;
  }
  return "";
}

std::string advice_on_names(const MemberSet& members, std::span<const ReplicaNode> listed) {
  for (const ReplicaNode& node : listed) {
    const Member* member = members.find(node.id);
    if (member == nullptr || node.name.empty() || member->name == node.name) continue;
    const std::string id = base::to_string(node.id);
    return "the configuration file has the name " + node.name + " for node " + id +
           ", which the cluster knows " +
           (member->name.empty() ? "without a name" : "as " + member->name) +
           ". To change that, run: lockctl members set-name " + id + " " + node.name;
  }
  return "";
}

std::string what_keeps_out(Instant now, const Replica& replica, base::NodeId node) {
  const auto& heard = replica.neighbours().heard();
  const auto found = heard.find(node);
  if (found == heard.end() || !found->second.is_recent(now)) return "";
  const Notice& notice = found->second.notice;
  const OwnCluster own = replica.own_cluster();
  if (notice.founded.sequence != 0 && notice.founded != own.founded) {
    return nodes_in_words({&node, 1}) +
           " belongs to another cluster. If that cluster is no longer needed, stop lockd there, "
           "remove its voting record, run \"lockd init --join --config FILE\", start it, and try "
           "again";
  }
  if (notice.removed) {
    return nodes_in_words({&node, 1}) +
           " was removed, and still has its old voting record. Stop lockd there, run \"lockd init "
           "--join --config FILE\", start it, and try again";
  }
  if (const auto outdated = replica.neighbours().outdated(now, own, replica.member_set());
      outdated.contains(node)) {
    return about_outdated({{node, outdated.at(node)}});
  }
  if (notice.reads < own.in_use) {
    return nodes_in_words({&node, 1}) + " runs version " + notice.program +
           ", which does not support cluster format " + std::to_string(own.in_use) +
           ": update it first";
  }
  return "";
}

}  // namespace lockd
