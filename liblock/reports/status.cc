#include "liblock/reports/status.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "liblock/reports/cold_start.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/directory.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/health.h"
#include "liblock/reports/name.h"
#include "liblock/reports/releases.h"
#include "liblock/reports/waiting_features.h"

namespace liblock::reports {
namespace {

std::string n(std::uint64_t value) {
  return std::to_string(value);
}

std::string some(std::uint64_t count, const std::string& noun) {
  return n(count) + " " + noun + (count == 1 ? "" : "s");
}

std::uint64_t counter(const protocol::Status& status, std::string_view name) {
  return find_counter(status.counters, name).value_or(0);
}

std::string seen_by(const protocol::RingStatus& ring) {
  std::string in;
  std::string out;
  for (const protocol::RingPeer& peer : ring.peers) {
    (peer.incarnation != 0 ? in : out) += " " + n(value(peer.node));
  }
  return "nodes" + in + (out.empty() ? "" : ", without" + out);
}

std::string keys(const protocol::RingStatus& ring) {
  std::map<std::uint16_t, std::string> users;
  for (const protocol::RingPeer& peer : ring.peers) users[peer.key] += " " + n(value(peer.node));
  const std::string silent = users.count(0) != 0 ? "; not heard:" + users[0] : "";
  users.erase(0);
  if (users.empty()) return "no node has been heard from";
  if (users.size() == 1) return n(users.begin()->first) + silent;
  std::string out;
  for (const auto& [key, nodes] : users)
    out += (out.empty() ? "" : "; ") + n(key) + ": nodes" + nodes;
  return out + silent;
}

const char* ring_state(const protocol::RingStatus& ring) {
  switch (ring.state) {
    case protocol::RingState::operational:
      return "operational";
    case protocol::RingState::gather:
      return "gather";
    case protocol::RingState::commit:
      return "commit";
    case protocol::RingState::recovery:
      return "recovery";
    case protocol::RingState::left:
      return "left";
  }
  return "?";
}

std::string rotation(const protocol::RingStatus& ring) {
  if (ring.state != protocol::RingState::operational) return "none: a new ring is being formed";
  return format_duration(ring.rotation_average) + " per rotation, longest " +
         format_duration(ring.rotation_longest);
}

std::string links(const protocol::Status& status) {
  const std::string broken = in_words(broken_links_of(status.counters));
  return broken.empty() ? "two, and none is broken"
                        : "broken: " + broken + "; the other link still works";
}

bool is_of_the_ring(std::string_view name) {
  return name.starts_with("ring_") || name.starts_with("datagrams_");
}

struct Peer : protocol::RingPeer {
  std::uint64_t behind = 0;
  bool through_agent = false;
  std::string node_name;

  bool is_member() const { return incarnation != 0; }
};

std::vector<Peer> peers_of(const FullStatus& full) {
  const protocol::RingStatus& ring = full.ring;
  std::vector<Peer> peers;
  peers.reserve(ring.peers.size());
  for (const protocol::RingPeer& peer : ring.peers) {
    peers.push_back({peer, ring.highest - std::min(ring.highest, peer.acknowledged),
                     is_through_agent(full.status), name_in(full.names, peer.node)});
  }
  return peers;
}

Cell last_heard(const Peer& peer) {
  const Json ago = or_null(peer.heard, seconds(peer.heard_ago));
  if (peer.self) return {"-", ago};
  return {peer.heard ? format_duration(peer.heard_ago) + " ago" : "never", ago};
}

const Column<Peer> kPeers[] = {
    {"NODE", "node", [](auto& v) { return cell::member(v.node, v.self, v.through_agent); }},
    {nullptr, "self", [](auto& v) { return cell::flag(v.self); }},
    {nullptr, "member", [](auto& v) { return cell::flag(v.is_member()); }},
    {"STATE", nullptr,
     [](auto& v) {
       return Cell{v.barred ? "barred" : v.is_member() ? "member" : "absent"};
     }},
    {nullptr, "incarnation",
     [](auto& v) { return cell::json(or_null(v.is_member(), hexadecimal(v.incarnation))); }},
    {"ACKNOWLEDGED", "acknowledged",
     [](auto& v) { return cell::known(v.is_member(), v.acknowledged); }},
    {"BEHIND", nullptr, [](auto& v) { return cell::known(v.is_member(), v.behind); }},
    {"HEARD", "heard_seconds_ago", [](auto& v) { return last_heard(v); }},
    {nullptr, "barred", [](auto& v) { return cell::flag(v.barred); }},
    {"KEY", "key", [](auto& v) { return cell::known(v.key != 0, v.key); }},
    {"INCARNATION", nullptr,
     [](auto& v) { return Cell{v.is_member() ? short_hexadecimal(v.incarnation) : "-"}; }},
    {"NAME", "node_name", [](auto& v) { return cell::optional_name(v.node_name); },
     [](auto& v) { return !v.node_name.empty(); }},
};

Json processor_json(const base::Processor& processor) {
  return {{"node", value(processor.node)},
          {"incarnation", hexadecimal(value(processor.incarnation))}};
}

Json change_json(const protocol::Why& why, const protocol::Names& names) {
  Json members = Json::array();
  for (const protocol::WhyMember& change : why.changes) {
    Json one = processor_json(change.processor);
    one["change"] = change.came ? "came" : "left";
    one["why"] = text(change.why);
    Identity{name_in(names, change.processor.node)}.add_to(one);
    members.push_back(one);
  }
  return {{"ring", ring_json(why.ring)},
          {"nodes", nodes_json(why.members)},
          {"seconds_ago", seconds(why.ago)},
          {"took_seconds", or_null(why.took != base::Duration::zero(), seconds(why.took))},
          {"trigger", text(why.trigger)},
          {"members", members}};
}

std::string counters_table(const Counters& counters, bool (*wanted)(std::string_view name)) {
  std::vector<Row> rows = {{"COUNTER", "SINCE THE START"}};
  for (const auto& [name, value] : counters) {
    if (wanted(name)) rows.push_back({printable(name), n(value)});
  }
  return table(rows);
}

std::vector<Row> ring_rows(const protocol::Status& status, const protocol::RingStatus& ring) {
  std::vector<Row> rows = {
      {"ring", ring_text(ring.ring) + ":" + short_hexadecimal(ring.ring.nonce) + ", " +
                   ring_state(ring) + ": " + seen_by(ring)},
      {"token", rotation(ring)},
      {"lost", some(counter(status, "ring_token_losses"), "token") + "; retransmitted " +
                   some(counter(status, "ring_token_retransmissions"), "token") + " and " +
                   some(counter(status, "ring_packets_retransmitted"), "packet") + " of " +
                   n(counter(status, "ring_packets_sent"))},
      {"windows", n(ring.personal_window) + " packets per visit, " + n(ring.accelerated_window) +
                      " of them after the token; " + n(ring.rotation_window) + " per rotation, " +
                      n(ring.outstanding_max) + " not yet received by all"},
      {"queues", some(ring.waiting_messages, "message") + " (" + some(ring.waiting_bytes, "byte") +
                     ") for the token, " + some(ring.waiting_datagrams, "datagram") +
                     " for the socket; " + some(ring.stored, "packet") + " kept"},
      {"keys", keys(ring)},
  };
  if (has_two_links(status.counters)) rows.push_back({"links", links(status)});
  return rows;
}

// It is empty while programs written for corosync have the same quorum as the locks.
std::string corosync_quorum(const FullStatus& full) {
  if (!full.corosync || full.corosync->quorate == full.status.primary) return "";
  const protocol::VoteState& votes = *full.corosync;
  const std::string expected = "the expected votes were set to " + n(votes.expected);
  if (!votes.quorate) {
    if (votes.ring != full.status.ring) return "";
    return "the lock service has a majority, but programs written for corosync have no quorum, "
           "because " +
           (votes.wait_for_all ? "wait_for_all is waiting for the other nodes" : expected) + "\n";
  }
  // With a majority present, the two differ only while a ring forms.
  if (2 * votes.present > full.status.votes_configured) return "";
  return "no locks are granted, but programs written for corosync have quorum, because " +
         (votes.two_node ? "two_node is set" : expected) + "\n";
}

Json corosync_json(const std::optional<protocol::VoteState>& votes) {
  if (!votes) return nullptr;
  return {{"quorate", votes->quorate},
          {"expected_votes", votes->expected},
          {"two_node", votes->two_node},
          {"wait_for_all", votes->wait_for_all}};
}

std::string lease_limit(const protocol::Leases& leases) {
  const std::string configured =
      "; this node's lease_max_ms is " + format_duration(leases.configured_limit);
  // A node that has not had a quorum since its start has no table, which holds the limit.
  if (!leases.per_session) return "unknown without a quorum" + configured;
  return format_duration(leases.limit) + ", the longest lease that a program can choose" +
         (leases.configured_limit == leases.limit ? "" : configured);
}

std::vector<Row> lease_rows(const FullStatus& full) {
  std::vector<Row> rows = {{"lease", format_duration(full.status.lease)}};
  if (!full.leases || !unsupported_format(full.status).empty()) return rows;
  const protocol::Leases& leases = *full.leases;
  rows.push_back({"limit", lease_limit(leases)});
  rows.push_back({"waits", format_duration(leases.failover_wait) +
                               " for a failover with the node's lease, " +
                               format_duration(leases.cold_start_wait) + " for a cold start"});
  return rows;
}

Json leases_json(const std::optional<protocol::Leases>& leases) {
  if (!leases) return nullptr;
  return {{"per_session", leases->per_session},
          {"node_lease_seconds", seconds(leases->node_lease)},
          {"limit_seconds", seconds(leases->limit)},
          {"configured_limit_seconds", seconds(leases->configured_limit)},
          {"failover_wait_seconds", seconds(leases->failover_wait)},
          {"cold_start_wait_seconds", seconds(leases->cold_start_wait)}};
}

std::string ring_details(const FullStatus& full) {
  const protocol::Status& status = full.status;
  const protocol::RingStatus& ring = full.ring;
  std::vector<Row> rows = ring_rows(status, ring);
  rows.push_back({"last", format_duration(ring.rotation) + " for the last rotation"});
  rows.push_back({"order", "packets to " + n(ring.highest) + " known, " + n(ring.received) +
                               " received, " + n(ring.delivered) + " delivered, " + n(ring.stable) +
                               " stable"});
  return table(rows) + "\n" + table(kPeers, peers_of(full)) +
         health_section(full.health, full.names) + "\n" +
         counters_table(status.counters, &is_of_the_ring);
}

}  // namespace

std::optional<std::uint64_t> find_counter(const Counters& counters, std::string_view name) {
  const auto found = std::ranges::find(counters, name, &protocol::Counter::name);
  return found == counters.end() ? std::nullopt : std::optional(found->value);
}

std::string why_not_granting(const FullStatus& full) {
  const protocol::Status& status = full.status;
  if (full.cold_start) return in_words(*full.cold_start);
  if (status.state == "cold") {
    return "all nodes were down, so the cluster is waiting for the leases of earlier holders to "
           "expire; " +
           (full.leases
                ? "this takes about " + format_duration(full.leases->cold_start_wait) + " in total"
                : "this ends by itself");
  }
  if (!full.advice.empty()) return full.advice;
  if (status.state == "exchanging") return "the ring has changed, and its votes are being counted";
  if (status.votes < status.quorum) {
    return "no quorum: " + n(status.votes) + " of " + n(status.votes_configured) +
           " votes are present, and " + n(status.quorum) + " are needed";
  }
  if (status.state == "activating")
    return "the ring has changed, and the nodes are writing their voting records";
  if (status.state == "loading") {
    const std::uint64_t bytes = find_counter(status.counters, "snapshot_bytes_loaded").value_or(0);
    return "this node is loading the lock table from another one" +
           (bytes == 0 ? "" : ", and has received " + n(bytes / 1024) + " KiB");
  }
  return "this node is " + status.state + "; see \"lockctl status\"";
}

std::string text_of(const FullStatus& full) {
  const protocol::Status& status = full.status;
  if (full.only_ring) return ring_details(full);
  std::string out = "node " + n(value(status.node)) + " of cluster " + printable(status.cluster) +
                    ": " + printable(status.state) +
                    (status.primary ? ", in the primary component" : ", no quorum") +
                    (status.voter ? "" : ", without a vote") + "\n";
  if (is_through_agent(status))
    out += "this machine is an agent, currently connected to that node\n";
  out += corosync_quorum(full);
  out += cold_start_notice(full.cold_start);
  if (!full.advice.empty()) out += printable(full.advice) + "\n";
  if (const std::string format = unsupported_format(status); !format.empty())
    out += format + "; " + kLeaveUnsupportedFormat + "\n";
  if (!full.narrow_paths.empty()) out += in_words(full.narrow_paths) + "\n";
  std::vector<Row> rows = {
      {"votes",
       n(status.votes) + " of " + n(status.votes_configured) + ", quorum " + n(status.quorum)},
      {"epoch", n(status.epoch) + ", the table is held by " + n(status.holders)},
      {"locks", n(status.locks) + ", of them " + n(status.waiting) + " waiting, on " +
                    n(status.resources) + " names"},
      {"sessions", n(status.sessions) + ", of them " + n(status.orphaned) + " orphaned"},
      {"lockd", printable(status.daemon)},
  };
  const std::vector<Row> of_leases = lease_rows(full);
  rows.insert(rows.begin() + 2, of_leases.begin(), of_leases.end());
  const std::vector<Row> of_ring = ring_rows(status, full.ring);
  rows.insert(rows.begin() + 2, of_ring.begin(), of_ring.end());
  if (find_counter(status.counters, "saved_table_off"))
    rows.push_back(
        {"restart", "this node does not save the lock table; see saved_table in lockd.toml"});
  if (!full.name.empty()) rows.insert(rows.begin(), {"name", printable(full.name)});
  out += table(rows) + health_section(full.health, full.names);
  out += waiting_features_text(status);
  if (!full.counters) return out;
  return out + "\n" + counters_table(status.counters, [](std::string_view) { return true; });
}

std::string text_of(const Reasons& reasons) {
  std::string out;
  if (reasons.changes.empty()) {
    out = "The ring has not changed since this daemon started; it is the only node in it.\n";
  }
  for (const protocol::Why& why : reasons.changes) {
    if (!out.empty()) out += "\n";
    out += "ring " + ring_text(why.ring) + ", formed " + format_duration(why.ago) + " ago";
    if (why.took != base::Duration::zero()) out += " in " + format_duration(why.took);
    out += ": nodes";
    for (const base::NodeId node : why.members) out += " " + n(value(node));
    out += "\nthe previous ring ended: " + printable(why.trigger) + "\n";
    for (const protocol::WhyMember& change : why.changes) {
      out += "node " + id_and_name(change.processor.node, reasons.names) +
             (change.came ? " came: " : " left: ") + printable(change.why) + "\n";
    }
    if (why.changes.empty()) out += "no node left or joined\n";
  }
  const std::string broken = in_words(reasons.broken_links);
  if (!broken.empty()) out += "\nbroken: " + broken + "\n";
  if (!reasons.narrow_paths.empty()) out += "\n" + in_words(reasons.narrow_paths) + "\n";
  return out + health_section(reasons.health, reasons.names);
}

std::string json_of(const FullStatus& full) {
  const protocol::Status& status = full.status;
  const protocol::RingStatus& ring = full.ring;
  Json counters = Json::object();
  for (const auto& [name, value] : status.counters) counters[text(name)] = value;
  const Json all = {{"cluster", text(status.cluster)},
                    {"node", value(status.node)},
                    {"name", or_null(!full.name.empty(), text(full.name))},
                    {"agent", is_through_agent(status)},
                    {"state", text(status.state)},
                    {"primary", status.primary},
                    {"voter", status.voter},
                    {"epoch", status.epoch},
                    {"ring", ring_json(status.ring)},
                    {"votes", status.votes},
                    {"quorum", status.quorum},
                    {"votes_configured", status.votes_configured},
                    {"corosync", corosync_json(full.corosync)},
                    {"holders", status.holders},
                    {"lease_seconds", seconds(status.lease)},
                    {"leases", leases_json(full.leases)},
                    {"cold_start", cold_start_json(full.cold_start)},
                    {"sessions", status.sessions},
                    {"orphaned", status.orphaned},
                    {"resources", status.resources},
                    {"locks", status.locks},
                    {"waiting", status.waiting},
                    {"daemon", text(status.daemon)},
                    {"advice", text(full.advice)},
                    {"ring_state", ring_state(ring)},
                    {"token",
                     {{"rotation_seconds", seconds(ring.rotation)},
                      {"rotation_average_seconds", seconds(ring.rotation_average)},
                      {"rotation_longest_seconds", seconds(ring.rotation_longest)}}},
                    {"order",
                     {{"highest", ring.highest},
                      {"received", ring.received},
                      {"stable", ring.stable},
                      {"delivered", ring.delivered}}},
                    {"windows",
                     {{"personal", ring.personal_window},
                      {"rotation", ring.rotation_window},
                      {"accelerated", ring.accelerated_window},
                      {"outstanding_max", ring.outstanding_max}}},
                    {"queues",
                     {{"messages", ring.waiting_messages},
                      {"bytes", ring.waiting_bytes},
                      {"bytes_max", ring.waiting_bytes_max},
                      {"datagrams", ring.waiting_datagrams},
                      {"packets_stored", ring.stored}}},
                    {"peers", json_of(kPeers, peers_of(full))},
                    {"broken_links", links_json(broken_links_of(status.counters))},
                    {"narrow_paths", paths_json(full.narrow_paths)},
                    {"counters", counters},
                    {"update", waiting_features_json(status)}};
  return line(with_health(all, full.health));
}

std::string json_of(const Reasons& reasons) {
  Json list = Json::array();
  for (const protocol::Why& why : reasons.changes) list.push_back(change_json(why, reasons.names));
  const Json all = {{"changes", list},
                    {"broken_links", links_json(reasons.broken_links)},
                    {"narrow_paths", paths_json(reasons.narrow_paths)}};
  return line(with_health(all, reasons.health));
}

}  // namespace liblock::reports
