// The queries about the ring, and their replies (liblock/protocol/messages.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "liblock/protocol/terms.h"

namespace liblock::protocol {

// Answered with RingStatus.
struct RingStatusQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const RingStatusQuery&, const RingStatusQuery&) = default;
};

// Requests recent ring events with numbers above `since`. Answered with one RingLogPage.
struct RingLogQuery {
  std::uint32_t query = 0;
  std::uint64_t since = 0;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("since", v.since);
  }

  friend bool operator==(const RingLogQuery&, const RingLogQuery&) = default;
};

// Answered with Why.
struct WhyQuery {
  std::uint32_t query = 0;
  std::uint32_t back = 0;  // 0: the last change, 1: the one before, and so on.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("back", v.back);
  }

  friend bool operator==(const WhyQuery&, const WhyQuery&) = default;
};

enum class RingState : std::uint8_t {
  operational = 0,
  gather = 1,
  commit = 2,
  recovery = 3,
  left = 4
};

// One configured node, as the ring member of the daemon sees it.
struct RingPeer {
  NodeId node{};
  std::uint64_t incarnation = 0;  // 0: not a member.
  bool self = false;
  bool barred = false;             // Temporarily ignored, because it kept breaking up rings.
  std::uint64_t acknowledged = 0;  // A member is known to have all packets up to here.
  bool heard = false;              // Whether the following time is valid.
  Duration heard_ago{0};
  std::uint16_t key = 0;  // The key that it last encrypted with, or 0 if unknown.

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("incarnation", v.incarnation);
    io("self", v.self);
    io("barred", v.barred);
    io("acknowledged", v.acknowledged);
    io("heard", v.heard);
    io("heard_ago", v.heard_ago);
    io("key", v.key);
  }

  friend bool operator==(const RingPeer&, const RingPeer&) = default;
};

// evs/node_status.h defines the fields. Packets are identified by sequence number.
struct RingStatus {
  std::uint32_t query = 0;
  RingState state = RingState::operational;
  RingId ring;  // The regular configuration last installed.
  Duration rotation{0};
  Duration rotation_average{0};
  Duration rotation_longest{0};
  std::uint64_t highest = 0;
  std::uint64_t received = 0;
  std::uint64_t stable = 0;
  std::uint64_t delivered = 0;
  std::uint64_t stored = 0;
  std::uint64_t waiting_messages = 0;  // Waiting for a sequence number.
  std::uint64_t waiting_bytes = 0;
  std::uint64_t waiting_bytes_max = 0;
  std::uint64_t waiting_datagrams = 0;  // For the socket.
  std::uint32_t personal_window = 0;    // Packets, as evs/windows.h has them now.
  std::uint32_t rotation_window = 0;
  std::uint32_t accelerated_window = 0;
  std::uint32_t outstanding_max = 0;
  std::vector<RingPeer> peers;  // Every configured node, in the order of their ids.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("state", v.state, RingState::operational, RingState::left);
    io("ring", v.ring);
    io("rotation", v.rotation);
    io("rotation_average", v.rotation_average);
    io("rotation_longest", v.rotation_longest);
    io("highest", v.highest);
    io("received", v.received);
    io("stable", v.stable);
    io("delivered", v.delivered);
    io("stored", v.stored);
    io("waiting_messages", v.waiting_messages);
    io("waiting_bytes", v.waiting_bytes);
    io("waiting_bytes_max", v.waiting_bytes_max);
    io("waiting_datagrams", v.waiting_datagrams);
    io("personal_window", v.personal_window);
    io("rotation_window", v.rotation_window);
    io("accelerated_window", v.accelerated_window);
    io("outstanding_max", v.outstanding_max);
    io.list("peers", v.peers, kMembersMax);
  }

  friend bool operator==(const RingStatus&, const RingStatus&) = default;
};

// A record of the ring member's flight recorder (evs/flight_recorder.h).
struct RingEvent {
  std::uint64_t number = 0;  // 1, 2, 3, ... since the daemon started.
  Duration ago{0};           // The time from the first occurrence to the reply.
  Duration lasted{0};        // How long the event kept recurring.
  std::uint32_t times = 1;   // The number of occurrences.
  std::string event;         // The kind of event, as one word.
  RingId ring;
  NodeId node{};  // The node that it concerns, or 0.
  std::string text;

  static void fields(auto& io, auto& v) {
    io("number", v.number);
    io("ago", v.ago);
    io("lasted", v.lasted);
    io("times", v.times);
    io.name("event", v.event, kTextBytesMax);
    io("ring", v.ring);
    io("node", v.node);
    io.text("text", v.text, kTextBytesMax);
  }

  friend bool operator==(const RingEvent&, const RingEvent&) = default;
};

// Oldest first.
struct RingLogPage {
  std::uint32_t query = 0;
  bool more = false;  // Ask again with the last number.
  std::vector<RingEvent> events;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("more", v.more);
    io.list("events", v.events, kRingEventsMax);
  }

  friend bool operator==(const RingLogPage&, const RingLogPage&) = default;
};

// A member that left or joined. One that did both is listed twice.
struct WhyMember {
  Processor processor;
  bool came = false;
  std::string why;

  static void fields(auto& io, auto& v) {
    io("processor", v.processor);
    io("came", v.came);
    io.text("why", v.why, kTextBytesMax);
  }

  friend bool operator==(const WhyMember&, const WhyMember&) = default;
};

// Why the configuration changed, as far as the daemon knows (evs/explanation.h).
struct Why {
  std::uint32_t query = 0;
  bool changed = false;  // If false, the change is unknown and the rest is meaningless.
  RingId ring;
  Duration ago{0};      // When it was installed.
  Duration took{0};     // The time since the previous ring ended, or 0 if unknown.
  std::string trigger;  // What ended the previous ring.
  std::vector<NodeId> members;
  std::vector<WhyMember> changes;  // Members that left are listed first.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("changed", v.changed);
    io("ring", v.ring);
    io("ago", v.ago);
    io("took", v.took);
    io.text("trigger", v.trigger, kTextBytesMax);
    io.list("members", v.members, kMembersMax);
    io.list("changes", v.changes, kMembersMax);
  }

  friend bool operator==(const Why&, const Why&) = default;
};

}  // namespace liblock::protocol
