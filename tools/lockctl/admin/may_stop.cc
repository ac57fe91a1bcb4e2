#include "tools/lockctl/admin/may_stop.h"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "liblock/reports/name.h"
#include "tools/lockctl/common/polling.h"

namespace tools::lockctl {
namespace {

std::string missing_majority(const MemberList& list) {
  std::uint32_t all = 0;
  std::uint32_t others = 0;
  std::string lacking;
  for (const protocol::Member& member : list.members) {
    const protocol::ClusterNode* node = find_node(list, value(member.node));
    if (node != nullptr && node->joining) continue;
    all += member.votes;
    if (member.self) continue;
    if (member.state != protocol::MemberState::absent && (node == nullptr || node->has_disk)) {
      others += member.votes;
    } else {
      lacking += (lacking.empty() ? "" : ", ") + base::to_string(member.node);
    }
  }
  if (2 * others > all) return "";
  return "the other nodes would have no majority without it. " +
         (lacking.empty() ? "Nothing is granted while it is down, so add nodes or accept the outage"
                          : "First restore the vote of node " + lacking);
}

// Other copies that are still loading or returning need the last complete one.
std::string only_complete_copy(const std::vector<protocol::ListedCopy>& copies, base::NodeId node) {
  using enum protocol::CopyState;
  struct Copies {
    bool is_here = false;
    bool is_elsewhere = false;
    bool is_needed = false;
  };
  std::map<protocol::GroupKey, Copies> groups;
  for (const protocol::ListedCopy& one : copies) {
    Copies& group = groups[one.group];
    if (one.state == complete)
      (one.member.node.node == node ? group.is_here : group.is_elsewhere) = true;
    if (one.state == incomplete || one.state == running) group.is_needed = true;
  }
  for (const auto& [key, group] : groups) {
    if (group.is_here && !group.is_elsewhere && group.is_needed)
      return "it has the only complete copy of the group " + printable(group_name(key)) +
             ", and another copy is not complete yet; see \"lockctl groups\"";
  }
  return "";
}

base::Result<std::string, Failure> obstacle_in_groups(Query& query, base::NodeId node) {
  auto processes = query.processes();
  if (!processes) return base::error(processes.error());
  std::erase_if(*processes, [&](const auto& one) { return one.place.node.node != node; });
  if (processes->empty()) return std::string();
  const auto copies = query.copies("");
  if (!copies) {
    if (copies.error().error == LOCK_ERROR_NOT_QUORATE) return copies.error().message;
    return base::error(copies.error());
  }
  std::set<base::MemberId> rejoining;
  for (const protocol::ListedCopy& one : *copies) {
    if (one.rejoins && one.state != protocol::CopyState::unprotected) rejoining.insert(one.member);
  }
  for (const protocol::EvsProcesses::Process& one : *processes) {
    if (!rejoining.contains({one.place.node, one.place.number}))
      return printable(one.name) +
             " is in a process group, so the node could be fenced. Stop that program first";
  }
  return only_complete_copy(*copies, node);
}

// Returns why this node must not stop now, or an empty string.
base::Result<std::string, Failure> obstacle_to_stop(Query& query) {
  const auto full = query.full_status();
  if (!full) return base::error(full.error());
  const auto list = query.members();
  if (!list) return base::error(list.error());
  if (list->through_agent)
    return base::error(
        Failure{kUsage, "this machine is an agent, and the cluster does not need it"});
  if (!full->status.primary) return why_not_granting(*full);
  const auto is_loading = [](const protocol::Member& member) {
    return member.state != protocol::MemberState::absent &&
           member.state != protocol::MemberState::active;
  };
  if (std::ranges::any_of(list->members, is_loading))
    return std::string("not every node has the lock table yet");
  if (list->cluster && !list->cluster->settled) return std::string("the members are being changed");
  if (std::string why = missing_majority(*list); !why.empty()) return why;
  return obstacle_in_groups(query, full->status.node);
}

}  // namespace

AdminResult check_may_stop(Query& query, const MayStopOptions& options) {
  for (const Polling polling(options.wait);;) {
    const auto obstacle = obstacle_to_stop(query);
    if (!obstacle) return base::error(obstacle.error());
    if (obstacle->empty()) {
      return AdminReport{false,
                         {"This node may stop: the others have the lock table and a majority."},
                         {{"may_stop", true}}};
    }
    if (!polling.pause())
      return base::error(Failure{kBusy, "this node must not stop: " + *obstacle});
  }
}

}  // namespace tools::lockctl
