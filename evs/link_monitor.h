// The grade of each link in the cluster. This node measures how it hears the others, and their
// heartbeats report how they hear each other.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "evs/config.h"
#include "evs/message.h"
#include "evs/node_status.h"

namespace evs {

class LinkMonitor {
 public:
  explicit LinkMonitor(const Config& config) : config_(config) {}

  enum class Arrival : std::uint8_t { normal, late, other_timeouts };

  // The sender is a configured node. A late heartbeat changes nothing.
  Arrival take(Duration now, const HeartbeatMessage& heartbeat);

  HeartbeatMessage next_heartbeat(Duration now, const Processor& self);

  // Call this at each heartbeat, with the packets that the ring has delivered since the last.
  void note_traffic(std::uint64_t packets);

  // Forgets the nodes that are no longer configured.
  void prune();

  LinkGrade one_way_grade(Duration now, base::NodeId from, base::NodeId to) const;

  // The worse of both directions.
  LinkGrade grade(Duration now, base::NodeId one, base::NodeId other) const;

  // Whether the node has steady links with a majority, by its own last report.
  bool is_steady(Duration now, base::NodeId node) const;

  // The share of heartbeats that the link with this node loses, in the worse direction.
  int loss_percent(Duration now, base::NodeId node) const;

  // Whether this node is steady, while its link with the other one loses a tenth of the heartbeats
  // or more.
  bool is_lossy(Duration now, base::NodeId node) const;

  // Whether a single outage, which has ended, explains the losses in both directions.
  bool has_recovered(Duration now, base::NodeId node) const;

  // Whether the node's last heartbeat came from this incarnation.
  bool is_current(const Processor& processor) const;

  // Whether `peer` has removed `node` from its configured nodes. A heartbeat reports on every
  // configured node that its sender has ever heard, so only a removal ends the reports.
  bool has_removed(base::NodeId peer, base::NodeId node) const;

  // Whether the node's next heartbeat should have arrived by now.
  bool is_overdue(Duration now, base::NodeId node) const;

  // Whether no heartbeat of the node has arrived for `time`, and none of the `observers` hears it.
  bool is_silent(Duration now, base::NodeId node, Duration time, NodeMask observers) const;

  // The other nodes whose link towards this one is not down.
  NodeMask heard(Duration now) const;

  // The nodes that asked for heartbeats within the last 64 of their intervals.
  NodeMask asking(Duration now) const;

  // The longest round trip to any of these nodes.
  Duration longest_round_trip(NodeMask nodes) const;

  // The estimated rotation time of a ring of these members.
  Duration rotation(const std::vector<Processor>& members) const;

  LinkStatus status(Duration now, base::NodeId node) const;

 private:
  struct Peer {
    HeartbeatMessage last;
    Duration received_at{};

    // Time is divided into slots of the peer's interval. Bit i is set if a heartbeat arrived i
    // slots before `slot_at`. Only the lowest `slots` bits are observations.
    std::uint64_t arrivals = 0;
    std::uint64_t delays = 0;  // These slots stayed empty because a heartbeat was slightly late.
    bool is_under_load = false;
    Duration slot_at{};
    std::int64_t slots = 0;

    std::array<std::optional<Duration>, 8> round_trips;

    // The nodes that are configured here, and on which the peer has stopped reporting.
    std::vector<base::NodeId> removed;

    std::int64_t slots_since(Duration now) const;
    std::int64_t overdue_slots(Duration now) const;
    std::uint64_t history(Duration now) const;
    std::uint8_t loss_percent(Duration now) const;
    std::optional<Duration> round_trip() const;
    const LinkReport* report_on(base::NodeId node) const;
  };

  const Peer* find(base::NodeId node) const;
  bool has_other_timeouts(const Peer& peer) const;
  LinkGrade inbound_grade(Duration now, const Peer& peer) const;

  const Config& config_;
  std::map<base::NodeId, Peer> peers_;  // Configured nodes only.
  std::uint64_t sent_ = 0;
  std::uint64_t recent_packets_ = 0;
  std::int64_t loaded_slots_ = 0;  // The ring counts as loaded for this many more heartbeats.
};

}  // namespace evs
