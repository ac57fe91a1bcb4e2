// The query for the quality of a node's links and for the nodes that it keeps on probation, and its
// answer (liblock/protocol/messages.h). evs/node_status.h defines the values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "liblock/protocol/query_messages.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

constexpr std::size_t kHealthCountersMax = 16;

// This counter of Health counts the ring changes that a fault has caused.
constexpr const char* kUnplannedChangesCounter = "ring_changes_unplanned";

// The daemon answers with Health.
struct HealthQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const HealthQuery&, const HealthQuery&) = default;
};

enum class LinkGrade : std::uint8_t { down = 0, poor = 1, usable = 2, steady = 3 };

// The link to another node, as heartbeats measure it.
struct PeerLink {
  NodeId node{};
  LinkGrade grade = LinkGrade::down;
  std::uint8_t loss_in_percent = 0;
  std::optional<std::uint8_t> loss_out_percent;  // Absent unless the other node has reported it.
  std::optional<Duration> round_trip;
  bool other_timeouts = false;  // The other node has a different token time-out.

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io.word("grade", v.grade, LinkGrade::down, LinkGrade::steady);
    io("loss_in_percent", v.loss_in_percent);
    io("loss_out_percent", v.loss_out_percent);
    io("round_trip", v.round_trip);
    io("other_timeouts", v.other_timeouts);
  }

  friend bool operator==(const PeerLink&, const PeerLink&) = default;
};

// A node that dropped out of the ring and may not rejoin it yet.
struct PeerProbation {
  NodeId node{};
  std::string reason;  // A keyword, such as "bad_links".
  std::string why;     // The same as a clause for people.
  std::uint32_t relapses = 0;
  Duration elapsed{0};
  Duration remaining{0};  // The node must wait at least this long.
  NodeId blocked_by{};    // A member to which its link is not good enough, or 0.

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io.name("reason", v.reason, kTextBytesMax);
    io.text("why", v.why, kTextBytesMax);
    io("relapses", v.relapses);
    io("elapsed", v.elapsed);
    io("remaining", v.remaining);
    io("blocked_by", v.blocked_by);
  }

  friend bool operator==(const PeerProbation&, const PeerProbation&) = default;
};

// Both lists are sorted by node. They are empty if the daemon sends no heartbeats.
struct Health {
  std::uint32_t query = 0;
  std::vector<PeerLink> links;
  std::vector<PeerProbation> probation;
  std::vector<Counter> counters;  // The Status of a large cluster has no room for these.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("links", v.links, kMembersMax);
    io.list("probation", v.probation, kMembersMax);
    io.list("counters", v.counters, kHealthCountersMax);
  }

  friend bool operator==(const Health&, const Health&) = default;
};

// Only `lockctl doctor` of version 0.11.0 asks this. The daemon answers with an empty OldClients.
struct OldClientsQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const OldClientsQuery&, const OldClientsQuery&) = default;
};

// A program at this daemon whose library is older than version 0.10.0.
struct OldClient {
  std::uint32_t pid = 0;
  std::string agent;  // It is empty if the program runs on the node.

  static void fields(auto& io, auto& v) {
    io("pid", v.pid);
    io.text("agent", v.agent, kTextBytesMax);
  }

  friend auto operator<=>(const OldClient&, const OldClient&) = default;
};

constexpr std::size_t kOldClientsNamedMax = 16;

struct OldClients {
  std::uint32_t query = 0;
  std::uint32_t count = 0;
  std::vector<OldClient> named;  // Only root and the daemon's user get these.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("count", v.count);
    io.list("named", v.named, kOldClientsNamedMax);
  }

  friend bool operator==(const OldClients&, const OldClients&) = default;
};

}  // namespace liblock::protocol
