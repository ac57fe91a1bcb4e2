// Questions about locks, lockspaces and members, and their answers (liblock/protocol/messages.h).
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "base/range.h"
#include "liblock/protocol/lock_messages.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

// Queries are answered from the daemon's own table, quorum or not, without a place in the order.
// `query` is chosen by the client and echoed.

// Resources whose name begins with `prefix`; an empty lockspace means all of them. `cursor` is 0 at
// first, then what the last page said. The order of resources is the daemon's own: the library does
// not sort. Answered with one ListPage.
struct List {
  std::uint32_t query = 0;
  std::string lockspace;
  std::string prefix;
  std::uint64_t cursor = 0;
  bool detailed = false;  // It asks for ranges and retention.

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.text("lockspace", v.lockspace, kLockspaceBytesMax);
    io.text("prefix", v.prefix, kResourceBytesMax);
    io("cursor", v.cursor);
  }

  friend bool operator==(const List&, const List&) = default;
};

// Locks of one resource, leaving out the first `skip`: granted ones first, then waiting ones in
// queue order. Answered with one ShowPage.
struct Show {
  std::uint32_t query = 0;
  std::string lockspace;
  std::string resource;
  std::uint32_t skip = 0;
  bool detailed = false;  // Whoever may not read them is told why.

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
    io("skip", v.skip);
  }

  friend bool operator==(const Show&, const Show&) = default;
};

// Answered with Status.
struct StatusQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const StatusQuery&, const StatusQuery&) = default;
};

// Answered with Members.
struct MembersQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const MembersQuery&, const MembersQuery&) = default;
};

// When the program of a session last called its client. Answered with LastCall.
struct LastCallQuery {
  std::uint32_t query = 0;
  SessionId session{};

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("session", v.session);
  }

  friend bool operator==(const LastCallQuery&, const LastCallQuery&) = default;
};

// How long things take at this daemon. Answered with Meters.
struct MetersQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const MetersQuery&, const MetersQuery&) = default;
};

// Which deadlocks this daemon has seen ended. Answered with DeadlockAnswer.
struct DeadlockQuery {
  std::uint32_t query = 0;
  std::uint32_t back = 0;  // 0: the last one, 1: the one before, and so on.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("back", v.back);
  }

  friend bool operator==(const DeadlockQuery&, const DeadlockQuery&) = default;
};

// The lockspaces that nodes have joined, in the order of their names, after `after`. Answered with
// LockspacesPage.
struct LockspacesQuery {
  std::uint32_t query = 0;
  std::string after;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.text("after", v.after, kLockspaceBytesMax);
  }

  friend bool operator==(const LockspacesQuery&, const LockspacesQuery&) = default;
};

// ---- Answers ----

struct ListItem {
  std::string lockspace;
  std::string resource;
  std::uint32_t granted = 0;
  std::uint32_t waiting = 0;
  Mode mode = Mode::nl;  // The strongest granted one.
  Token token{};         // Of the first granted lock, as are node and command.
  NodeId node{};
  bool orphaned = false;
  std::string command;

  // Only a detailed List gets these, which describe the first granted lock.
  base::Range range{};
  bool retained = false;

  bool grown() const { return retained || !range.whole(); }

  static void fields(auto& io, auto& v) {
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
    io("granted", v.granted);
    io("waiting", v.waiting);
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io("token", v.token);
    io("node", v.node);
    io("orphaned", v.orphaned);
    io.text("command", v.command, kCommandBytesMax);
    if (!io.grown()) return;
    io("range", v.range);
    io("retained", v.retained);
  }

  friend bool operator==(const ListItem&, const ListItem&) = default;
};

// May be empty although there is more.
struct ListPage {
  std::uint32_t query = 0;
  bool stale = false;  // The daemon is not in an active primary component: what it knew last.
  bool more = false;   // Ask again with `cursor`.
  std::uint64_t cursor = 0;
  std::vector<ListItem> items;

  bool grown() const { return std::ranges::any_of(items, &ListItem::grown); }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("stale", v.stale);
    io("more", v.more);
    io("cursor", v.cursor);
    io.list("items", v.items, kListItemsMax);
  }

  friend bool operator==(const ListPage&, const ListPage&) = default;
};

struct ShowLock {
  bool granted = false;
  bool waiting = false;   // Both: it converts.
  Mode mode = Mode::nl;   // Held, or waited for by one that holds nothing.
  Mode wants = Mode::nl;  // Waited for.
  Token token{};
  LockFlags flags = 0;
  std::uint32_t position =
      0;  // Of a waiting one in its queue, from 1: of conversions, or of requests.
  std::uint32_t since = 0;  // In seconds of 1970, by the clock of the node that ordered it.
  std::uint64_t owner = 0;
  bool orphan = false;  // Its process has ended; it was persistent, and waits to be adopted.
  SessionId session{};
  RequestId request{};
  NodeId node{};          // Where the session is, or was, attached.
  bool orphaned = false;  // That node is gone or the client is, and the wait has not ended.
  std::uint32_t pid = 0;  // 0: unknown.
  std::uint32_t uid = 0;
  std::string command;

  static void fields(auto& io, auto& v) {
    io("granted", v.granted);
    io("waiting", v.waiting);
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io.word("wants", v.wants, Mode::nl, Mode::ex);
    io("token", v.token);
    io("flags", v.flags);
    io("position", v.position);
    io("since", v.since);
    io("owner", v.owner);
    io("orphan", v.orphan);
    io("session", v.session);
    io("request", v.request);
    io("node", v.node);
    io("orphaned", v.orphaned);
    io("pid", v.pid);
    io("uid", v.uid);
    io.text("command", v.command, kCommandBytesMax);
  }

  friend bool operator==(const ShowLock&, const ShowLock&) = default;
};

// No locks at all: the resource is free, or a rule keeps them from who asks.
struct ShowPage {
  std::uint32_t query = 0;
  bool stale = false;
  bool more = false;
  bool has_value = false;      // The value block was written, or marked.
  bool value_invalid = false;  // The last writer did not finish.
  ValueBlock value{};
  std::vector<ShowLock> locks;
  std::string refusal{};  // Which rule it is, and that alone; for people.

  bool grown() const { return !refusal.empty(); }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("stale", v.stale);
    io("more", v.more);
    io("has_value", v.has_value);
    io("value_invalid", v.value_invalid);
    io("value", v.value);
    io.list("locks", v.locks, kShowLocksMax);
    if (io.grown()) io.name("refusal", v.refusal, kAdviceBytesMax);
  }

  friend bool operator==(const ShowPage&, const ShowPage&) = default;
};

struct Counter {
  std::string name;  // lower_case words, e.g. "digests_compared".
  std::uint64_t value = 0;

  static void fields(auto& io, auto& v) {
    io.name("name", v.name, kTextBytesMax);
    io("value", v.value);
  }

  friend bool operator==(const Counter&, const Counter&) = default;
};

struct Status {
  std::uint32_t query = 0;
  NodeId node{};
  std::string cluster;   // The cluster's id, as text.
  std::string daemon;    // Version of the daemon, as text.
  std::string state;     // One word: "active", "inactive", "loading", "cold", "gathering", ...
  bool primary = false;  // In an active primary component, with a table.
  bool voter = false;    // False: an amnesiac, or cannot write its record.
  std::uint64_t epoch = 0;
  RingId ring;
  std::uint32_t votes = 0;  // Present, needed for a quorum, configured.
  std::uint32_t quorum = 0;
  std::uint32_t votes_configured = 0;
  std::uint32_t holders = 0;  // Members that hold the whole table.
  Duration lease{0};
  std::uint64_t sessions = 0;
  std::uint64_t resources = 0;
  std::uint64_t locks = 0;
  std::uint64_t waiting = 0;
  std::uint64_t orphaned = 0;  // Sessions.
  std::vector<Counter> counters;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("node", v.node);
    io.text("cluster", v.cluster, kTextBytesMax);
    io.text("daemon", v.daemon, kTextBytesMax);
    io.text("state", v.state, kTextBytesMax);
    io("primary", v.primary);
    io("voter", v.voter);
    io("epoch", v.epoch);
    io("ring", v.ring);
    io("votes", v.votes);
    io("quorum", v.quorum);
    io("votes_configured", v.votes_configured);
    io("holders", v.holders);
    io("lease", v.lease);
    io("sessions", v.sessions);
    io("resources", v.resources);
    io("locks", v.locks);
    io("waiting", v.waiting);
    io("orphaned", v.orphaned);
    io.list("counters", v.counters, kCountersMax);
  }

  friend bool operator==(const Status&, const Status&) = default;
};

enum class MemberState : std::uint8_t { absent = 0, member = 1, loading = 2, active = 3 };

struct Member {
  NodeId node{};
  std::uint64_t incarnation = 0;  // 0: not known.
  std::uint32_t votes = 0;
  bool witness = false;
  bool self = false;
  MemberState state = MemberState::absent;
  std::string address;

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("incarnation", v.incarnation);
    io("votes", v.votes);
    io("witness", v.witness);
    io("self", v.self);
    io.word("state", v.state, MemberState::absent, MemberState::active);
    io.text("address", v.address, kTextBytesMax);
  }

  friend bool operator==(const Member&, const Member&) = default;
};

// Every configured node, in the order of their ids.
struct Members {
  std::uint32_t query = 0;
  RingId ring;
  std::vector<Member> members;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("ring", v.ring);
    io.list("members", v.members, kMembersMax);
  }

  friend bool operator==(const Members&, const Members&) = default;
};

struct LastCall {
  std::uint32_t query = 0;
  bool known = false;  // Only the daemon that serves a session knows.
  Duration ago{0};

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("known", v.known);
    io("ago", v.ago);
  }

  friend bool operator==(const LastCall&, const LastCall&) = default;
};

// Durations since the daemon's start, counted by their lengths.
struct Meter {
  std::string name;                   // lower_case words, e.g. "lock_wait".
  std::uint64_t sum_us = 0;           // Of all together.
  std::vector<std::uint64_t> ends;    // Of each step but the last, in microseconds, ascending.
  std::vector<std::uint64_t> counts;  // Of each step; the last has those beyond all ends.

  static void fields(auto& io, auto& v) {
    io.name("name", v.name, kTextBytesMax);
    io("sum_us", v.sum_us);
    io.list("ends", v.ends, kMeterStepsMax);
    io.list("counts", v.counts, kMeterStepsMax + 1);
  }

  friend bool operator==(const Meter&, const Meter&) = default;
};

struct Meters {
  std::uint32_t query = 0;
  Duration lease_left{0};  // How long clients may rely on their locks if the ring falls silent now.
  std::vector<Meter> meters;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("lease_left", v.lease_left);
    io.list("meters", v.meters, kMetersMax);
  }

  friend bool operator==(const Meters&, const Meters&) = default;
};

struct DeadlockAnswer {
  std::uint32_t query = 0;
  bool found = false;  // Else there is no such, and the rest says nothing.
  SessionId victim{};
  RequestId request{};  // The acquire or conversion that came to nothing.
  std::vector<DeadlockStep> steps;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("found", v.found);
    io("victim", v.victim);
    io("request", v.request);
    io.list("steps", v.steps, kDeadlockStepsMax);
  }

  friend bool operator==(const DeadlockAnswer&, const DeadlockAnswer&) = default;
};

struct LockspaceItem {
  LockspaceState state;
  std::uint32_t uid = 0;
  std::uint32_t gid = 0;
  std::uint16_t permissions = 0;

  static void fields(auto& io, auto& v) {
    io("state", v.state);
    io("uid", v.uid);
    io("gid", v.gid);
    io("permissions", v.permissions);
  }

  friend bool operator==(const LockspaceItem&, const LockspaceItem&) = default;
};

struct LockspacesPage {
  std::uint32_t query = 0;
  bool stale = false;
  bool more = false;  // Ask again with the last name.
  std::vector<LockspaceItem> items;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("stale", v.stale);
    io("more", v.more);
    io.list("items", v.items, kLockspacesMax);
  }

  friend bool operator==(const LockspacesPage&, const LockspacesPage&) = default;
};

}  // namespace liblock::protocol
