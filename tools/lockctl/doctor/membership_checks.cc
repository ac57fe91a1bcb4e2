// Checks the quorum, the votes, and the versions of the members.
#include <set>

#include "base/features.h"
#include "liblock/reports/releases.h"
#include "liblock/reports/waiting_features.h"
#include "tools/lockctl/doctor/checks.h"

namespace tools::lockctl::doctor {
namespace {

class MembershipChecks : public Checks {
 public:
  using Checks::Checks;

  void run() {
    check_other_cluster();
    check_quorum();
    check_loading();
    for (const protocol::Member& member : members()) check_member(member);
    check_advice();
    check_spare_votes();
    check_versions();
  }

 private:
  void check_other_cluster() {
    const std::string hears = " hears a second cluster with the same origin";
    if (find_counter(status_.counters, "other_cluster_heard").value_or(0) != 0)
      return alarm("two_clusters", "this node" + hears, seen_.status.advice, status_.node);
    for (const InspectedNode& node : seen_.inspected) {
      if (find_counter(node.facts.counters, "other_cluster_heard").value_or(0) != 0)
        alarm("two_clusters", named(node.id) + hears, "see \"Two clusters\" in operating.md",
              node.id);
    }
  }

  void check_loading() {
    const std::uint64_t bytes = find_counter(status_.counters, "snapshot_bytes_loaded").value_or(0);
    if (bytes == 0) return;
    hint("table",
         "a node is loading the lock table, and has received " + std::to_string(bytes / 1024) +
             " KiB",
         "wait until \"lockctl members\" shows every node as active before you stop another one");
  }

  void check_quorum() {
    if (status_.primary && status_.state == "active") return;
    alarm("quorum",
          "this node grants no locks; " + std::to_string(status_.votes) +
              (status_.votes == 1 ? " vote is" : " votes are") + " present, and " +
              std::to_string(status_.quorum) + (status_.quorum == 1 ? " is" : " are") + " needed",
          remedy_for_quorum());
  }

  Remedy remedy_for_quorum() const {
    // A daemon that is too old wrongly advises adding the node again.
    if (std::ranges::any_of(members(), [this](const auto& one) {
          return is_downgraded(one) || is_unsupported(one);
        }))
      return "update the nodes whose version is too old";
    if (!seen_.status.advice.empty()) return seen_.status.advice;

    Nodes survivors;
    std::uint32_t votes = 0;
    bool any_serves = false;
    for (const protocol::Member& member : members()) {
      if (is_absent(member) || has_new_disk(member) || is_joining(member)) continue;
      survivors.push_back(member.node);
      votes += member.votes;
      any_serves |= !member.witness;
    }
    if (status_.votes >= status_.quorum || votes >= status_.quorum)
      return "\"lockctl ready\" shows what the node is waiting for";
    const bool any_absent = std::ranges::any_of(members(), is_absent);
    const std::string first = any_absent ? "start the absent nodes, or repair the network. " : "";
    // A recovery is refused in these situations. The format is lower only without a cluster.
    if (!any_serves || format() < base::kOldestFormat ||
        std::ranges::any_of(members(), [this](const auto& one) { return is_heard_outside(one); }))
      return first + "See \"No majority\" in operating.md";
    return {first + (any_absent ? "Only if they are switched off and will never return, run "
                                : "too many disks were lost for the majority to return; run "),
            cure::recover(survivors, seen_.folder),
            " on " + listed(survivors) +
                ". All locks are then lost, and if the other nodes are only cut off, two clusters "
                "grant the same locks"};
  }

  void check_member(const protocol::Member& member) {
    const std::string node = named(member.node);
    if (is_unsupported(member)) {
      warn("members", node + " runs lockd " + version_of(member) + ", which is no longer supported",
           unsupported_format(status_).empty()
               ? Remedy("stop lockd there, update it, run ", cure::migrate_record(member.node),
                        ", and start it again")
               : Remedy(kLeaveUnsupportedFormat),
           member.node);
    } else if (is_downgraded(member)) {
      warn("members",
           node + " stays out of the cluster because it was downgraded: version " +
               version_of(member) + " does not support cluster format " + std::to_string(format()),
           "install the newer version there again, because the format cannot be lowered",
           member.node);
    } else if (is_absent(member)) {
      warn("members", node + " is absent", remedy_for_absence(member), member.node);
    } else if (has_new_disk(member)) {
      warn("votes", node + " has a new disk and therefore no vote",
           status_.primary ? Remedy("run ", cure::replace_member(member.node))
                           : Remedy("restore the majority first"),
           member.node);
    }
  }

  Remedy remedy_for_absence(const protocol::Member& member) const {
    if (!status_.primary && !seen_.status.advice.empty()) return "follow the advice above";
    if (is_heard_outside(member)) {
      if (!seen_.status.advice.empty()) return seen_.status.advice;
      return "its daemon was just heard, so check the network and the load; \"lockctl why\" on "
             "both "
             "nodes shows whether one keeps the other on probation";
    }
    Remedy start("run ", cure::start_daemon(member.node), " there, or repair the network");
    if (!status_.primary) return start;
    return start.followed_by({". If it is gone for good, run ", cure::remove_member(member.node)});
  }

  // The findings about the quorum, other clusters and single members already cover most advice.
  void check_advice() {
    const auto has_finding = [this](const protocol::Member& member) {
      return is_absent(member) || has_new_disk(member) || is_unsupported(member);
    };
    if (seen_.status.advice.empty() || !status_.primary ||
        find_counter(status_.counters, "other_cluster_heard").value_or(0) != 0 ||
        std::ranges::any_of(members(), has_finding))
      return;
    hint("members", seen_.status.advice, "");
  }

  // A single node never has a vote to spare, and its owner knows that.
  void check_spare_votes() {
    if (!status_.primary || members().size() == 1) return;
    std::string needed;
    bool all_vote = true;
    for (const protocol::Member& member : members()) {
      if (is_absent(member) || has_new_disk(member) || is_joining(member)) {
        all_vote = false;
      } else if (status_.votes < status_.quorum + member.votes) {
        needed += (needed.empty() ? "" : " or ") + named(member.node);
      }
    }
    if (needed.empty()) return;
    warn("votes", "no locks are granted if " + needed + " fails",
         all_vote ? "add a node or a witness, or spread the votes more evenly"
                  : "restore the missing votes before you stop any node");
  }

  void check_versions() {
    if (const std::string problem = unsupported_format(status_); !problem.empty())
      return warn("format", problem, kLeaveUnsupportedFormat);
    std::set<std::string> versions;
    for (const protocol::Member& member : members()) {
      if (!is_absent(member) && !version_of(member).empty()) versions.insert(version_of(member));
    }
    std::string list;
    for (const std::string& version : versions) list += (list.empty() ? "" : ", ") + version;
    const std::string differ = "the members run different versions: " + list;
    const std::string held = "the cluster is held at format " + std::to_string(format());
    if (!is_format_held()) {
      if (versions.size() > 1) warn("versions", differ, "update the older nodes, one at a time");
    } else if (versions.size() > 1) {
      hint("format", held + ", and " + differ,
           "update the remaining nodes, or go back to the older version");
    } else if (!status_.primary || std::ranges::any_of(members(), is_absent)) {
      hint("format", held, "bring all members back before you confirm the update");
    } else {
      hint("format", held + ", so that an update can be undone",
           {"when you no longer need the way back, run ", cure::confirm_format()});
    }
  }

  bool is_format_held() const {
    return find_counter(status_.counters, "format_held").value_or(0) != 0 ||
           std::ranges::any_of(seen_.inspected,
                               [](const auto& node) { return node.state.holds_format; });
  }

  const std::vector<protocol::Member>& members() const { return seen_.members.members; }
  std::uint32_t format() const { return seen_.members.cluster ? seen_.members.cluster->format : 0; }

  const protocol::ClusterNode* known(const protocol::Member& member) const {
    const protocol::ClusterNode* node = find_node(seen_.members, value(member.node));
    return node != nullptr && node->member ? node : nullptr;
  }

  std::string version_of(const protocol::Member& member) const {
    return known(member) != nullptr ? known(member)->program : "";
  }

  static bool is_absent(const protocol::Member& member) {
    return member.state == protocol::MemberState::absent;
  }

  bool is_joining(const protocol::Member& member) const {
    return known(member) != nullptr && known(member)->joining;
  }

  bool has_new_disk(const protocol::Member& member) const {
    const protocol::ClusterNode* node = known(member);
    return node != nullptr && member.votes > 0 && !node->joining && !node->has_disk;
  }

  // A running daemon sends a notice every second.
  bool is_heard_outside(const protocol::Member& member) const {
    return is_absent(member) && std::ranges::any_of(seen_.outsiders, [&](const auto& one) {
             return one.node == member.node && one.heard_ago < std::chrono::seconds(2);
           });
  }

  // The last known version of a silent node may date from before its update.
  std::string running_version(const protocol::Member& member) const {
    return !is_absent(member) || is_heard_outside(member) ? version_of(member) : "";
  }

  bool is_unsupported(const protocol::Member& member) const {
    return is_unsupported_release(running_version(member));
  }

  bool is_downgraded(const protocol::Member& member) const {
    return is_previous_release(running_version(member)) && format() > base::kOldestFormat;
  }
};

}  // namespace

void check_membership(const Examination& seen, Diagnosis& diagnosis) {
  MembershipChecks(seen, diagnosis).run();
}

}  // namespace tools::lockctl::doctor
