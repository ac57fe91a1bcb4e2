// What a client and its daemon say to each other over the Unix socket, as plain structs. How they
// look as bytes is codec.h and wire.md; what they mean for a session is locks.md and
// safety rules 13, 49 and 50.
//
// Time: no absolute time crosses the socket. A request carries the client's Stamp, read BEFORE it
// is sent. A response with a `remaining` duration echoes in `echo` the newest stamp that the daemon
// had received when it read its own clock; the client may rely on its locks until echo + remaining,
// never longer.
//
// Retries: a client sends what has no final answer again after a reconnect, under the same request
// id. Ids grow by one for the whole life of the client process, across its sessions too (a new
// session does not begin at 1). Each request carries `acknowledged`: every id up to it has been
// answered and will not be sent again, with one exception: an acquire or conversion answered
// `queued` counts as answered. When such a one is repeated, the answer is its result, `queued`
// if it is still waiting, or `stale` if the table no longer knows it.
// `arrived` counts as answered, too; the outcome is confirmed by a message of its own.
//
// The messages that carry the work are in lock_messages.h, barrier_messages.h, query_messages.h,
// ring_queries.h, health_messages.h, watch_messages.h and evs_messages.h.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/callers.h"
#include "liblock/protocol/admin_messages.h"
#include "liblock/protocol/barrier_messages.h"
#include "liblock/protocol/caller_messages.h"
#include "liblock/protocol/copy_messages.h"
#include "liblock/protocol/corosync_messages.h"
#include "liblock/protocol/evs_messages.h"
#include "liblock/protocol/group_messages.h"
#include "liblock/protocol/health_messages.h"
#include "liblock/protocol/http_messages.h"
#include "liblock/protocol/lease_messages.h"
#include "liblock/protocol/lock_messages.h"
#include "liblock/protocol/member_messages.h"
#include "liblock/protocol/node_messages.h"
#include "liblock/protocol/query_messages.h"
#include "liblock/protocol/range_messages.h"
#include "liblock/protocol/retention_messages.h"
#include "liblock/protocol/ring_queries.h"
#include "liblock/protocol/terms.h"
#include "liblock/protocol/wait_messages.h"
#include "liblock/protocol/watch_messages.h"

namespace liblock::protocol {

using Secret = std::array<std::byte, 16>;

// One life of a client process: random, kept in memory only. Who repeats it is the same process
// [safety rule 50].
using Instance = std::array<std::byte, 16>;

// ---- Client to daemon ----

struct Resume {
  SessionId session{};
  Secret secret{};
  std::uint64_t generation = 0;  // The newest attach generation that this client was told.

  friend bool operator==(const Resume&, const Resume&) = default;
};

enum class HelloKind : std::uint8_t {
  query = 0,   // No session: queries only. Answered at once, quorum or not.
  open = 1,    // A new session. Answered when the session is in the order.
  resume = 2,  // The session named by `resume`, with all that it holds and waits for.
  evs = 3,  // No session: an instance of the group communication. Answered at once, quorum or not.
};

// The first request of a connection, once. Of a version that is not kVersion nothing else is
// decoded, so that it can be refused in words.
struct Hello {
  std::uint16_t version = kVersion;
  HelloKind kind = HelloKind::query;
  Instance instance{};
  std::string command;  // For people: what holds the lock.
  Stamp stamp;
  Resume resume;  // Meaningful and on the wire only when kind == resume.

  static void fields(auto& io, auto& v) {
    io("version", v.version);
    if (v.version != kVersion) return io.skip();
    io.word("kind", v.kind, HelloKind::query, HelloKind::evs);
    io("instance", v.instance);
    io.text("command", v.command, kCommandBytesMax);
    io("stamp", v.stamp);
    if (v.kind != HelloKind::resume) return;
    io("session", v.resume.session);
    io("secret", v.resume.secret);
    io("generation", v.resume.generation);
  }

  friend bool operator==(const Hello&, const Hello&) = default;
};

// A gateway sends this before Hello. The connection then has the rights of the caller, and its end
// does not end its session [safety rule 74].
struct ActFor {
  std::string caller;

  static void fields(auto& io, auto& v) { io.name("caller", v.caller, base::kCallerNameBytesMax); }

  friend bool operator==(const ActFor&, const ActFor&) = default;
};

// Answered with State at once. One that acknowledges nothing, and is not the first on its
// connection, says that the client's program has made no call since the last one.
struct Keepalive {
  RequestId acknowledged{};
  Stamp stamp;

  static void fields(auto& io, auto& v) {
    io("acknowledged", v.acknowledged);
    io("stamp", v.stamp);
  }

  friend bool operator==(const Keepalive&, const Keepalive&) = default;
};

// Ends the session and releases all it holds. The daemon closes the connection when that is in the
// order. End of file without Close means the same, since on this socket it means that the process
// is gone.
struct Close {
  bool lost = false;  // The client has lost locks that it has not released [safety rule 102].

  bool grown() const { return lost; }

  static void fields(auto& io, auto& v) {
    if (io.grown()) io("lost", v.lost);
  }

  friend bool operator==(const Close&, const Close&) = default;
};

// A session sends this after each Welcome, before any request. The client follows safety rules 13
// and 67. The daemon answers with Margin.
struct Capabilities {
  RequestId last{};      // The last request that this client has made. Later ones are not retries.
  bool caches = false;   // The client accepts cached locks.
  bool borrows = false;  // The client can use locks that are lent to it.
  bool knows_leases = true;  // The message is malformed without it.
  WantedLease lease{};

  static void fields(auto& io, auto& v) {
    io("last", v.last);
    io("caches", v.caches);
    io("borrows", v.borrows);
    io("knows_leases", v.knows_leases);
    io("lease", v.lease);
  }

  friend bool operator==(const Capabilities&, const Capabilities&) = default;
};

// The client's process id, which precedes Capabilities. If the kernel reports another one,
// the connection is forwarded [safety rule 86].
struct ProcessId {
  std::uint32_t pid = 0;

  static void fields(auto& io, auto& v) { io("pid", v.pid); }

  friend bool operator==(const ProcessId&, const ProcessId&) = default;
};

// The command of the client's job has exited, and only its background processes still use the
// locks. The session's label then says so. This is not answered, and is repeated after each
// Capabilities.
struct OnlyBackground {
  static void fields(auto&, auto&) {}

  friend bool operator==(const OnlyBackground&, const OnlyBackground&) = default;
};

using RequestVariant = std::variant<
    Hello, Acquire, Release, Cancel, Keepalive, Close, List, Show, StatusQuery, MembersQuery,
    EvsJoin, EvsLeave, EvsMulticast, EvsGroupsQuery, RingStatusQuery, RingLogQuery, WhyQuery,
    AcquireAll, Convert, DropOrphans, JoinLockspace, LeaveLockspace, DeadlockQuery, LockspacesQuery,
    Watch, BarrierCreate, BarrierChange, BarrierArrive, BarrierLeave, BarrierWithdraw,
    BarrierCancel, BarrierDelete, BarrierConfirm, BarrierMore, BarriersQuery, LastCallQuery,
    ClusterQuery, ChangeMember, MetersQuery, RulesQuery, EvsEnter, EvsExit, EvsFollow,
    EvsProcessesQuery, StopNode, ChangeKey, KeysQuery, NamesQuery, NameMember, EvsPosted,
    Capabilities, ConfirmHold, HealthQuery, ChangeBan, BansQuery, AdminCall, CorosyncCall, KeepLock,
    ActFor, ProcessId, SetPermissions, RaiseTokens, OutsidersQuery, Revoke, LocksLost, LeasesQuery,
    AgesQuery, HttpOpen, HttpRenew, HttpClose, HttpOperate, HttpPoll, HttpCancel, SetRetention,
    RetentionQuery, RetainedLocksQuery, Recover, ConfirmFencing, RangesQuery, GroupEnter, GroupSend,
    RestoreSettings, WaitTimesQuery, EndColdStart, EndSessionWait, OldClientsQuery, LocksQuery,
    GrantClaim, CopyStatus, CopiesQuery, GiveUpCopies, CallersQuery, ChangeCallers, OnlyBackground>;

// ---- Daemon to client ----

// Answer to Hello. For a query connection session and secret are zero.
struct Welcome {
  std::uint16_t version = base::kNewestProtocolVersion;
  NodeId node{};
  bool resumed = false;
  SessionId session{};
  Secret secret{};
  std::uint64_t generation = 0;
  Duration lease{0};  // The most that this daemon promises by default. Keep-alives go out at a
                      // quarter of it.
  bool primary = false;
  LeaseNote note;

  static void fields(auto& io, auto& v) {
    io("version", v.version);
    io("node", v.node);
    io("resumed", v.resumed);
    io("session", v.session);
    io("secret", v.secret);
    io("generation", v.generation);
    io("lease", v.lease);
    io("primary", v.primary);
    io("note", v.note);
  }

  friend bool operator==(const Welcome&, const Welcome&) = default;
};

enum class Refusal : std::uint8_t {
  version = 1,       // The daemon does not speak this version.
  malformed = 2,     // A frame that makes no sense; the connection is closed.
  session_lost = 3,  // RESUME of a session that has ended, is unknown, or has another secret.
  limit = 4,         // Too many sessions or connections of this user, requests in flight, ...
  not_permitted = 5,
  no_clients = 6,  // A witness, or a daemon that is shutting down: try another one.
  too_slow = 7,    // An EVS instance that did not read; what was sent before is complete.
};

// The daemon will not go on with this connection and closes it.
struct Refused {
  Refusal error = Refusal::malformed;
  std::string advice;  // What to do, for people.

  static void fields(auto& io, auto& v) {
    io.word("error", v.error, Refusal::version, Refusal::too_slow);
    io.text("advice", v.advice, kAdviceBytesMax);
  }

  friend bool operator==(const Refused&, const Refused&) = default;
};

// Answer to Keepalive, and unasked when `primary` or the generation changes, or the lease comes
// back; also before Welcome, so that a client whose Hello has to wait for a quorum hears why.
struct State {
  bool primary = false;
  std::uint64_t generation = 0;
  LeaseNote note;

  static void fields(auto& io, auto& v) {
    io("primary", v.primary);
    io("generation", v.generation);
    io("note", v.note);
  }

  friend bool operator==(const State&, const State&) = default;
};

enum class LostReason : std::uint8_t {
  expired = 1,     // The lease ran out and the session was ended by the order.
  table_lost = 2,  // Cold start: nobody holds the table any more.
  shutdown = 3,    // The daemon leaves. What was held is held until the deadline.
};

// The session has ended; nothing it held is held. With shutdown the library goes on trying to
// resume.
struct Lost {
  LostReason reason = LostReason::expired;

  static void fields(auto& io, auto& v) {
    io.word("reason", v.reason, LostReason::expired, LostReason::shutdown);
  }

  friend bool operator==(const Lost&, const Lost&) = default;
};

// How long the client must wait after a deadline before it releases the locks that it has lost. The
// time includes an allowance for the drift of the client's clocks.
struct Margin {
  Duration margin{0};

  static void fields(auto& io, auto& v) { io("margin", v.margin); }

  friend bool operator==(const Margin&, const Margin&) = default;
};

using ResponseVariant =
    std::variant<Welcome, Refused, Reply, State, Lost, ListPage, ShowPage, Status, Members,
                 EvsWelcome, EvsDone, EvsCredit, EvsDelivery, EvsConfiguration, EvsGroups,
                 RingStatus, RingLogPage, Why, Blocks, Deadlock, LockspaceState, DeadlockAnswer,
                 LockspacesPage, WatchGap, LockWatched, DeadlockWatched, SessionWatched,
                 LockspaceWatched, ConfigurationWatched, QuorumWatched, BarrierOutcome,
                 BarriersPage, LastCall, ClusterView, ChangeAnswer, Meters, HoldSettled, Lent,
                 Rules, EvsDenied, EvsView, EvsSettled, EvsQuorum, EvsProcesses, NodeAnswer, Keys,
                 Names, Margin, Health, Bans, AdminAnswer, VoteState, CorosyncInfo, KeyChanged,
                 Outsiders, LeaseGranted, Revoked, Leases, Ages, HttpAnswer, Retention,
                 RetainedLocks, Ranges, GroupView, GroupChange, GroupDelivery, GroupReceipt,
                 WaitTimes, OldClients, LocksPage, GrantVerdict, Copies, CallerList>;

// ---- Any request, and any response ----

// The code that copies, moves and destroys such large variants takes seconds to compile. These
// types let messages.cc compile it once for all users.
struct Request : RequestVariant {
  using RequestVariant::variant;
  Request();
  Request(const Request& other);
  Request(Request&& other) noexcept;
  Request& operator=(const Request& other);
  Request& operator=(Request&& other) noexcept;
  ~Request();
};

struct Response : ResponseVariant {
  using ResponseVariant::variant;
  Response();
  Response(const Response& other);
  Response(Response&& other) noexcept;
  Response& operator=(const Response& other);
  Response& operator=(Response&& other) noexcept;
  ~Response();
};

}  // namespace liblock::protocol
