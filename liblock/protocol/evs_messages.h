// What an EVS instance and its daemon say to each other (liblock/protocol/messages.h).
#pragma once

#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

// The same, both ways, for messages to groups alone.
constexpr std::size_t kEvsFrameBytesMax = 1024 * 1024 + 16 * 1024;

constexpr std::size_t kEvsPayloadBytesMax = 1024 * 1024;
constexpr std::size_t kEvsGroupsMax = 256;  // Of one message, and joined by one instance.

// What an instance may have sent to its daemon that the daemon has not handed to the ring yet, as
// evs_cost() counts it. Room for two of the longest messages, so that one is under way while the
// next comes.
constexpr std::uint64_t kEvsWindow = 2 * kEvsFrameBytesMax;

// ---- Of an instance to its daemon ----

// Numbers of EVS_TYPE_* of the historical API, and of evs::Service.
enum class Guarantee : std::uint8_t { unordered = 0, fifo = 1, agreed = 2, safe = 3 };

// What is delivered after the answer passes the new filter. Both are answered with EvsDone.
struct EvsJoin {
  std::uint32_t query = 0;
  std::vector<GroupKey> groups;  // kEvsGroupsMax in all, or the connection is closed.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("groups", v.groups, kEvsGroupsMax);
  }

  friend bool operator==(const EvsJoin&, const EvsJoin&) = default;
};
struct EvsLeave {
  std::uint32_t query = 0;
  std::vector<GroupKey> groups;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("groups", v.groups, kEvsGroupsMax);
  }

  friend bool operator==(const EvsLeave&, const EvsLeave&) = default;
};

// Which groups the instances of this daemon are in, behind this one in their order. On any
// connection. Answered with EvsGroups.
struct EvsGroupsQuery {
  std::uint32_t query = 0;
  GroupKey after;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("after", v.after);
  }

  friend bool operator==(const EvsGroupsQuery&, const EvsGroupsQuery&) = default;
};
struct EvsGroups {
  std::uint32_t query = 0;
  std::vector<GroupKey> groups;  // None: there are no more.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("groups", v.groups, kEvsGroupsMax);
  }

  friend bool operator==(const EvsGroups&, const EvsGroups&) = default;
};

// ---- Process groups ----

constexpr std::size_t kProcessNameBytesMax = 64;
constexpr std::size_t kGroupTitleBytesMax = 128;
constexpr std::size_t kViewProcessesMax = 4096;
constexpr std::size_t kProcessesMax = 128;  // In one page.

// Puts a process into a group: all who are in it are told, and it is told who is. Answered with
// EvsDone or EvsDenied at once; an EvsView follows when it is in the order. From that one on the
// instance receives what is sent to the group.
struct EvsEnter {
  std::uint32_t query = 0;
  GroupKey group;
  std::uint32_t pid = 0;
  std::string name;   // Of the process, for people.
  std::string title;  // Of the group, where its key does not say it.

  // The instance may share its process id with others, and wants detailed views.
  bool detailed = false;

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("group", v.group);
    io("pid", v.pid);
    io.text("name", v.name, kProcessNameBytesMax);
    io.text("title", v.title, kGroupTitleBytesMax);
  }

  friend bool operator==(const EvsEnter&, const EvsEnter&) = default;
};

// The reverse, behind what the instance has sent before. Answered likewise; the last EvsView has
// this process in `left`.
struct EvsExit {
  std::uint32_t query = 0;
  GroupKey group;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("group", v.group);
  }

  friend bool operator==(const EvsExit&, const EvsExit&) = default;
};

// Wants EvsSettled and EvsQuorum from now on. Answered with EvsDone; what stands follows at once.
struct EvsFollow {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const EvsFollow&, const EvsFollow&) = default;
};

// Which process of which node, in which group.
struct ProcessPlace {
  GroupKey group;
  Processor node;
  std::uint32_t pid = 0;
  std::uint64_t number = 0;  // See base::MemberId. Only detailed messages have it.

  static void fields(auto& io, auto& v) {
    io("group", v.group);
    io("node", v.node);
    io("pid", v.pid);
    if (io.grown()) io("number", v.number);
  }

  friend auto operator<=>(const ProcessPlace&, const ProcessPlace&) = default;
};

// Who is in groups, on all nodes of the ring, behind this place in their order. On any connection.
// Answered with EvsProcesses.
struct EvsProcessesQuery {
  std::uint32_t query = 0;
  ProcessPlace after;
  bool detailed = false;

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("after", v.after);
  }

  friend bool operator==(const EvsProcessesQuery&, const EvsProcessesQuery&) = default;
};
struct EvsProcesses {
  struct Process {
    ProcessPlace place;
    std::string name;
    std::string title;

    static void fields(auto& io, auto& v) {
      io("place", v.place);
      io.text("name", v.name, kProcessNameBytesMax);
      io.text("title", v.title, kGroupTitleBytesMax);
    }

    friend bool operator==(const Process&, const Process&) = default;
  };
  std::uint32_t query = 0;
  std::vector<Process> processes;  // None: there are no more.
  bool detailed = false;

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("processes", v.processes, kProcessesMax);
  }

  friend bool operator==(const EvsProcesses&, const EvsProcesses&) = default;
};

// To whoever joined at least one of these groups, of which there is at least one. Not answered, but
// by an EvsCredit for many. Sent by an instance that has used up its window it ends the connection.
template <typename Groups, typename Payload>
struct BasicEvsMulticast {
  Guarantee guarantee = Guarantee::agreed;
  Groups groups;
  Payload payload;

  static void fields(auto& io, auto& v) {
    io.word("guarantee", v.guarantee, Guarantee::unordered, Guarantee::safe);
    io.groups("groups", v.groups, kEvsGroupsMax);
    io.rest("payload", v.payload, kEvsPayloadBytesMax);
  }

  friend bool operator==(const BasicEvsMulticast&, const BasicEvsMulticast&) = default;
};

using EvsMulticast = BasicEvsMulticast<std::vector<GroupKey>, base::Buffer>;

// The same, with groups and payload borrowed.
using EvsMulticastView = BasicEvsMulticast<std::span<const GroupKey>, base::Bytes>;

// Stands for the EvsMulticast frames on this tray (liblock/protocol/trays.h). Only for an instance
// that got trays with its EvsWelcome.
struct EvsPosted {
  std::uint8_t tray = 0;

  static void fields(auto& io, auto& v) { io("tray", v.tray); }

  friend bool operator==(const EvsPosted&, const EvsPosted&) = default;
};

// What a message uses of the window: its bytes, and what it costs to keep it.
constexpr std::uint64_t evs_cost(std::size_t groups, std::size_t payload) {
  return 128 + groups * sizeof(GroupKey) + payload;
}
static_assert(evs_cost(kEvsGroupsMax, kEvsPayloadBytesMax) <= kEvsWindow / 2);

// ---- To an instance ----

// Answer to its Hello. The configuration that stands follows at once.
struct EvsWelcome {
  std::uint16_t version = base::kNewestProtocolVersion;
  Processor self;
  std::uint64_t window = kEvsWindow;

  static void fields(auto& io, auto& v) {
    io("version", v.version);
    io("self", v.self);
    io("window", v.window);
  }

  friend bool operator==(const EvsWelcome&, const EvsWelcome&) = default;
};

// What was delivered before it passed the filter of before.
struct EvsDone {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const EvsDone&, const EvsDone&) = default;
};

// So much, as evs_cost() counts it, was handed to the ring since the instance began.
struct EvsCredit {
  std::uint64_t taken = 0;

  static void fields(auto& io, auto& v) { io("taken", v.taken); }

  friend bool operator==(const EvsCredit&, const EvsCredit&) = default;
};

// A message that passed the filter, in the configuration of the last EvsConfiguration.
template <typename Groups, typename Payload>
struct BasicEvsDelivery {
  Processor sender;
  RingId ring;  // In which it was sent.
  std::uint64_t sequence = 0;
  std::uint32_t index = 0;
  Guarantee guarantee = Guarantee::agreed;
  Groups groups;
  Payload payload;

  static void fields(auto& io, auto& v) {
    io("sender", v.sender);
    io("ring", v.ring);
    io("sequence", v.sequence);
    io("index", v.index);
    io.word("guarantee", v.guarantee, Guarantee::unordered, Guarantee::safe);
    io.groups("groups", v.groups, kEvsGroupsMax);
    io.rest("payload", v.payload, kEvsPayloadBytesMax);
  }

  friend bool operator==(const BasicEvsDelivery&, const BasicEvsDelivery&) = default;
};

using EvsDelivery = BasicEvsDelivery<std::vector<GroupKey>, base::Buffer>;

// The same, with groups and payload borrowed.
using EvsDeliveryView = BasicEvsDelivery<std::span<const GroupKey>, base::Bytes>;

enum class EvsKind : std::uint8_t { regular = 0, transitional = 1 };

struct EvsConfiguration {
  EvsKind kind = EvsKind::regular;
  RingId ring;
  std::vector<Processor> members;
  std::vector<Processor> left;    // By a transitional one only.
  std::vector<Processor> joined;  // By a regular one only.

  static void fields(auto& io, auto& v) {
    io.word("kind", v.kind, EvsKind::regular, EvsKind::transitional);
    io("ring", v.ring);
    io.list("members", v.members, kMembersMax);
    io.list("left", v.left, kMembersMax);
    io.list("joined", v.joined, kMembersMax);
  }

  friend bool operator==(const EvsConfiguration&, const EvsConfiguration&) = default;
};

// Instead of an EvsDone.
enum class EvsDenial : std::uint8_t {
  there_already = 1,  // A process with this id, in this group.
  leaving = 2,        // It leaves, and that is not in the order yet.
  not_there = 3,
  too_many = 4,  // Processes of this node, or groups of this instance.
  too_old = 5,   // The node has no member set yet.

  // Another instance has entered with this process id, and uses libcpg. The daemon never
  // sends this value; EvsMachine derives it.
  pid_in_use = 6,
};
struct EvsDenied {
  std::uint32_t query = 0;
  EvsDenial why = EvsDenial::there_already;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("why", v.why, EvsDenial::there_already, EvsDenial::too_old);
  }

  friend bool operator==(const EvsDenied&, const EvsDenied&) = default;
};

struct EvsProcess {
  Processor node;
  std::uint32_t pid = 0;
  std::string name;
  std::uint64_t number = 0;  // See base::MemberId. Only detailed views have it.
  bool is_self = false;      // This is not sent; see EvsMachine::enter_as_instance().

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("pid", v.pid);
    if (io.grown()) io("number", v.number);
    io.text("name", v.name, kProcessNameBytesMax);
  }

  friend bool operator==(const EvsProcess&, const EvsProcess&) = default;
};

enum class EvsCause : std::uint8_t {
  entered = 1,
  left = 2,
  node_lost = 3,
  node_came = 4,
  ended = 5
};

// Who is in a group from here on, in the order of the messages. Lists are sorted by node and pid.
struct EvsView {
  GroupKey group;
  RingId ring;
  EvsCause cause = EvsCause::entered;
  std::vector<EvsProcess> members;
  std::vector<EvsProcess> left;
  std::vector<EvsProcess> joined;  // In `members` too.
  bool detailed = false;

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("group", v.group);
    io("ring", v.ring);
    io.word("cause", v.cause, EvsCause::entered, EvsCause::ended);
    io.list("members", v.members, kViewProcessesMax);
    io.list("left", v.left, kViewProcessesMax);
    io.list("joined", v.joined, kViewProcessesMax);
  }

  friend bool operator==(const EvsView&, const EvsView&) = default;
};

// All views that this ring brought have been told.
struct EvsSettled {
  RingId ring;

  static void fields(auto& io, auto& v) { io("ring", v.ring); }

  friend bool operator==(const EvsSettled&, const EvsSettled&) = default;
};

// Whether this ring has a majority of the cluster, and so locks. Said when it is known, and when it
// changes.
struct EvsQuorum {
  RingId ring;
  bool quorate = false;

  static void fields(auto& io, auto& v) {
    io("ring", v.ring);
    io("quorate", v.quorate);
  }

  friend bool operator==(const EvsQuorum&, const EvsQuorum&) = default;
};

}  // namespace liblock::protocol
