// What a session asks of locks and lockspaces, and what it is told of them
// (liblock/protocol/messages.h). What flags, modes and value blocks do is docs/concepts/locks.md.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "liblock/protocol/operations.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

// What every request of a session begins with.
struct AskedHeader {
  RequestId request{};
  RequestId acknowledged{};
  Stamp stamp;

  friend bool operator==(const AskedHeader&, const AskedHeader&) = default;
};

// A request on its way to the daemon. Each is answered with a Reply.
template <typename What>
struct Asked : AskedHeader, What {
  static void fields(auto& io, auto& v) {
    io("request", v.request);
    io("acknowledged", v.acknowledged);
    io("stamp", v.stamp);
    What::fields(io, v);
  }

  friend bool operator==(const Asked&, const Asked&) = default;
};

using operations::AcquirePart;
using operations::JoinKind;

using Acquire = Asked<operations::Acquire>;
using AcquireAll = Asked<operations::AcquireAll>;
using Convert = Asked<operations::Convert>;
using Release = Asked<operations::Release>;
using Cancel = Asked<operations::Cancel>;
using KeepLock = Asked<operations::KeepLock>;
using DropOrphans = Asked<operations::DropOrphans>;
using JoinLockspace = Asked<operations::JoinLockspace>;
using LeaveLockspace = Asked<operations::LeaveLockspace>;
using SetPermissions = Asked<operations::SetPermissions>;
using Revoke = Asked<operations::Revoke>;
using Recover = Asked<operations::Recover>;
using ConfirmFencing = Asked<operations::ConfirmFencing>;

// Asks whether a cached lock from an earlier connection has reached the table. The daemon answers
// with HoldSettled, and changes nothing.
struct ConfirmHold {
  RequestId acquire{};

  static void fields(auto& io, auto& v) { io("acquire", v.acquire); }

  friend bool operator==(const ConfirmHold&, const ConfirmHold&) = default;
};

// ---- Daemon to client ----

enum class Answer : std::uint8_t {
  granted = 1,
  queued = 2,  // Not final: it stands in the queue, and is known to the table by (session,
               // request).
  busy = 3,
  cancelled = 4,
  released = 5,
  not_held = 6,
  not_waiting = 7,
  not_quorate = 8,  // Was not put into the order, and will not be.
  limit = 9,
  invalid = 10,
  stale = 11,  // At or below the acknowledged mark, and not in the table.
  timed_out = 12,
  deadlock = 13,     // Deadlock comes before it.
  in_progress = 14,  // The lock waits or converts.
  done = 15,
  not_found = 16,
  exists = 17,
  not_permitted = 18,

  // Of barriers (liblock/protocol/barrier_messages.h).
  arrived = 19,  // Not final: BarrierOutcome follows.
  too_late = 20,
  different = 21,  // It is there, and was created otherwise.
  in_use = 22,
  not_open = 23,
  not_member = 24,  // Of the lockspace: join it first.
  already_arrived = 25,
  inside = 26,
  full = 27,
};

// `token`, `mode`, `notes` and `value` are set when granted; `notes` also when a conversion ended
// otherwise.
struct Reply {
  RequestId request{};
  Answer answer = Answer::invalid;
  Mode mode = Mode::nl;
  Token token{};
  GrantNotes notes = 0;
  std::optional<ValueBlock> value;  // If it was read.
  LeaseNote note;
  std::string advice;  // With limit, invalid and not_permitted: why, and what to do; for people.

  static void fields(auto& io, auto& v) {
    io("request", v.request);
    io.word("answer", v.answer, Answer::granted, Answer::full);
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io("token", v.token);
    io("notes", v.notes);
    io("value", v.value);
    io("note", v.note);
    io.text("advice", v.advice, kAdviceBytesMax);
  }

  friend bool operator==(const Reply&, const Reply&) = default;
};

// Somebody waits for `mode`, which this lock stands against as it was granted with this token. Told
// to who asked to be notified; after a resume it is told again.
struct Blocks {
  RequestId acquire{};
  Token token{};
  Mode mode = Mode::nl;
  base::Range range{};  // The wanted range.

  bool grown() const { return !range.whole(); }

  static void fields(auto& io, auto& v) {
    io("acquire", v.acquire);
    io("token", v.token);
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    if (io.grown()) io("range", v.range);
  }

  friend bool operator==(const Blocks&, const Blocks&) = default;
};

// What became of a lock that was granted with grant_note::under_right: it is held like any other
// from here on, or it ends at the deadline that the client knows now.
struct HoldSettled {
  RequestId acquire{};
  bool kept = false;

  static void fields(auto& io, auto& v) {
    io("acquire", v.acquire);
    io("kept", v.kept);
  }

  friend bool operator==(const HoldSettled&, const HoldSettled&) = default;
};

// The client may take this lock by itself, in each mode, with the tokens from `token` on that
// follow it (liblock/protocol/lent_places.h). The places come with the first one of a connection.
struct Lent {
  std::uint32_t place = 0;
  std::uint64_t loan = 0;
  Token token{};
  std::uint32_t tokens = 0;
  std::string lockspace;
  std::string resource;

  static void fields(auto& io, auto& v) {
    io("place", v.place);
    io("loan", v.loan);
    io("token", v.token);
    io("tokens", v.tokens);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
  }

  friend bool operator==(const Lent&, const Lent&) = default;
};

// A lock as others see it.
struct LockRef {
  SessionId session{};
  RequestId acquire{};
  NodeId node{};
  std::uint32_t pid = 0;
  std::string command;

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("acquire", v.acquire);
    io("node", v.node);
    io("pid", v.pid);
    io.text("command", v.command, kCommandBytesMax);
  }

  friend bool operator==(const LockRef&, const LockRef&) = default;
};

struct DeadlockStep {
  LockRef waits;
  Mode wants = Mode::nl;
  LockRef blocker;
  Mode has = Mode::nl;
  std::string lockspace;
  std::string resource;

  static void fields(auto& io, auto& v) {
    io("waits", v.waits);
    io.word("wants", v.wants, Mode::nl, Mode::ex);
    io("blocker", v.blocker);
    io.word("has", v.has, Mode::nl, Mode::ex);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
  }

  friend bool operator==(const DeadlockStep&, const DeadlockStep&) = default;
};

// Why `request` is answered with deadlock: a ring of waits, each for the lock of the next.
struct Deadlock {
  RequestId request{};
  std::vector<DeadlockStep> steps;

  static void fields(auto& io, auto& v) {
    io("request", v.request);
    io.list("steps", v.steps, kDeadlockStepsMax);
  }

  friend bool operator==(const Deadlock&, const Deadlock&) = default;
};

struct LockspaceMember {
  NodeId node{};
  std::uint32_t slot = 0;  // From 1; kept while the node is a member.

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("slot", v.slot);
  }

  friend bool operator==(const LockspaceMember&, const LockspaceMember&) = default;
};

// To the users of a lockspace. When members fail it is told twice: first with `failed`, when their
// locks are about to be given to others, and with `recovered` when that is done.
struct LockspaceState {
  std::string lockspace;
  std::uint64_t generation = 0;  // Grows with each change of members.
  bool recovered = true;         // No locks of failed members are left.
  std::vector<LockspaceMember> members;
  std::vector<LockspaceMember> failed;  // Since the last generation that was recovered.

  static void fields(auto& io, auto& v) {
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io("generation", v.generation);
    io("recovered", v.recovered);
    io.list("members", v.members, kMembersMax);
    io.list("failed", v.failed, kMembersMax);
  }

  friend bool operator==(const LockspaceState&, const LockspaceState&) = default;
};

}  // namespace liblock::protocol
