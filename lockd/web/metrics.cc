#include "lockd/web/metrics.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <string_view>

namespace lockd::web {
namespace {

namespace protocol = liblock::protocol;

double seconds(base::Duration duration) {
  return std::chrono::duration<double>(duration).count();
}

// A counter of the daemon that is a metric by itself.
struct Row {
  const char* counter;
  const char* metric;
  const char* help;
};

constexpr Row kCounters[] = {
    {"grants_told", "grants_total", "Locks granted to clients of this node."},
    {"sessions_opened", "sessions_opened_total", "Sessions that clients of this node have opened."},
    {"sessions_resumed", "sessions_resumed_total", "Sessions resumed on a new connection."},
    {"sessions_lost", "sessions_lost_total",
     "Sessions on this node that lost locks, or were lost before the client closed them."},
    {"sessions_refused", "sessions_refused_total", "Sessions refused because a limit was reached."},
    {"http_renewals", "http_renewals_total", "Renewals of HTTP sessions through this node."},
    {"requests_denied", "requests_denied_total", "Requests that the access rules have denied."},
    {"connections_refused", "connections_refused_total",
     "Connections refused because a limit was reached."},
    {"ring_installs", "ring_changes_total", "Rings that this node has formed with others."},
    {"ring_token_losses", "ring_token_losses_total",
     "Token losses that caused a new ring to form."},
    {"ring_token_retransmissions", "ring_token_retransmissions_total", "Token retransmissions."},
    {"ring_packets_sent", "ring_packets_sent_total", "Ring packets sent by this node."},
    {"ring_packets_retransmitted", "ring_packets_retransmitted_total",
     "Ring packets retransmitted by this node."},
    {"ring_heartbeats_sent", "heartbeats_sent_total", "Heartbeats that this node has sent."},
    {"ring_heartbeats_received", "heartbeats_received_total",
     "Heartbeats that this node has received."},
    {"ring_heartbeats_late", "heartbeats_late_total",
     "Heartbeats that arrived late or more than once."},
    {"ring_heartbeats_other_interval", "heartbeats_other_interval_total",
     "Heartbeats from nodes with different time-outs."},
    {"ring_sick_nodes_removed", "sick_nodes_removed_total",
     "Times that this node removed another from the ring because of its bad links."},
    {"datagrams_received", "datagrams_received_total", "Datagrams received."},
    {"datagrams_dropped", "datagrams_dropped_total", "Datagrams dropped for lack of buffer space."},
    {"datagrams_not_sent", "datagrams_not_sent_total", "Datagrams that could not be sent."},
    {"record_writes_failed", "record_write_failures_total",
     "Failed writes of the voting record. The node cannot vote until a write succeeds."},
    {"hold_writes_failed", "hold_write_failures_total",
     "Failed writes of minimum holds. A scheduled job starts only if a majority stores its hold."},
    {"cold_starts", "cold_starts_total",
     "Cold starts since this daemon started, including the founding of the cluster."},
    {"watch_events_lost", "watch_events_lost_total",
     "Events dropped because a watcher read too slowly."},
};

// These are missing after a failed query, or if the status has no room for them. They are then left
// out, because 0 would claim that all is well.
constexpr Row kOptionalCounters[] = {
    {protocol::kUnplannedChangesCounter, "ring_unplanned_changes_total",
     "Ring changes that a failure or the return of a failed node has caused."},
    {"disk_probes_failed", "disk_probe_failures_total",
     "Failed test writes to the state directory."},
};

constexpr std::string_view kRefused = "datagrams_refused_";

std::uint64_t counter(const protocol::Status& status, std::string_view name) {
  return liblock::reports::find_counter(status.counters, name).value_or(0);
}

void add_cluster(Exposition& out, const protocol::Status& status) {
  out.gauge("ready", "Whether this node is granting locks.",
            status.primary && status.state == "active" ? 1 : 0);
  out.gauge("quorum", "Whether this node has a quorum.", status.primary ? 1 : 0);
  out.gauge("voter", "Whether this node has a vote and can persist its voting record.",
            status.voter ? 1 : 0);
  out.gauge("votes", "Votes present in this node's partition.", status.votes);
  out.gauge("votes_needed", "Votes needed to grant locks.", status.quorum);
  out.gauge("votes_configured", "Total votes of all members.", status.votes_configured);
  out.gauge("table_holders", "Nodes that hold a copy of the lock table.", status.holders);
}

void add_second_links(Exposition& out, const protocol::ClusterView& cluster) {
  out.metric("network_link_broken", MetricType::gauge,
             "Whether this network to the member is down while the other network works.");
  for (const protocol::ClusterNode& node : cluster.nodes) {
    if (!node.member || node.second_address.empty()) continue;
    for (const int link : {1, 2}) {
      out.sample(node.broken_link == link ? 1.0 : 0.0,
                 {{"member", base::to_string(node.node)}, {"link", std::to_string(link)}});
    }
  }
}

void add_agents(Exposition& out, const protocol::Status& status) {
  if (std::ranges::count(status.counters, "agents", &protocol::Counter::name) == 0) return;
  out.gauge("agents", "Agents connected to this node.",
            static_cast<double>(counter(status, "agents")));
  out.gauge("agent_clients", "Programs connected to this node through agents.",
            static_cast<double>(counter(status, "agent_clients")));
  out.counter("agents_refused_total", "Connections refused on the agent port.",
              counter(status, "agents_refused"));
  out.counter("agents_refused_banned_total",
              "The refused connections that came from banned agents.",
              counter(status, "agents_refused_banned"));
  out.gauge("agent_certificate_expiry_timestamp_seconds",
            "Earliest expiry time among the certificates of connected agents and their CA.",
            static_cast<double>(counter(status, "agent_certificate_expires")));
}

void add_members(Exposition& out, const liblock::reports::MemberList& list) {
  if (list.members.empty()) return;
  out.metric("member_up", MetricType::gauge, "Whether the member is reachable from this node.");
  for (const protocol::Member& member : list.members) {
    const bool up = member.state != protocol::MemberState::absent;
    out.sample(up ? 1.0 : 0.0, {{"member", std::to_string(value(member.node))}});
  }
  if (list.names && !list.names->names.empty()) {
    out.metric("member_name_info", MetricType::gauge, "The name of each member that has one.");
    for (const auto& [node, name] : list.names->names)
      out.sample(1.0, {{"member", base::to_string(node)}, {"name", name}});
  }
  if (!list.cluster) return;
  out.metric("member_info", MetricType::gauge, "The version of lockd on each member.");
  for (const protocol::ClusterNode& node : list.cluster->nodes) {
    if (!node.member) continue;
    out.sample(1.0, {{"member", std::to_string(value(node.node))}, {"version", node.program}});
  }
  add_second_links(out, *list.cluster);
  out.gauge("cluster_format", "The cluster format: the feature level that all members support.",
            list.cluster->format);
}

void add_locks(Exposition& out, const protocol::Status& status) {
  out.gauge("locks", "Locks held or requested in the cluster.", static_cast<double>(status.locks));
  out.gauge("locks_waiting", "Lock requests waiting in the cluster.",
            static_cast<double>(status.waiting));
  out.gauge("lock_names", "Lock names with a holder or waiter in the cluster.",
            static_cast<double>(status.resources));
  out.gauge("sessions", "Programs that use locks in the cluster.",
            static_cast<double>(status.sessions));
  out.gauge("sessions_orphaned",
            "Sessions whose program or daemon is gone. They expire automatically.",
            static_cast<double>(status.orphaned));
  out.gauge("http_sessions", "HTTP sessions in the cluster.",
            static_cast<double>(counter(status, "http_sessions")));
  out.gauge("connections", "Programs that are connected to this node.",
            static_cast<double>(counter(status, "connections_open")));
}

void add_leases(Exposition& out, const liblock::reports::FullStatus& full) {
  out.gauge("lease_seconds", "How long a lock remains valid after the last contact with its node.",
            seconds(full.status.lease));
  if (!full.leases) return;  // The query has failed.
  out.gauge("lease_limit_seconds", "The longest lease that a program can choose.",
            seconds(full.leases->limit));
  out.gauge("failover_wait_seconds",
            "How long the others wait to free this node's locks if it fails, unless their programs "
            "have chosen longer leases.",
            seconds(full.leases->failover_wait));
  out.gauge("cold_start_wait_seconds",
            "How long no locks would be granted if the lock table were lost.",
            seconds(full.leases->cold_start_wait));
  out.counter(
      "locks_lost_total",
      "Locks that programs lost. One of the remaining nodes counts the locks of a node that "
      "has failed or is cut off.",
      counter(full.status, "locks_lost"));
  out.counter("revocations_total",
              "Grants that an administrator revoked. Only one node counts each revocation.",
              counter(full.status, "revocations"));
}

void add_ages(Exposition& out, const OldestLocks& oldest, std::uint32_t now) {
  // The time of a grant can lie in the future, because it comes from another node's clock.
  const auto age = [now](std::uint32_t since) {
    return since == 0 ? 0 : now - std::min(since, now);
  };
  out.gauge("oldest_holder_seconds",
            "The age of the oldest grant in the cluster, or 0. Ignored names do not count.",
            age(oldest.held_since));
  out.gauge(
      "oldest_waiter_seconds",
      "The age of the oldest waiting request in the cluster, or 0. Ignored names do not count.",
      age(oldest.waiting_since));
}

constexpr std::array kFailureStages = {base::FailureStage::lease, base::FailureStage::fencing,
                                       base::FailureStage::repair};

// The metrics are open to all local users, so they name no agent or caller.
std::string machine_label(const liblock::reports::ShownFailure& failure) {
  if (failure.is_cold_start()) return "all machines";
  if (failure.is_http()) return "an HTTP caller";
  return failure.agent.empty() ? "node " + base::to_string(failure.node) : "an agent";
}

void add_oldest_failures(Exposition& out, const liblock::reports::FailureList& list) {
  constexpr std::size_t kPerStageMax = 10;
  out.metric("failure_info", MetricType::gauge, "The ten oldest failures in each stage.");
  std::array<std::size_t, kFailureStages.size()> counts{};
  for (const liblock::reports::ShownFailure& one : list.failures) {
    if (++counts.at(static_cast<std::size_t>(one.stage)) > kPerStageMax) continue;
    out.sample(1.0, {{"failure", std::to_string(value(one.id))},
                     {"cause", std::string(to_string(one.cause))},
                     {"stage", std::string(to_string(one.stage))},
                     {"machine", machine_label(one)}});
  }
}

void add_fencers(Exposition& out, const liblock::reports::Fencers& fencers) {
  out.gauge("fencers", "Nodes on which a fencing service is running.",
            static_cast<double>(fencers.running.size()));
  out.metric("fencer_problem", MetricType::gauge, "Nodes that a fencing service cannot fence.");
  for (const liblock::reports::FencerProblem& one : fencers.problems) {
    out.sample(1.0, {{"service", base::to_string(one.service)},
                     {"target", base::to_string(one.target)},
                     {"problem", std::string(to_string(one.kind))}});
  }
}

void add_retention(Exposition& out, const liblock::reports::FailureList& list) {
  if (!list.quorate) return;
  out.gauge("retaining_lockspaces", "Lockspaces that retain the locks of failed holders.",
            static_cast<double>(list.marks.size()));
  double locks = 0;
  for (const protocol::FailureInfo& one : list.failures) locks += one.locks;
  out.gauge("locks_retained", "Locks that failed holders have left behind in the cluster.", locks);
  out.metric("failures", MetricType::gauge,
             "Failures in the cluster, by what they are waiting for.");
  for (const base::FailureStage stage : kFailureStages) {
    const auto count = std::ranges::count(list.failures, stage, &protocol::FailureInfo::stage);
    out.sample(static_cast<double>(count), {{"stage", std::string(to_string(stage))}});
  }
  add_oldest_failures(out, list);
  if (list.fencers) add_fencers(out, *list.fencers);
}

void add_ring(Exposition& out, const liblock::reports::FullStatus& full) {
  const protocol::RingStatus& ring = full.ring;
  const auto members = std::ranges::count_if(
      ring.peers, [](const protocol::RingPeer& peer) { return peer.incarnation != 0; });
  out.gauge("ring_members", "Nodes in this node's ring.", static_cast<double>(members));
  out.gauge("ring_rotation_seconds", "Average token rotation time.",
            seconds(ring.rotation_average));
  out.gauge("ring_queue_messages", "Messages queued on this node, waiting for the token.",
            static_cast<double>(ring.waiting_messages));
  out.gauge("ring_queue_bytes", "Total size of the messages waiting for the token.",
            static_cast<double>(ring.waiting_bytes));
  out.gauge("ring_queue_bytes_max",
            "Limit on the total size of the messages waiting for the token.",
            static_cast<double>(ring.waiting_bytes_max));
}

void add_longest_turn(Exposition& out, const protocol::Status& status) {
  out.gauge("longest_turn_seconds",
            "Processor time of the longest turn of the daemon's event loop.",
            seconds(std::chrono::microseconds(counter(status, "longest_turn_microseconds"))));
}

void add_disk(Exposition& out, const protocol::Status& status) {
  const auto found =
      std::ranges::find(status.counters, "disk_sync_microseconds", &protocol::Counter::name);
  if (found == status.counters.end()) return;  // The status had no room for it.
  out.gauge("disk_sync_seconds", "Duration of the latest synced write to the state directory.",
            seconds(std::chrono::microseconds(found->value)));
  if (!liblock::reports::find_counter(status.counters, "disk_probes_failed")) return;
  out.gauge("disk_writable", "Whether the latest test write to the state directory has succeeded.",
            counter(status, "disk_probe_failing") == 0 ? 1 : 0);
}

void add_links(Exposition& out, const std::vector<protocol::PeerLink>& links) {
  if (links.empty()) return;
  constexpr double kPercent = 100;
  out.metric("link_grade", MetricType::gauge,
             "The quality of the link to the member: 0 down, 1 poor, 2 usable, 3 steady.");
  for (const protocol::PeerLink& link : links) {
    out.sample(static_cast<std::uint64_t>(link.grade), {{"member", base::to_string(link.node)}});
  }
  out.metric("link_loss_ratio", MetricType::gauge,
             "The fraction of recent heartbeats that were lost from (in) or to (out) the member.");
  for (const protocol::PeerLink& link : links) {
    const std::string member = base::to_string(link.node);
    out.sample(link.loss_in_percent / kPercent, {{"member", member}, {"direction", "in"}});
    if (!link.loss_out_percent) continue;
    out.sample(*link.loss_out_percent / kPercent, {{"member", member}, {"direction", "out"}});
  }
  out.metric("link_round_trip_seconds", MetricType::gauge, "The round-trip time to the member.");
  for (const protocol::PeerLink& link : links) {
    if (!link.round_trip) continue;
    out.sample(seconds(*link.round_trip), {{"member", base::to_string(link.node)}});
  }
}

void add_probation(Exposition& out, const protocol::Health& health) {
  if (health.links.empty()) return;
  out.metric(
      "member_on_probation", MetricType::gauge,
      "Whether this node keeps the member out of its ring until the member is healthy again.");
  for (const protocol::PeerLink& link : health.links) {
    const bool waits =
        std::ranges::count(health.probation, link.node, &protocol::PeerProbation::node) != 0;
    out.sample(waits ? 1.0 : 0.0, {{"member", base::to_string(link.node)}});
  }
  out.metric("probation_elapsed_seconds", MetricType::gauge,
             "How long the member has been on probation, and why it dropped out.");
  for (const protocol::PeerProbation& one : health.probation) {
    out.sample(seconds(one.elapsed),
               {{"member", base::to_string(one.node)}, {"reason", one.reason}});
  }
  out.metric("probation_remaining_seconds", MetricType::gauge,
             "Minimum time remaining before the member can rejoin.");
  for (const protocol::PeerProbation& one : health.probation) {
    out.sample(seconds(one.remaining), {{"member", base::to_string(one.node)}});
  }
  out.metric("probation_relapses", MetricType::gauge,
             "How often the member on probation has dropped out again soon after it rejoined.");
  for (const protocol::PeerProbation& one : health.probation) {
    out.sample(std::uint64_t{one.relapses}, {{"member", base::to_string(one.node)}});
  }
}

void add_refusals(Exposition& out, const protocol::Status& status) {
  out.metric("datagrams_refused_total", MetricType::counter,
             "Datagrams that this node did not accept, by reason.");
  for (const auto& [name, value] : status.counters) {
    if (!std::string_view(name).starts_with(kRefused)) continue;
    out.sample(value, {{"reason", name.substr(kRefused.size())}});
  }
  out.metric("clients_dropped_total", MetricType::counter,
             "Clients disconnected by the daemon, by reason.");
  out.sample(counter(status, "clients_malformed"), {{"reason", "malformed"}});
  out.sample(counter(status, "clients_slow"), {{"reason", "slow"}});
  out.sample(counter(status, "clients_outdated"), {{"reason", "outdated"}});
}

void add_meters(Exposition& out, const protocol::Meters& meters) {
  out.gauge(
      "lease_left_seconds",
      "How long this node's locks would remain valid if it lost contact with the cluster now.",
      seconds(meters.lease_left));
  constexpr Row kTimes[] = {
      {"lock_wait", "lock_wait_seconds", "How long clients of this node waited for locks."},
      {"lock_hold", "lock_hold_seconds", "How long clients of this node held locks."},
      {"record_write", "record_write_seconds", "Time taken to write the voting record to disk."},
  };
  for (const Row& row : kTimes) {
    const auto times = std::ranges::find(meters.meters, row.counter, &protocol::Meter::name);
    if (times != meters.meters.end()) out.histogram(row.metric, row.help, *times);
  }
}

}  // namespace

std::string metrics_of(const Reading& reading) {
  Exposition out;
  out.gauge("up", "Whether the daemon is responding.", reading.status ? 1 : 0);
  if (!reading.status) return out.text();
  const protocol::Status& status = reading.status->status;
  out.metric("info", MetricType::gauge, "This node, its cluster and its version.");
  out.sample(1.0, {{"node", std::to_string(value(status.node))},
                   {"cluster", status.cluster},
                   {"version", status.daemon}});
  add_cluster(out, status);
  add_members(out, reading.members);
  add_locks(out, status);
  if (reading.oldest) add_ages(out, *reading.oldest, reading.now);
  add_leases(out, *reading.status);
  add_retention(out, reading.retention);
  add_ring(out, *reading.status);
  add_links(out, reading.status->health.links);
  add_probation(out, reading.status->health);
  for (const Row& row : kCounters) out.counter(row.metric, row.help, counter(status, row.counter));
  for (const Row& row : kOptionalCounters) {
    if (const auto found = liblock::reports::find_counter(status.counters, row.counter))
      out.counter(row.metric, row.help, *found);
  }
  out.gauge("reload_failed", "Whether the last reload of the configuration or the keys has failed.",
            static_cast<double>(counter(status, "reload_failed")));
  out.gauge("table_lost_timestamp_seconds",
            "When this daemon last took part in a cold start that lost the lock table, or 0.",
            static_cast<double>(counter(status, "table_lost_at")));
  out.gauge("format_held", "Whether this node holds the cluster at its current format.",
            static_cast<double>(counter(status, "format_held")));
  out.gauge("format_outdated", "Whether this node supports a newer format than the cluster uses.",
            counter(status, "outdated_format") != 0 ? 1 : 0);
  out.gauge("other_cluster_heard", "Whether this node hears a second cluster with the same origin.",
            static_cast<double>(counter(status, "other_cluster_heard")));
  out.gauge("tokens_ahead_seconds", "How far the fencing tokens are ahead of this node's clock.",
            static_cast<double>(counter(status, "tokens_ahead_seconds")));
  add_agents(out, status);
  add_disk(out, status);
  add_longest_turn(out, status);
  add_refusals(out, status);
  if (reading.meters) add_meters(out, *reading.meters);
  return out.text();
}

namespace {

constexpr double kMicrosPerSecond = 1e6;

std::string number(double value) {
  std::array<char, 400> text{};  // The largest has 309 digits.
  const auto end =
      std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed).ptr;
  return {text.data(), end};
}

// The value of a label, whatever somebody has typed.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\n') {
      out += "\\n";
      continue;
    }
    if (c == '\\' || c == '"') out += '\\';
    out += c;
  }
  return out;
}

}  // namespace

void Exposition::metric(std::string_view name, MetricType type, std::string_view help) {
  name_ = "ringlock_" + std::string(name);
  text_ += "# HELP " + name_ + " " + std::string(help) + "\n# TYPE " + name_ +
           (type == MetricType::gauge ? " gauge\n" : " counter\n");
}

void Exposition::line(std::string_view suffix, Labels labels, const std::string& value) {
  text_ += name_;
  text_ += suffix;
  bool first = true;
  for (const auto& [label, said] : labels) {
    text_ += std::exchange(first, false) ? '{' : ',';
    text_ += std::string(label) + "=\"" + escaped(said) + "\"";
  }
  text_ += (first ? " " : "} ") + value + "\n";
}

void Exposition::sample(double value, Labels labels) {
  line("", labels, number(value));
}

void Exposition::sample(std::uint64_t value, Labels labels) {
  line("", labels, std::to_string(value));
}

void Exposition::gauge(std::string_view name, std::string_view help, double value) {
  metric(name, MetricType::gauge, help);
  sample(value);
}

void Exposition::counter(std::string_view name, std::string_view help, std::uint64_t value) {
  metric(name, MetricType::counter, help);
  sample(value);
}

void Exposition::histogram(std::string_view name, std::string_view help,
                           const liblock::protocol::Meter& times) {
  name_ = "ringlock_" + std::string(name);
  text_ += "# HELP " + name_ + " " + std::string(help) + "\n# TYPE " + name_ + " histogram\n";
  std::uint64_t so_far = 0;
  for (std::size_t i = 0; i < times.counts.size(); ++i) {
    so_far += times.counts[i];
    const bool last = i >= times.ends.size();
    const std::string end =
        last ? "+Inf" : number(static_cast<double>(times.ends[i]) / kMicrosPerSecond);
    line("_bucket", {{"le", end}}, std::to_string(so_far));
  }
  line("_sum", {}, number(static_cast<double>(times.sum_us) / kMicrosPerSecond));
  line("_count", {}, std::to_string(so_far));
}

}  // namespace lockd::web
