// The messages that mark lockspaces as retaining and list failures (retained-locks.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/agents.h"
#include "base/range.h"
#include "base/retention.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

constexpr std::size_t kFailuresPerPage = 64;
constexpr std::size_t kRetainedLocksPerPage = 128;
constexpr std::size_t kMachinesMax = 32;  // A cluster has no more members.

// ---- Client to daemon ----

// It is answered and repeated like ChangeMember. The answer is `done` once the mark is in effect.
struct SetRetention {
  std::uint32_t query = 0;
  base::RetainingLockspace lockspace;
  bool retains = true;  // False removes the mark.
  std::uint32_t from = 0;
  bool only_try = false;

  bool grown() const { return lockspace.grown(); }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("lockspace", v.lockspace);
    io("retains", v.retains);
    io("from", v.from);
    io("only_try", v.only_try);
  }

  friend bool operator==(const SetRetention&, const SetRetention&) = default;
};

// The daemon answers with Retention.
struct RetentionQuery {
  std::uint32_t query = 0;
  std::string lockspace{};  // An empty name selects all.
  SessionId after{};        // Only failures with higher ids are listed.
  bool detailed = false;    // The library sets this.

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.text("lockspace", v.lockspace, kLockspaceBytesMax);
    io("after", v.after);
  }

  friend bool operator==(const RetentionQuery&, const RetentionQuery&) = default;
};

// The daemon answers with RetainedLocks.
struct RetainedLocksQuery {
  std::uint32_t query = 0;
  SessionId failure{};
  RequestId after{};  // Only locks with higher ids are listed.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("failure", v.failure);
    io("after", v.after);
  }

  friend bool operator==(const RetainedLocksQuery&, const RetainedLocksQuery&) = default;
};

// ---- Daemon to client ----

struct RetentionMark {
  base::RetainingLockspace lockspace;
  bool in_effect = false;  // No cached lock is left [safety rule 100].

  static void fields(auto& io, auto& v) {
    io("lockspace", v.lockspace);
    io("in_effect", v.in_effect);
  }

  friend bool operator==(const RetentionMark&, const RetentionMark&) = default;
};

// Where the machine of a failed holder is now.
enum class Presence : std::uint8_t {
  unknown = 0,  // It is not the machine of a member.
  present = 1,
  absent = 2,
  stopped = 3,  // Its daemon has left the ring in an orderly way.
};

// A member that the fencing service has to deal with [safety rule 136].
struct FencingTarget {
  NodeId node{};
  bool is_present = false;  // It needs a reboot, and the quorum can spare it.

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("is_present", v.is_present);
  }

  friend bool operator==(const FencingTarget&, const FencingTarget&) = default;
};

// What the member set records about a member's machine [safety rule 129].
struct MemberMachine {
  NodeId node{};
  std::uint64_t machine = 0;  // It is 0 if none is recorded.
  bool replaced = false;      // The id has belonged to another machine before.

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("machine", v.machine);
    io("replaced", v.replaced);
  }

  friend bool operator==(const MemberMachine&, const MemberMachine&) = default;
};

// The locks that one holder has left in one lockspace. A cold start has no holder and no locks.
struct FailureInfo {
  SessionId id{};  // Lists of locks show it as their session.
  std::string lockspace;
  base::FailureCause cause{};
  base::FailureStage stage{};
  bool harmless = false;    // It can be true before the lease has run out.
  std::uint32_t since = 0;  // Seconds since 1970, or 0 if it is not known.
  std::uint32_t locks = 0;
  SessionId holder{};
  NodeId node{};        // The node that served the holder last.
  std::string agent{};  // The holder's agent, or its HTTP caller with base::kCallerPrefix.
  Presence presence{};
  std::uint32_t uid = 0;
  std::uint32_t pid = 0;
  std::string label{};
  std::string instance{};         // The instance of the holder's agent, if it has one.
  std::vector<NodeId> awaited{};  // After a cold start, these may still have running holders.
  std::vector<FencingTarget> targets{};

  static void fields(auto& io, auto& v) {
    io("id", v.id);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.word("cause", v.cause, base::FailureCause::lost, base::FailureCause::cold_start);
    io.word("stage", v.stage, base::FailureStage::lease, base::FailureStage::repair);
    io("harmless", v.harmless);
    io("since", v.since);
    io("locks", v.locks);
    io("holder", v.holder);
    io("node", v.node);
    io.text("agent", v.agent, base::kAgentNameBytesMax);
    io.word("presence", v.presence, Presence::unknown, Presence::stopped);
    io("uid", v.uid);
    io("pid", v.pid);
    io.text("label", v.label, kTextBytesMax);
    if (!io.grown()) return;
    io.text("instance", v.instance, base::kAgentNameBytesMax);
    io.list("awaited", v.awaited, kMachinesMax);
    io.list("targets", v.targets, kMachinesMax);
  }

  friend bool operator==(const FailureInfo&, const FailureInfo&) = default;
};

struct Retention {
  std::uint32_t query = 0;
  bool quorate = false;      // Without a quorum the answer has only the marks.
  std::uint64_t ticket = 0;  // For ConfirmFencing.
  std::vector<RetentionMark> marks{};
  std::vector<FailureInfo> failures{};  // They are sorted by id.
  SessionId next{};                     // It is `after` for the next page, or 0 on the last page.
  bool detailed = false;                // It repeats that of the query.
  std::vector<MemberMachine> machines{};

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("quorate", v.quorate);
    io("ticket", v.ticket);
    io.list("marks", v.marks, base::kRetainingLockspacesMax);
    io.list("failures", v.failures, kFailuresPerPage);
    io("next", v.next);
    if (io.grown()) io.list("machines", v.machines, kMachinesMax);
  }

  friend bool operator==(const Retention&, const Retention&) = default;
};

struct RetainedLock {
  RequestId id{};
  std::string resource;
  Mode mode{};
  base::Range range{};

  static void fields(auto& io, auto& v) {
    io("id", v.id);
    io.name("resource", v.resource, kResourceBytesMax);
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io("range", v.range);
  }

  friend bool operator==(const RetainedLock&, const RetainedLock&) = default;
};

struct RetainedLocks {
  std::uint32_t query = 0;
  bool quorate = false;
  bool found = false;                 // The failure exists.
  std::vector<RetainedLock> locks{};  // They are sorted by id.
  RequestId next{};                   // It is `after` for the next page, or 0 on the last page.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("quorate", v.quorate);
    io("found", v.found);
    io.list("locks", v.locks, kRetainedLocksPerPage);
    io("next", v.next);
  }

  friend bool operator==(const RetainedLocks&, const RetainedLocks&) = default;
};

}  // namespace liblock::protocol
