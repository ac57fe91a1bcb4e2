#include "tools/lockctl/ask/doctor.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "liblock/reports/columns.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {
namespace {

class Doctor {
 public:
  explicit Doctor(const Examination& examination)
      : examination_(examination), status_(examination.status.status) {}

  Diagnosis examine() {
    check_other_cluster();
    check_quorum();
    check_members();
    check_spare_votes();
    check_disk();
    check_links();
    check_distance();
    check_lease_limit();
    check_networks();
    check_versions();
    check_certificates();
    check_default_lockspace();
    check_tokens();
    check_marks();
    check_failures();
    if (counter("reload_failed")) {
      warn("configuration", "the last reload failed, so lockd may be unable to restart",
           "correct the file named in lockd's log, and reload lockd");
    }
    if (!examination_.clock_is_synchronised) {
      warn("clock", "the clock of this machine is not synchronised",
           "install chrony or another NTP client");
    }
    return std::move(diagnosis_);
  }

 private:
  // The limits are those of the alert rules.
  static constexpr int kLossPercentMax = 10;
  static constexpr std::int64_t kCertificateDaysMin = 14;
  static constexpr std::int64_t kSecondsPerDay = 86400;

  static constexpr std::size_t kFailuresNamedMax = 10;

  void check_other_cluster() {
    if (counter("other_cluster_heard").value_or(0) == 0) return;
    diagnosis_.findings.push_back({Severity::critical, "two_clusters",
                                   "this node hears a second cluster with the same origin",
                                   examination_.status.advice});
  }

  void check_tokens() {
    const std::uint64_t ahead = counter("tokens_ahead_seconds").value_or(0);
    if (ahead == 0) return;
    warn("tokens",
         "the fencing tokens are " + std::to_string(ahead) +
             " s ahead of this node's clock, so a restore or a recovery needs an explicit lower "
             "bound",
         "check the clock. After you restore the nodes from snapshots, run \"lockctl raise-tokens "
         "--above TOKEN\" with the highest token that a resource has seen. \"lockctl recover\" "
         "needs the same option");
  }

  void check_marks() {
    if (!examination_.retention.quorate) return;
    for (const protocol::RetentionMark& mark : examination_.retention.marks) {
      if (mark.in_effect) continue;
      warn("retention",
           "the lockspace " + mark.lockspace.name +
               " is marked as retaining, but some of its locks are still cached and would not be "
               "retained",
           "wait until \"lockctl failures\" shows that the mark is in effect");
    }
  }

  void check_failures() {
    std::size_t count = 0;
    for (const ShownFailure& one : examination_.retention.failures) {
      if (!remedy_of(one).empty() && ++count <= kFailuresNamedMax)
        warn("failures", summary_of(one), advice_on(one));
    }
    if (count > kFailuresNamedMax) {
      warn("failures", std::to_string(count) + " failures in total are waiting for recovery",
           "run \"lockctl failures\" to list them all");
    }
  }

  std::string remedy_for_absence(const protocol::Member& member) const {
    if (status_.primary) {
      return "start lockd there, or run \"lockctl members remove " + base::to_string(member.node) +
             "\" if it is gone for good";
    }
    if (!examination_.status.advice.empty()) return "follow the advice above";
    const protocol::ClusterNode* node = known(member);
    if (node != nullptr && node->heard && node->heard_ago < std::chrono::seconds(1))
      return "it was just heard, so this node may be on probation; run \"lockctl why\" there";
    return "start lockd there. If the majority is gone for good, see \"lockctl recover --help\"";
  }

  void check_quorum() {
    if (status_.primary && status_.state == "active") return;
    const std::string& advice = examination_.status.advice;
    const std::string text = "this node grants no locks; " + std::to_string(status_.votes) +
                             " votes are present, and " + std::to_string(status_.quorum) +
                             " are needed";
    const std::string remedy = !advice.empty() ? advice
                               : status_.votes < status_.quorum
                                   ? "start the absent nodes, or repair the network"
                                   : "run \"lockctl ready\" to see what the node is waiting for";
    diagnosis_.findings.push_back({Severity::critical, "quorum", text, remedy});
  }

  void check_members() {
    for (const protocol::Member& member : examination_.members.members) {
      const std::string id = base::to_string(member.node);
      if (member.state == protocol::MemberState::absent) {
        warn("members", "node " + id + " is absent", remedy_for_absence(member));
      } else if (has_new_disk(member)) {
        warn("votes", "node " + id + " has a new disk and therefore no vote",
             "run \"lockctl members replace " + id + "\"");
      }
    }
  }

  // A single node never has a vote to spare, and its owner knows that.
  void check_spare_votes() {
    const std::vector<protocol::Member>& members = examination_.members.members;
    if (!status_.primary || members.size() == 1) return;
    std::string needed;
    bool all_vote = true;
    for (const protocol::Member& member : members) {
      const protocol::ClusterNode* node = known(member);
      if (member.state == protocol::MemberState::absent || has_new_disk(member) ||
          (node != nullptr && node->joining)) {
        all_vote = false;
      } else if (status_.votes < status_.quorum + member.votes) {
        needed += (needed.empty() ? "node " : " or node ") + base::to_string(member.node);
      }
    }
    if (needed.empty()) return;
    warn("votes", "no locks are granted if " + needed + " fails",
         all_vote ? "add a node or a witness, or spread the votes more evenly"
                  : "restore the missing votes before you stop any node");
  }

  void check_disk() {
    const std::chrono::microseconds sync(counter("disk_sync_microseconds").value_or(0));
    if (sync > status_.lease / 4) {
      warn("disk",
           "a write to this node's disk takes " + format_duration(sync) +
               ", so locks can be lost if another node fails",
           "take other load off that disk, or move state_dir to a faster one");
    }
  }

  void check_links() {
    const protocol::Health& health = examination_.status.health;
    for (const protocol::PeerLink& link : health.links) {
      if (link.loss_in_percent == 100) continue;  // The node is absent.
      const std::string node = "node " + base::to_string(link.node);
      const int loss = std::max<int>(link.loss_in_percent, link.loss_out_percent.value_or(0));
      if (loss > kLossPercentMax) {
        warn("links",
             "the link to " + node + " loses " + std::to_string(loss) + " % of its heartbeats",
             "check the network between the two nodes, and their load");
      }
      if (link.other_timeouts) {
        warn("configuration", node + " uses different time-outs from this node",
             "give all nodes the same [timing] settings");
      }
    }
  }

  void check_distance() {
    const auto needed = counter("lease_needed_ms");
    if (!needed) return;
    warn("distance",
         "the nodes are too far apart for the lease; if one fails, programs on the others can lose "
         "their locks",
         "set lease_ms = " + std::to_string(*needed) +
             " in [timing] on every node, and restart them one at a time");
  }

  void check_lease_limit() {
    const protocol::Leases& leases = examination_.leases;
    if (!leases.per_session || !status_.primary) return;
    const auto in_ms = [](base::Duration lease) {
      return std::to_string(lease / std::chrono::milliseconds(1));
    };
    if (leases.configured_limit != leases.limit) {
      warn("lease_limit",
           "this node has lease_max_ms = " + in_ms(leases.configured_limit) +
               ", but the limit in force is " + in_ms(leases.limit) +
               ", which is the largest value in the ring",
           "give all nodes the same lease_max_ms, and reload lockd on each");
    } else if (leases.limit == leases.node_lease && leases.limit < kJobLease) {
      diagnosis_.hints.push_back(
          {Severity::ok, "lease_limit",
           "no lease can be longer than " + format_duration(leases.limit) +
               ", so a short outage terminates the jobs of \"lockctl run\"",
           "set lease_max_ms = " + in_ms(kJobLease) +
               " in [timing] on every node, and reload lockd. \"lockctl run\" and \"lockctl "
               "lock\" then get a lease of " +
               format_duration(kJobLease) +
               " by default. Their locks stay blocked that long if their machine fails, and so do "
               "all locks after a cold start. Other programs keep their leases"});
    }
  }

  void check_networks() {
    if (const auto broken = broken_links_of(status_.counters); !broken.empty()) {
      warn("links", "nothing arrives over " + in_words(broken),
           "repair that network before the other one fails too");
    }
    if (const auto& narrow = examination_.status.narrow_paths; !narrow.empty()) {
      warn("packet_size", "large datagrams are lost", in_words(narrow));
    }
  }

  void check_versions() {
    std::set<std::string> versions;
    for (const protocol::Member& member : examination_.members.members) {
      const protocol::ClusterNode* node = known(member);
      if (member.state != protocol::MemberState::absent && node != nullptr &&
          !node->program.empty())
        versions.insert(node->program);
    }
    if (versions.size() < 2) return;
    std::string list;
    for (const std::string& version : versions) list += (list.empty() ? "" : ", ") + version;
    warn("versions", "the members run different versions: " + list,
         "update the older nodes, one at a time");
  }

  void check_certificates() {
    const auto expires = counter("agent_certificate_expires");
    if (!expires) return;
    const std::int64_t days =
        (static_cast<std::int64_t>(*expires) - examination_.now) / kSecondsPerDay;
    if (days >= kCertificateDaysMin) return;
    warn("certificates",
         "the certificate of an agent, or of the certificate authority, has " +
             std::to_string(std::max<std::int64_t>(days, 0)) + " days left",
         "renew the certificate named in this node's log");
  }

  // libdlm before version 0.10.0 sets exactly these permissions. Others are taken as deliberate.
  void check_default_lockspace() {
    for (const protocol::LockspaceItem& one : examination_.lockspaces) {
      if (one.state.lockspace != "default" || one.permissions != 0600) continue;
      warn("lockspaces",
           "only its owner can use the default lockspace, probably because of an older libdlm",
           "run \"lockctl lockspace chmod 666 default\", or set 700 if this is intended");
    }
  }

  const protocol::ClusterNode* known(const protocol::Member& member) const {
    const auto& cluster = examination_.members.cluster;
    if (!cluster) return nullptr;
    const auto found = std::ranges::find(cluster->nodes, member.node, &protocol::ClusterNode::node);
    return found != cluster->nodes.end() && found->member ? &*found : nullptr;
  }

  bool has_new_disk(const protocol::Member& member) const {
    const protocol::ClusterNode* node = known(member);
    return node != nullptr && member.votes > 0 && !node->joining && !node->has_disk;
  }

  std::optional<std::uint64_t> counter(std::string_view name) const {
    const auto found = std::ranges::find(status_.counters, name, &protocol::Counter::name);
    return found == status_.counters.end() ? std::nullopt : std::optional(found->value);
  }

  void warn(std::string check, std::string text, std::string remedy) {
    diagnosis_.findings.push_back(
        {Severity::warning, std::move(check), std::move(text), std::move(remedy)});
  }

  const Examination& examination_;
  const protocol::Status& status_;
  Diagnosis diagnosis_;
};

const char* severity_word(Severity severity) {
  return severity == Severity::ok ? "ok" : severity == Severity::warning ? "warning" : "critical";
}

Json findings_json(const std::vector<Finding>& findings) {
  Json list = Json::array();
  for (const Finding& finding : findings) {
    list.push_back({{"severity", severity_word(finding.severity)},
                    {"check", finding.check},
                    {"text", text(finding.text)},
                    {"remedy", text(finding.remedy)}});
  }
  return list;
}

}  // namespace

Severity Diagnosis::worst() const {
  Severity worst = Severity::ok;
  for (const Finding& finding : findings) worst = std::max(worst, finding.severity);
  return worst;
}

Diagnosis diagnose(const Examination& examination) {
  return Doctor(examination).examine();
}

std::string text_of(const Diagnosis& diagnosis) {
  std::string out = diagnosis.findings.empty() ? "ok: no problems were found\n" : "";
  for (const Finding& finding : diagnosis.findings) {
    out += std::string(severity_word(finding.severity)) + ": " + printable(finding.text) + "\n";
    if (!finding.remedy.empty()) out += "  what to do: " + printable(finding.remedy) + "\n";
  }
  for (const Finding& hint : diagnosis.hints)
    out += "hint: " + hint.text + "\n  what to do: " + hint.remedy + "\n";
  return out;
}

std::string json_of(const Diagnosis& diagnosis) {
  Json json = {{"severity", severity_word(diagnosis.worst())},
               {"findings", findings_json(diagnosis.findings)}};
  if (!diagnosis.hints.empty()) json["hints"] = findings_json(diagnosis.hints);
  return line(json);
}

}  // namespace tools::lockctl
