// Checks the files, the disk, the clock, the links and the certificates of each node.
#include <algorithm>
#include <set>

#include "liblock/reports/duration.h"
#include "tools/lockctl/doctor/checks.h"

namespace tools::lockctl::doctor {
namespace {

// The first two limits are those of the alert rules.
constexpr int kLossPercentMax = 10;
constexpr std::int64_t kCertificateDaysMin = 14;
constexpr std::int64_t kSecondsPerDay = 86400;
constexpr std::chrono::seconds kClockOffsetMax{5};
constexpr std::chrono::milliseconds kDistantRoundTrip{20};

// The errors of a start recommend commands for a new node, such as generating a key.
std::string without_commands(const std::string& error) {
  const std::size_t command = error.find("run \"");
  return command == std::string::npos ? error : error.substr(0, error.rfind("; ", command));
}

class NodeChecks : public Checks {
 public:
  using Checks::Checks;

  void run() {
    std::vector<InspectedNode> nodes = seen_.inspected;
    if (!std::ranges::contains(nodes, status_.node, &InspectedNode::id))
      nodes.push_back(public_facts());
    for (const InspectedNode& node : nodes) {
      for (const lockd::StartObstacle& obstacle : node.facts.obstacles) report(node, obstacle);
      check_unapplied_files(node);
      check_disk(node);
      check_links(node);
      check_networks(node);
      check_certificates(node);
      check_lease_limit(node);
      check_notes(node);
    }
    check_distance(nodes);
    for (const protocol::Member& member : seen_.members.members) check_pace(member.node, nodes);
    check_clocks();
    check_web_secrets();
    check_web_servers();
    for (const UncheckedNode& node : seen_.unchecked) {
      if (node.reason != UncheckedNode::Reason::no_answer) continue;
      warn("inspection", named(node.id) + " is in the ring, but could not be inspected",
           "try again. If this persists, check that node's log, disk and name services", node.id);
    }
  }

 private:
  using Kind = lockd::StartObstacle::Kind;

  // What the local node reveals without an inspection.
  InspectedNode public_facts() const {
    InspectedNode node{status_.node};
    node.facts.lease = status_.lease;
    node.facts.lease_limit = seen_.leases.configured_limit;
    node.facts.counters = status_.counters;
    node.facts.links = seen_.status.health.links;
    return node;
  }

  void report(const InspectedNode& node, const lockd::StartObstacle& obstacle) {
    const Kind kind = obstacle.kind;
    if (kind == Kind::rejoin && seen_.members.members.size() == 1) return;
    const char* effect = kind == Kind::rejoin ? " could not rejoin the cluster after a restart: "
                         : kind == Kind::vote ? " would lose its vote in a restart: "
                                              : " could not restart: ";
    warn(kind == Kind::disk     ? "disk"
         : kind == Kind::rejoin ? "rejoin"
                                : "restart",
         named(node.id) + effect + without_commands(obstacle.text), remedy_for(node, obstacle),
         node.id);
  }

  static Remedy remedy_for(const InspectedNode& node, const lockd::StartObstacle& obstacle) {
    switch (obstacle.kind) {
      case Kind::disk:
        return "make that disk writable again before lockd stops there";
      case Kind::secret_content:
        return "copy that file from another node";
      case Kind::secret_access:
        if (obstacle.path.empty()) break;
        return {"run ", cure::protect_secret(node.id, node.facts.uid, obstacle.path),
                " there, and replace the secret if others may have read it"};
      case Kind::state_access:
        if (obstacle.path.empty()) break;
        return {"run ", cure::own_state(node.id, node.facts.uid, obstacle.path), " there"};
      case Kind::record:
      case Kind::vote:
        return "undo any change to state_dir, node_id or uuid. If there was none, see \"Give a "
               "node a new record\" in operating.md";
      case Kind::rejoin:
        return "make it the same as on the other nodes before lockd restarts or reloads there";
      case Kind::configuration:
        break;
    }
    return "correct this before lockd stops there; \"lockd --check-config\" on that node shows all "
           "errors";
  }

  void check_notes(const InspectedNode& node) {
    const auto relies_on_notes = [](const protocol::RetentionMark& mark) {
      return mark.lockspace.trust_exits || mark.lockspace.members_only;
    };
    if (std::ranges::none_of(seen_.retention.marks, relies_on_notes)) return;
    const auto& counters = node.facts.counters;
    const std::string effect = ", so its retained locks may need a reboot or a person";
    if (find_counter(counters, "notes_on_disk")) {
      warn("notes", named(node.id) + " does not have its socket in a tmpfs" + effect,
           "put the socket into /run/lockd, and restart lockd there", node.id);
    }
    if (find_counter(counters, "machine_id_missing")) {
      warn("notes", named(node.id) + " has no machine id" + effect,
           "run systemd-machine-id-setup there, and restart lockd", node.id);
    }
    if (find_counter(counters, "notes_ignored").value_or(0) > 0) {
      warn("notes", named(node.id) + " has holders with an outdated library" + effect,
           "restart those programs with liblock 0.11.0 or later", node.id);
    }
  }

  void check_unapplied_files(const InspectedNode& node) {
    if (find_counter(node.facts.counters, "reload_failed")) {
      warn("configuration", "the last reload on " + named(node.id) + " failed",
           {"correct the file that its log names, and run ", cure::reload_daemon({node.id}),
            " there"},
           node.id);
    }
    if (node.facts.pending_keys.empty() || !node.facts.obstacles.empty()) return;
    hint("configuration",
         named(node.id) + " has changed settings that take effect only after a restart: " +
             node.facts.pending_keys,
         {"run ", cure::restart_daemon({node.id}), " there"}, node.id);
  }

  void check_disk(const InspectedNode& node) {
    const Counters& counters = node.facts.counters;
    const bool is_explained = std::ranges::any_of(node.facts.obstacles, [](const auto& one) {
      return one.kind == Kind::disk || one.kind == Kind::state_access;
    });
    if (find_counter(counters, "disk_probe_failing") && !is_explained) {
      warn("disk",
           "the last test write to the disk of " + named(node.id) +
               " failed, so lockd may be unable to restart",
           "free some space or repair that disk; the node's log has the cause", node.id);
    }
    if (find_counter(counters, "disk_holds_failing")) {
      warn("disk",
           named(node.id) +
               " cannot store minimum holds; scheduled jobs start only while a "
               "majority can",
           "repair that disk; the node's log has the cause", node.id);
    }
    const std::chrono::microseconds sync(
        find_counter(counters, "disk_sync_microseconds").value_or(0));
    if (sync > node.facts.lease / 4) {
      warn("disk",
           "a write to the disk of " + named(node.id) + " takes " + format_duration(sync) +
               ", so locks can be lost if another node fails",
           "take other load off that disk, or move state_dir to a faster one", node.id);
    }
  }

  void check_links(const InspectedNode& node) {
    for (const protocol::PeerLink& link : node.facts.links) {
      if (link.loss_in_percent == 100) continue;  // The node is absent.
      const int loss = std::max<int>(link.loss_in_percent, link.loss_out_percent.value_or(0));
      if (loss > kLossPercentMax && lossy_links_.emplace(std::minmax(node.id, link.node)).second) {
        warn("links",
             "the link between " + named(node.id) + " and " + named(link.node) + " loses " +
                 std::to_string(loss) + " % of its heartbeats",
             "check the network between the two nodes, and their load");
      }
      // The settings of inspected nodes are compared directly.
      if (link.other_timeouts && node.id == status_.node &&
          !(is_inspected(node.id) && is_inspected(link.node))) {
        warn("configuration", named(link.node) + " uses different time-outs from this node",
             "give all nodes the same [timing] settings", link.node);
      }
    }
  }

  void check_networks(const InspectedNode& node) {
    const std::string where = "on " + named(node.id) + ", ";
    if (const auto broken = broken_links_of(node.facts.counters); !broken.empty()) {
      warn("links", where + "nothing arrives over " + in_words(broken),
           "repair that network before the other one fails too", node.id);
    }
    const auto narrow =
        node.id == status_.node ? seen_.status.narrow_paths : narrow_paths_of(node.facts.counters);
    if (!narrow.empty())
      warn("packet_size", where + "large datagrams are lost", in_words(narrow), node.id);
  }

  void check_certificates(const InspectedNode& node) {
    const auto expires = find_counter(node.facts.counters, "agent_certificate_expires");
    if (!expires) return;
    const std::int64_t days = (static_cast<std::int64_t>(*expires) - seen_.now) / kSecondsPerDay;
    if (days >= kCertificateDaysMin) return;
    warn("certificates",
         "on " + named(node.id) +
             ", the certificate of an agent, or of the certificate authority, has " +
             std::to_string(std::max<std::int64_t>(days, 0)) + " days left",
         "renew the certificate that the node's log names; see \"Certificates\" in agents.md",
         node.id);
  }

  void check_lease_limit(const InspectedNode& node) {
    const protocol::Leases& leases = seen_.leases;
    if (!leases.per_session || !status_.primary || node.facts.lease_limit == leases.limit) return;
    constexpr std::chrono::milliseconds kUnit{1};
    warn("lease_limit",
         named(node.id) + " has lease_max_ms = " + std::to_string(node.facts.lease_limit / kUnit) +
             ", but the limit in force is " + std::to_string(leases.limit / kUnit) +
             ", which is the largest value in the ring",
         {"give all nodes the same lease_max_ms, and run ", cure::reload_daemon({node.id}),
          " where you have changed it"},
         node.id);
  }

  void check_distance(const std::vector<InspectedNode>& nodes) {
    std::uint64_t needed = 0;
    for (const InspectedNode& node : nodes)
      needed = std::max(needed, find_counter(node.facts.counters, "lease_needed_ms").value_or(0));
    if (needed == 0) return;
    warn("distance",
         "the nodes are too far apart for the lease; if one fails, programs on the others can lose "
         "their locks",
         "set lease_ms = " + std::to_string(needed) +
             " in [timing] on every node, and restart them one at a time");
  }

  // Every grant waits for every member of the ring, so it names one that is far from all others.
  void check_pace(protocol::NodeId member, const std::vector<InspectedNode>& nodes) {
    std::vector<base::Duration> own;
    std::vector<base::Duration> others;
    for (const InspectedNode& node : nodes) {
      for (const protocol::PeerLink& link : node.facts.links) {
        if (!link.round_trip) continue;
        (node.id == member || link.node == member ? own : others).push_back(*link.round_trip);
      }
    }
    if (own.empty() || others.empty()) return;
    const auto nearest = std::chrono::round<std::chrono::milliseconds>(std::ranges::min(own));
    if (nearest < kDistantRoundTrip || nearest < 2 * std::ranges::max(others)) return;
    hint("pace",
         named(member) + " sets the pace: every grant waits for it, and a round trip to it takes " +
             std::to_string(nearest.count()) + " ms or more",
         "if that is too slow, replace it with a node that is closer to the others", member);
  }

  void check_clocks() {
    const char* const remedy = "install chrony or another NTP client";
    Nodes unsynchronised;
    for (const InspectedNode& node : seen_.inspected) {
      if (!node.facts.clock_is_synchronised) unsynchronised.push_back(node.id);
      const auto offset =
          std::chrono::round<std::chrono::seconds>(std::chrono::abs(node.clock_offset));
      if (offset <= kClockOffsetMax) continue;
      warn("clock",
           "the clock of " + named(node.id) + " is " + std::to_string(offset.count()) +
               (node.clock_offset.count() > 0 ? " s ahead of" : " s behind") +
               " this machine's, so fencing tokens may not increase after a recovery",
           "synchronise both machines with the same time servers", node.id);
    }
    if (!unsynchronised.empty())
      warn("clock", "the clock is not synchronised on " + listed(unsynchronised), remedy);
    if (!seen_.clock_is_synchronised && !is_inspected(status_.node))
      warn("clock", "the clock of this machine is not synchronised", remedy);
  }

  void check_web_servers() {
    Nodes idle;
    bool is_served = false;
    for (const InspectedNode& node : seen_.inspected) {
      const std::optional<protocol::WebServer>& server = node.state.web_server;
      const auto member =
          std::ranges::find(seen_.members.members, node.id, &protocol::Member::node);
      is_served = is_served || (server && !server->url.empty());
      if (server && !server->problem.empty()) {
        warn("web", "lockd-web on " + named(node.id) + " has a problem: " + server->problem,
             "correct that; the server notices the change by itself", node.id);
      } else if (!server && find_counter(node.facts.counters, lockd::kWebServiceCounter)) {
        warn("web", "the service lockd-web is enabled on " + named(node.id) + ", but not running",
             "see why it has stopped with \"systemctl status lockd-web\" there. If it does run, "
             "its user is not the daemon's web_user",
             node.id);
      } else if (!server && member != seen_.members.members.end() && !member->witness) {
        idle.push_back(node.id);
      }
    }
    if (!seen_.has_lock_api || idle.empty()) return;
    const std::string text = "the lock API is on, but no lockd-web runs on " + listed(idle);
    const char* const remedy = "install the package ringlock-web there";
    is_served ? hint("web", text, remedy) : warn("web", text, remedy);
  }

  void check_web_secrets() {
    const bool is_agent = find_counter(status_.counters, "asked_through_agent").has_value();
    const Nodes here = is_agent ? Nodes() : Nodes{status_.node};
    for (const std::string& path : seen_.exposed_web_secrets) {
      warn("secrets",
           "on this machine, other users can read " + path +
               ", which is a secret of lockd-web, and can use it to get past the access rules",
           {"run ", cure::protect_web_secret(here, path),
            " here, replace the secret, and restart lockd-web. Only this machine was checked, so "
            "repeat the check wherever lockd-web runs"});
    }
  }

  bool is_inspected(protocol::NodeId node) const {
    return std::ranges::contains(seen_.inspected, node, &InspectedNode::id);
  }

  std::set<std::pair<protocol::NodeId, protocol::NodeId>> lossy_links_;  // Both ends report each.
};

}  // namespace

void check_nodes(const Examination& seen, Diagnosis& diagnosis) {
  NodeChecks(seen, diagnosis).run();
}

}  // namespace tools::lockctl::doctor
