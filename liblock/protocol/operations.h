// The operations that a session can request. Each is defined once for the client, the message to
// the daemon (liblock/protocol/messages.h) and the replicated command (lockd/state/command.h).
// docs/concepts/locks.md and docs/concepts/barriers.md describe their meaning.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/agents.h"
#include "base/barrier_terms.h"
#include "base/ids.h"
#include "base/lock_flags.h"
#include "base/range.h"
#include "liblock/protocol/terms.h"

namespace liblock::operations {

using base::LockFlags;
using base::Owner;
using base::RequestId;
using base::Token;
using base::ValueBlock;
using protocol::kLockspaceBytesMax;
using protocol::kResourceBytesMax;
using protocol::Mode;

constexpr std::size_t kBarrierNameBytesMax = 255;  // 1 to 255 arbitrary bytes.

// ---- Locks ----

// Identifies a retained lock, as RetainedLocks lists it.
struct RetainedLockId {
  base::SessionId failure{};
  RequestId lock{};

  static void fields(auto& io, auto& v) {
    io("failure", v.failure);
    io("lock", v.lock);
  }

  friend bool operator==(const RetainedLockId&, const RetainedLockId&) = default;
};

// Requests a lock, which the request's number identifies from then on. With adopt_orphan it adopts
// a lock that a process of this node left behind. Answers: queued (not final), granted, busy
// (no_queue only), not_quorate (no_queue only, and only if the command was not submitted),
// cancelled, timed_out, deadlock, limit, invalid, not_permitted, stale. With adopt_orphan: granted,
// busy (the orphan has a different mode), not_found.
struct Acquire {
  std::string lockspace;
  std::string resource;
  Mode mode = Mode::ex;
  LockFlags flags = 0;
  Owner owner{};               // The owner for deadlock detection, or 0 for none.
  std::uint32_t patience = 0;  // The time-out in the queue in milliseconds, or 0 for none.

  // The number of permits of a semaphore, or 0 for an ordinary lock.
  std::uint16_t slots = 0;

  // A request for a permit cannot have the remaining fields.
  base::Range range{};
  bool recovery = false;  // It is a recovery request [safety rules 105, 106].

  // The request adopts this lock, whose name, mode and range it must state. That makes it a
  // recovery request. Answers: granted, busy (the failure is not ready for repair), not_found.
  std::optional<RetainedLockId> adopts{};

  bool recovers() const { return recovery || adopts.has_value(); }
  bool grown() const { return slots != 0 || !range.whole() || recovers(); }

  // Whether the request may be granted from a cache, without the other nodes [safety rule 64].
  bool plain() const {
    return (flags & ~base::lock_flag::no_queue) == 0 && mode != Mode::nl && !grown();
  }

  static void fields(auto& io, auto& v) {
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io("flags", v.flags);
    io("owner", v.owner);
    io("patience", v.patience);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
    if (!io.grown()) return;
    io("slots", v.slots);
    if (v.slots != 0) return;
    io("range", v.range);
    io("recovery", v.recovery);
    io("adopts", v.adopts);
  }

  friend bool operator==(const Acquire&, const Acquire&) = default;
};

struct AcquirePart {
  std::string lockspace;
  std::string resource;
  Mode mode = Mode::ex;
  base::Range range{};

  static void fields(auto& io, auto& v) {
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
    if (io.grown()) io("range", v.range);
  }

  friend bool operator==(const AcquirePart&, const AcquirePart&) = default;
};

// Requests several locks atomically. The parts use consecutive request ids, starting with that of
// the request. Each id identifies one lock and gets its own answer.
struct AcquireAll {
  LockFlags flags = 0;
  Owner owner{};
  std::uint32_t patience = 0;
  std::vector<AcquirePart> parts;  // There are 1 to kPartsMax, and no two overlap.

  bool grown() const {
    return std::ranges::any_of(parts, [](const AcquirePart& part) { return !part.range.whole(); });
  }

  static void fields(auto& io, auto& v) {
    io("flags", v.flags);
    io("owner", v.owner);
    io("patience", v.patience);
    io.list("parts", v.parts, protocol::kPartsMax);
  }

  friend bool operator==(const AcquireAll&, const AcquireAll&) = default;
};

// Converts the lock that request `lock` acquired. `value` is used if the conversion writes the
// value block. Answers: those of Acquire, not_held, in_progress. Unless the answer is granted, the
// lock is unchanged, or is NL with the note `demoted`. A repeated queued conversion is answered
// from the lock table. `granted` then has the lock's current token, which is the old one if the
// conversion failed.
struct Convert {
  RequestId lock{};
  Mode mode = Mode::nl;
  LockFlags flags = 0;
  std::uint32_t patience = 0;
  std::optional<ValueBlock> value{};
  std::optional<base::Range> range{};  // Without it, the lock keeps its range.

  bool grown() const { return range.has_value(); }

  static void fields(auto& io, auto& v) {
    io("lock", v.lock);
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io("flags", v.flags);
    io("patience", v.patience);
    io("value", v.value);
    if (io.grown()) io("range", v.range);
  }

  friend bool operator==(const Convert&, const Convert&) = default;
};

// Releases the lock that request `lock` acquired, if it has this token. With `force`, it also
// releases a waiting or converting lock and ignores the token. Answers: released, not_held,
// in_progress, invalid, stale.
struct Release {
  RequestId lock{};
  Token token{};
  LockFlags flags = 0;
  std::optional<ValueBlock> value{};

  static void fields(auto& io, auto& v) {
    io("lock", v.lock);
    io("token", v.token);
    io("flags", v.flags);
    io("value", v.value);
  }

  friend bool operator==(const Release&, const Release&) = default;
};

// Cancels the waiting request `lock`, or a conversion of that lock. Answers: cancelled (which the
// request also gets), not_waiting (its outcome was ordered first, or it is unknown).
struct Cancel {
  RequestId lock{};

  static void fields(auto& io, auto& v) { io("lock", v.lock); }

  friend bool operator==(const Cancel&, const Cancel&) = default;
};

// Nobody else gets the resource of `lock` for this long, even if the lock ends sooner. Answers:
// done, not_held, limit, or invalid if the lock is not exclusive or the time is out of range.
struct KeepLock {
  static constexpr std::uint32_t kMillisecondsMax = 24 * 60 * 60 * 1000;

  RequestId lock{};
  std::uint32_t milliseconds = 0;

  // This time ends the holds that the same process has set on the lock.
  static constexpr std::uint32_t kEnd = 0xffffffff;

  bool has_valid_time() const { return milliseconds > 0 && milliseconds <= kMillisecondsMax; }

  static void fields(auto& io, auto& v) {
    io("lock", v.lock);
    io("milliseconds", v.milliseconds);
  }

  friend bool operator==(const KeepLock&, const KeepLock&) = default;
};

// Drops the orphans that processes of a node left behind. Answers: done, not_permitted (others'
// orphans are dropped by their user, root, or the daemon's own).
struct DropOrphans {
  base::NodeId node{};      // 0: that of the daemon.
  std::uint32_t pid = 0;    // 0: all.
  std::string lockspace{};  // Empty: all.

  bool grown() const { return !lockspace.empty(); }

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("pid", v.pid);
    if (io.grown()) io.name("lockspace", v.lockspace, kLockspaceBytesMax);
  }

  friend bool operator==(const DropOrphans&, const DropOrphans&) = default;
};

enum class JoinKind : std::uint8_t {
  open = 0,       // Fails with not_found unless this node is a member.
  create = 1,     // Makes this node a member, or adds a reference if it is one.
  create_new = 2  // Like create, but fails with exists if this node is a member.
};

// Makes the session a user of a lockspace. Answers: done, not_found, exists, not_permitted, limit.
// LockspaceState follows immediately, and whenever the members change.
struct JoinLockspace {
  using Kind = JoinKind;

  JoinKind kind = JoinKind::create;
  std::uint16_t permissions = 0;  // Like a file mode. 0 selects 0600.
  std::string lockspace;

  static void fields(auto& io, auto& v) {
    io.word("kind", v.kind, JoinKind::open, JoinKind::create_new);
    io("permissions", v.permissions);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
  }

  friend bool operator==(const JoinLockspace&, const JoinLockspace&) = default;
};

// Undoes a create. The last one removes the node from the lockspace if none of its users holds a
// lock there. `force` terminates such sessions. Answers: done, not_found, busy, not_permitted.
struct LeaveLockspace {
  bool force = false;
  std::string lockspace;

  static void fields(auto& io, auto& v) {
    io("force", v.force);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
  }

  friend bool operator==(const LeaveLockspace&, const LeaveLockspace&) = default;
};

// Changes the permissions of a joined lockspace. Answers: done, not_found, invalid, not_permitted.
struct SetPermissions {
  static constexpr std::uint16_t kPermissionsMax = 0777;

  std::uint16_t permissions = 0;
  std::string lockspace;

  static void fields(auto& io, auto& v) {
    io("permissions", v.permissions);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
  }

  friend bool operator==(const SetPermissions&, const SetPermissions&) = default;
};

// Revokes the session that holds exactly this grant, or ends this minimum hold. Answers: done,
// not_found (the grant has ended), in_use (the session has other locks, and `force` is not set),
// not_permitted.
struct Revoke {
  base::SessionId holder{};
  RequestId lock{};
  base::Token token{};
  bool force = false;

  static void fields(auto& io, auto& v) {
    io("holder", v.holder);
    io("lock", v.lock);
    io("token", v.token);
    io("force", v.force);
  }

  friend bool operator==(const Revoke&, const Revoke&) = default;
};

// Takes a step in the recovery of one failure [safety rules 104 to 106]. Answers: done, not_found
// (the lockspace has no such failure), busy (`finish` before the repair stage), not_permitted.
struct Recover {
  enum class Step : std::uint8_t {
    holder_stopped = 0,  // The holder is harmless, because it was fenced or has ended.
    tokens_checked = 1,  // The holder is harmless, because the resource checks fencing tokens.
    finish = 2,          // The data is consistent, so the remaining locks are freed.
  };

  std::string lockspace;
  base::SessionId failure{};
  Step step{};

  static void fields(auto& io, auto& v) {
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io("failure", v.failure);
    io.word("step", v.step, Step::holder_stopped, Step::finish);
  }

  friend bool operator==(const Recover&, const Recover&) = default;
};

// Confirms that a machine was fenced after `ticket` was read from Retention [safety rule 104].
// Answers: done, not_found (it covers nothing), invalid (no such ticket exists yet), not_permitted.
struct ConfirmFencing {
  base::NodeId node{};  // It is ignored if an agent is named.
  std::string agent{};  // It has the form NAME or NAME/INSTANCE.
  std::uint64_t ticket = 0;

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io.text("agent", v.agent, base::kAgentAndInstanceBytesMax);
    io("ticket", v.ticket);
  }

  friend bool operator==(const ConfirmFencing&, const ConfirmFencing&) = default;
};

// ---- Barriers ----

// Every barrier operation can be answered with limit, invalid, not_permitted or stale.

// The common first fields of barrier operations.
struct OnBarrier : base::BarrierName {
  static void fields(auto& io, auto& v) {
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("barrier", v.barrier, kBarrierNameBytesMax);
  }

  friend bool operator==(const OnBarrier&, const OnBarrier&) = default;
};

// Answers: done (also if it exists with the same parties, unit, deaths and steps), different.
struct BarrierCreate : OnBarrier {
  base::BarrierSettings config;

  static void fields(auto& io, auto& v) {
    OnBarrier::fields(io, v);
    io("config", v.config);
  }

  friend bool operator==(const BarrierCreate&, const BarrierCreate&) = default;
};

// Answers: done, not_found, in_use.
struct BarrierChange : OnBarrier {
  base::BarrierAttribute attribute{};
  std::uint32_t value = 0;

  static void fields(auto& io, auto& v) {
    OnBarrier::fields(io, v);
    io.word("attribute", v.attribute, base::BarrierAttribute::auto_delete,
            base::BarrierAttribute::patience);
    io("value", v.value);
  }

  friend bool operator==(const BarrierChange&, const BarrierChange&) = default;
};

// Arrives at a barrier. With a `config` it creates a missing barrier, unless the arrival is
// refused. Answers: arrived (not final; BarrierOutcome with this request's id follows), not_found
// (without `config`), different, not_member, already_arrived (by another request), inside (leave
// first), full.
struct BarrierArrive : OnBarrier {
  std::optional<base::BarrierSettings> config;
  std::string value;

  static void fields(auto& io, auto& v) {
    OnBarrier::fields(io, v);
    io("config", v.config);
    io.text("value", v.value, base::kBarrierValueMax);
  }

  friend bool operator==(const BarrierArrive&, const BarrierArrive&) = default;
};

// Leaves a two-step barrier after its first step. Answers: arrived (BarrierOutcome follows),
// not_found (not inside in that generation), already_arrived.
struct BarrierLeave {
  base::BarrierGeneration generation{};
  std::string value;

  static void fields(auto& io, auto& v) {
    io("generation", v.generation);
    io.text("value", v.value, base::kBarrierValueMax);
  }

  friend bool operator==(const BarrierLeave&, const BarrierLeave&) = default;
};

// Withdraws the request `arrival`. Answers: cancelled (no outcome follows), too_late (its outcome
// was ordered first, and is delivered), not_found.
struct BarrierWithdraw : OnBarrier {
  RequestId arrival{};

  static void fields(auto& io, auto& v) {
    OnBarrier::fields(io, v);
    io("arrival", v.arrival);
  }

  friend bool operator==(const BarrierWithdraw&, const BarrierWithdraw&) = default;
};

// Breaks the barrier for all participants. Answers: done, not_found, not_open (it has none).
struct BarrierCancel : OnBarrier {
  friend bool operator==(const BarrierCancel&, const BarrierCancel&) = default;
};

// With `force`, it breaks the barrier for its participants. Answers: done, not_found, in_use (there
// are participants, and `force` is not set).
struct BarrierDelete : OnBarrier {
  bool force = false;

  static void fields(auto& io, auto& v) {
    OnBarrier::fields(io, v);
    io("force", v.force);
  }

  friend bool operator==(const BarrierDelete&, const BarrierDelete&) = default;
};

}  // namespace liblock::operations
