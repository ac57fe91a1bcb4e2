// The ordered commands: what a daemon multicasts as a safe message and every replica applies in the
// same order, and their bytes. What a command does is lockd/state/state.h; when it is multicast and
// applied is the replica's business. The grammar is docs/internals/wire.md, "Ordered commands";
// safety rules 13, 49 and 50 say why each field is there.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/agents.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "dlm/lock.h"
#include "dlm/mode.h"
#include "liblock/protocol/operations.h"
#include "lockd/members/member_set.h"
#include "lockd/state/barrier_commands.h"
#include "lockd/state/group_commands.h"
#include "lockd/state/hold_commands.h"
#include "lockd/state/http_commands.h"
#include "lockd/state/request.h"

namespace lockd {

using base::Processor;
using base::RingId;
using base::Token;

// Of so many groups of a user the cluster knows.
constexpr std::size_t kGroupsMax = 256;

// Uids from here on are those of agents, each of which speaks for a machine outside the ring; the
// users of nodes are below.
using base::kFirstUidOfAgents;
constexpr std::size_t kUsersOfAgent = 64;

// Steps of a ring of waits that are told.
constexpr std::size_t kRingLinksMax = 64;

// So many hold a lock under one right, and so many rights are given back by one command.
constexpr std::size_t kHoldsMax = 64;
constexpr std::size_t kRightsPublishedMax = 128;

// What is kept of a client's label, for people who ask who holds a lock.
constexpr std::size_t kProgramBytesMax = 64;

// The name of an agent comes on top of that.
constexpr std::size_t kSessionTextBytesMax =
    base::kAgentNameBytesMax + base::kAgentSeparator.size() + kProgramBytesMax;

// Number of an OPEN within one incarnation of a daemon: 1, 2, 3, ... An OPEN that is not above the
// highest applied one of its daemon does nothing, so that it never opens twice and never revives.
enum class OpenNumber : std::uint64_t {};

// 128 random bits. The secret lets a client have its session back; the instance is drawn by a
// client process when it starts and kept in its memory only, so that it proves the same process,
// which a stored secret does not.
struct Secret {
  std::array<std::byte, 16> bits{};
  friend bool operator==(const Secret&, const Secret&) = default;
};
struct Instance {
  std::array<std::byte, 16> bits{};
  friend bool operator==(const Instance&, const Instance&) = default;
};

// The name of an orphaned session's wait. All three parts: a session can be orphaned, resumed and
// orphaned again in one ring, and each time has a wait of its own [safety rule 9].
struct Mark {
  SessionId session{};
  Generation generation{};
  RingId ring;

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
    io("ring", v.ring);
  }

  friend auto operator<=>(const Mark&, const Mark&) = default;
};

// A new session, attached to the sender. It is found by (sender, number) afterwards.
struct Open {
  OpenNumber number{};
  Secret secret;
  Instance instance;
  std::uint32_t uid = 0;
  std::uint32_t gid = 0;
  std::uint32_t pid = 0;
  std::string program;
  std::vector<std::uint32_t> groups{};  // The user's other ones.

  bool grown() const { return !groups.empty(); }

  static void fields(auto& io, auto& v) {
    io("number", v.number);
    io("secret", v.secret.bits);
    io("instance", v.instance.bits);
    io("uid", v.uid);
    io("gid", v.gid);
    io("pid", v.pid);
    io.short_text("program", v.program, kSessionTextBytesMax);
    if (io.grown()) io.long_list("groups", v.groups, kGroupsMax);
  }

  friend bool operator==(const Open&, const Open&) = default;
};

// Attaches a session to the sender with a `generation` above the one it has. The same command
// applied again is answered again; one overtaken by a higher generation is refused.
struct Resume {
  SessionId session{};
  Generation generation{};
  Secret secret;
  Instance instance;

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
    io("secret", v.secret.bits);
    io("instance", v.instance.bits);
  }

  friend bool operator==(const Resume&, const Resume&) = default;
};

// The sender has hung up on a session of its own: an orphan of the ring of this command.
struct Detached {
  SessionId session{};
  Generation generation{};

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
  }

  friend bool operator==(const Detached&, const Detached&) = default;
};

// The client itself has closed the session, or is seen to have ended: nobody relies on its locks.
struct Close {
  // It matters only in retaining lockspaces [safety rule 102].
  enum class Cause : std::uint8_t {
    orderly = 0,  // The program has closed its client while no loss was possible.
    exited = 1,   // The program has exited while no loss was possible.
    lost = 2,
  };

  SessionId session{};
  Generation generation{};
  Cause cause = Cause::orderly;

  bool grown() const { return cause != Cause::orderly; }

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
    if (io.grown()) io.word("cause", v.cause, Cause::exited, Cause::lost);
  }

  friend bool operator==(const Close&, const Close&) = default;
};

using Acquire = SessionCommand<liblock::operations::Acquire>;
using AcquireAll = SessionCommand<liblock::operations::AcquireAll>;
using Convert = SessionCommand<liblock::operations::Convert>;
using Release = SessionCommand<liblock::operations::Release>;
using Cancel = SessionCommand<liblock::operations::Cancel>;
using KeepLock = SessionCommand<liblock::operations::KeepLock>;
using DropOrphans = SessionCommand<liblock::operations::DropOrphans>;
using JoinLockspace = SessionCommand<liblock::operations::JoinLockspace>;
using LeaveLockspace = SessionCommand<liblock::operations::LeaveLockspace>;
using SetPermissions = SessionCommand<liblock::operations::SetPermissions>;
using Revoke = SessionCommand<liblock::operations::Revoke>;
using Recover = SessionCommand<liblock::operations::Recover>;
using ConfirmFencing = SessionCommand<liblock::operations::ConfirmFencing>;
using liblock::operations::AcquirePart;

// The patience of what `waiting` asked for is at an end, by the clock of the sender, who serves the
// session: the request `lock`, or the conversion `waiting` of that lock.
struct TimeOut {
  SessionId session{};
  Generation generation{};
  RequestId lock{};
  RequestId waiting{};

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
    io("lock", v.lock);
    io("waiting", v.waiting);
  }

  friend bool operator==(const TimeOut&, const TimeOut&) = default;
};

// The wait is part of a deadlock, as the sender has found out, who serves the session: it ends. A
// longer ring is told by its first steps.
struct EndDeadlock {
  SessionId session{};
  Generation generation{};
  RequestId lock{};
  RequestId waiting{};
  std::vector<dlm::RingLink> ring;

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
    io("lock", v.lock);
    io("waiting", v.waiting);
    io.list("ring", v.ring, kRingLinksMax);
  }

  friend bool operator==(const EndDeadlock&, const EndDeadlock&) = default;
};

// The wait of this mark is over: whoever had the session has stopped relying on it.
struct Expire {
  Mark mark;

  static void fields(auto& io, auto& v) { io("mark", v.mark); }

  friend bool operator==(const Expire&, const Expire&) = default;
};

// One bounded step in freeing the locks of dead sessions.
struct Purge {
  static void fields(auto&, auto&) {}

  friend bool operator==(const Purge&, const Purge&) = default;
};

// The wait after a cold start is over; `cold` is the ring whose ACTIVATE made the table cold.
struct ColdEnd {
  RingId cold;

  static void fields(auto& io, auto& v) { io("cold", v.cold); }

  friend bool operator==(const ColdEnd&, const ColdEnd&) = default;
};

// Other members than now: the set that the next epoch is to have. It names the set that it changes.
struct ChangeMembers {
  MemberSet set;

  friend bool operator==(const ChangeMembers&, const ChangeMembers&) = default;
};

// The sender gives rights back [safety rule 66]. Who holds a lock under one is in the table from
// here on, or leaves a placeholder [safety rule 67].
struct Publish {
  struct Hold {
    SessionId session{};
    Generation generation{};
    RequestId lock{};
    Token token{};
    dlm::Mode mode{};
    dlm::Owner owner{};

    static void fields(auto& io, auto& v) {
      io("session", v.session);
      io("generation", v.generation);
      io("lock", v.lock);
      io("token", v.token);
      io.word("mode", v.mode, dlm::Mode::nl, dlm::Mode::ex);
      io("owner", v.owner);
    }

    friend bool operator==(const Hold&, const Hold&) = default;
  };
  struct Right {
    RequestId right{};
    std::vector<Hold> holds;

    static void fields(auto& io, auto& v) {
      io("right", v.right);
      io.list("holds", v.holds, kHoldsMax);
    }

    friend bool operator==(const Right&, const Right&) = default;
  };
  SessionId house{};
  std::vector<Right> rights;

  static void fields(auto& io, auto& v) {
    io("house", v.house);
    io.list("rights", v.rights, kRightsPublishedMax);
  }

  friend bool operator==(const Publish&, const Publish&) = default;
};

// Each daemon's first command in an epoch [safety rule 85]. `boot` identifies the current boot of
// its machine.
struct NodePresent {
  std::uint64_t boot = 0;
  MachineId machine = 0;  // It is 0 if the daemon does not know its machine.

  bool grown() const { return machine != 0; }

  static void fields(auto& io, auto& v) {
    io("boot", v.boot);
    if (io.grown()) io("machine", v.machine);
  }

  friend bool operator==(const NodePresent&, const NodePresent&) = default;
};

// The sender is about to stop in an orderly way, so its absence is no reason to fence it. Its next
// NODE_PRESENT takes that back.
struct NodeStopping {
  static void fields(auto&, auto&) {}

  friend bool operator==(const NodeStopping&, const NodeStopping&) = default;
};

// This daemon announced its stop while there was no epoch [safety rule 116].
struct NodeStopped {
  base::Processor daemon;

  static void fields(auto& io, auto& v) { io("daemon", v.daemon); }

  friend bool operator==(const NodeStopped&, const NodeStopped&) = default;
};

// Raises the lease of one of the sender's sessions, as far as the limit allows [safety rule 87].
struct RaiseLease {
  SessionId session{};
  Generation generation{};
  base::Duration lease{0};
  bool or_less = false;  // Without it, a lease above the limit changes nothing.

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
    io("lease", v.lease);
    io("or_less", v.or_less);
  }

  friend bool operator==(const RaiseLease&, const RaiseLease&) = default;
};

// Says whether the client of one of the sender's sessions runs on its machine [safety rule 129].
// Without this command, a program that opens a session without an agent counts as local.
struct Locate {
  SessionId session{};
  Generation generation{};
  bool is_local = false;

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
    io("is_local", v.is_local);
  }

  friend bool operator==(const Locate&, const Locate&) = default;
};

// The holders of these failures ran on the sender's machine, and have stopped [safety rule 133].
// For a cold start, the sender speaks of all earlier holders on its machine [safety rule 134].
struct HolderGone {
  static constexpr std::size_t kFailuresMax = 64;

  std::vector<SessionId> failures;

  static void fields(auto& io, auto& v) { io.list("failures", v.failures, kFailuresMax); }

  friend bool operator==(const HolderGone&, const HolderGone&) = default;
};

// Adds base::fixed_phrase::kOnlyBackground to the label of one of the sender's sessions.
struct OnlyBackground {
  SessionId session{};
  Generation generation{};

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("generation", v.generation);
  }

  friend bool operator==(const OnlyBackground&, const OnlyBackground&) = default;
};

struct Command {
  using Body =
      std::variant<Open, Resume, Detached, Close, Acquire, Release, Cancel, Expire, Purge, ColdEnd,
                   AcquireAll, Convert, TimeOut, DropOrphans, JoinLockspace, LeaveLockspace,
                   BarrierCreate, BarrierChange, BarrierArrive, BarrierLeave, BarrierWithdraw,
                   BarrierCancel, BarrierDelete, BarrierAcknowledge, BarrierTimeOut, ChangeMembers,
                   EndDeadlock, Publish, KeepLock, HoldTick, NodePresent, SetPermissions,
                   RaiseLease, Revoke, OpenHttp, RenewHttp, CloseHttp, OperateHttp, Recover,
                   ConfirmFencing, NodeStopping, NodeStopped, Locate, HolderGone, ClaimGroup,
                   UpdateCopies, OnlyBackground, HoldsStored, HoldsOverdue, RestoreHolds>;

  // The regular configuration in which it was multicast, as its RingMessage says. Numbered in
  // another, it is dropped by all.
  RingId ring;

  Body body;

  // Of 1970, by the wall clock of the sender: for people who ask since when a lock is held. Nothing
  // is decided by it.
  std::uint32_t second = 0;

  friend bool operator==(const Command&, const Command&) = default;
};

// Appends the command's bytes, which do not name its ring. Names must be within the limits of
// dlm/lock.h and above: CHECK.
void encode(const Command& command, base::Buffer& out);
void encode(const Command::Body& body, std::uint32_t second, base::Buffer& out);

// The command of this ring that is exactly these bytes, or nothing if they are none.
std::optional<Command> decode_command(const RingId& ring, base::Bytes bytes);

// The 16 bytes of either, for other codecs that carry them.
Secret secret_of(base::ByteReader& in);
Instance instance_of(base::ByteReader& in);

}  // namespace lockd
