// What a session can ask for, each request described once: for the client, for its message to the
// daemon (liblock/protocol/messages.h), and for the command in the order (lockd/state/command.h).
// What flags, modes and value blocks do is docs/locks.md; what barriers are is docs/barriers.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/barrier_terms.h"
#include "base/ids.h"
#include "base/lock_flags.h"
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

// Requests a lock; the request's number is the lock's name from then on. With adopt_orphan it takes
// over a lock that a process of this node left behind. Answers: queued (not final), granted, busy
// (no_queue only), not_quorate (no_queue only, and only if the command was not put into the order),
// cancelled, timed_out, deadlock, limit, invalid, not_permitted, stale. With adopt_orphan: granted,
// busy (an orphan of another mode is there), not_found.
struct Acquire {
  std::string lockspace;
  std::string resource;
  Mode mode = Mode::ex;
  LockFlags flags = 0;
  Owner owner{};               // Who waits, for the detection of deadlocks; 0: nobody.
  std::uint32_t patience = 0;  // In milliseconds, from when it is queued; 0: without end.

  // Of a semaphore: at most so many hold it while this one does; 0: a usual lock.
  std::uint16_t slots = 0;

  bool grown() const { return slots != 0; }

  // The feature that the daemon and the cluster need for this request. Null if they need none.
  const base::Feature* feature() const { return slots != 0 ? &base::feature::semaphores : nullptr; }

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
    if (io.grown()) io("slots", v.slots);
  }

  friend bool operator==(const Acquire&, const Acquire&) = default;
};

struct AcquirePart {
  std::string lockspace;
  std::string resource;
  Mode mode = Mode::ex;

  static void fields(auto& io, auto& v) {
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
  }

  friend bool operator==(const AcquirePart&, const AcquirePart&) = default;
};

// All or none, at one moment. Takes as many request ids as there are parts, from the request's own
// on: each is the name of its lock and has an answer of its own, as if it had been acquired alone.
struct AcquireAll {
  LockFlags flags = 0;
  Owner owner{};
  std::uint32_t patience = 0;
  std::vector<AcquirePart> parts;  // 1 to kPartsMax, on as many resources.

  static void fields(auto& io, auto& v) {
    io("flags", v.flags);
    io("owner", v.owner);
    io("patience", v.patience);
    io.list("parts", v.parts, protocol::kPartsMax);
  }

  friend bool operator==(const AcquireAll&, const AcquireAll&) = default;
};

// Another mode for the held lock that request `lock` acquired. `value` is what it leaves behind
// where it writes. Answers: as Acquire, and not_held, in_progress; whatever it is but granted, the
// lock is as it was, or NL with the note `demoted`. When a queued one is repeated, the answer comes
// from the lock table: `granted` then has the token of the lock as it is, which is the one it had
// before if the conversion came to nothing.
struct Convert {
  RequestId lock{};
  Mode mode = Mode::nl;
  LockFlags flags = 0;
  std::uint32_t patience = 0;
  std::optional<ValueBlock> value{};

  static void fields(auto& io, auto& v) {
    io("lock", v.lock);
    io.word("mode", v.mode, Mode::nl, Mode::ex);
    io("flags", v.flags);
    io("patience", v.patience);
    io("value", v.value);
  }

  friend bool operator==(const Convert&, const Convert&) = default;
};

// Gives up the lock that request `lock` acquired, if it was granted with this token; with `force`
// also a lock that waits or converts, whatever the token. Answers: released, not_held, in_progress,
// invalid, stale.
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

// Ends the wait of the request `lock`, or of a conversion of that lock. Answers: cancelled (it
// waited; that is its own answer too), not_waiting (its own outcome was ordered first, or it is
// unknown).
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

  static const base::Feature* feature() { return &base::feature::minimum_holds; }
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
  std::string lockspace{};  // Empty: all. Daemons before 0.3.0 do not know it.

  bool grown() const { return !lockspace.empty(); }

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("pid", v.pid);
    if (io.grown()) io.name("lockspace", v.lockspace, kLockspaceBytesMax);
  }

  friend bool operator==(const DropOrphans&, const DropOrphans&) = default;
};

enum class JoinKind : std::uint8_t {
  open = 0,       // Only if this node is in it: else not_found.
  create = 1,     // This node joins if it is not in it, and is in it once more if it is.
  create_new = 2  // Only if this node is not in it: else exists.
};

// Makes the session a user of a lockspace. Answers: done, not_found, exists, not_permitted, limit.
// LockspaceState follows at once, and whenever the members change.
struct JoinLockspace {
  using Kind = JoinKind;

  JoinKind kind = JoinKind::create;
  std::uint16_t permissions = 0;  // Of owner, group and others, as of a file; 0: 0600.
  std::string lockspace;

  static void fields(auto& io, auto& v) {
    io.word("kind", v.kind, JoinKind::open, JoinKind::create_new);
    io("permissions", v.permissions);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
  }

  friend bool operator==(const JoinLockspace&, const JoinLockspace&) = default;
};

// Undoes a create. The last one takes the node out of the lockspace, if nobody of it holds a lock
// there, or `force` is set: then those are ended. Answers: done, not_found, busy, not_permitted.
struct LeaveLockspace {
  bool force = false;
  std::string lockspace;

  static void fields(auto& io, auto& v) {
    io("force", v.force);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
  }

  friend bool operator==(const LeaveLockspace&, const LeaveLockspace&) = default;
};

// ---- Barriers ----

// Answers of all: limit, invalid, not_permitted, stale.

// What a request about a barrier begins with.
struct OnBarrier : base::BarrierName {
  static void fields(auto& io, auto& v) {
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("barrier", v.barrier, kBarrierNameBytesMax);
  }

  friend bool operator==(const OnBarrier&, const OnBarrier&) = default;
};

// Answers: done (also if it is there with the same parties, unit, deaths and steps), different.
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

// Arrives; with a `config` it creates the barrier first, if it is not there: then an arrival that
// is refused leaves none behind. Answers: arrived (as `queued`: not final; BarrierOutcome with this
// request's id follows), not_found (without `config`), different, not_member, already_arrived (by
// another request), inside (leave first), full.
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

// Out of a barrier with two steps, of which the first has released us. Answers: arrived
// (BarrierOutcome follows), not_found (not inside in that generation), already_arrived.
struct BarrierLeave {
  base::BarrierGeneration generation{};
  std::string value;

  static void fields(auto& io, auto& v) {
    io("generation", v.generation);
    io.text("value", v.value, base::kBarrierValueMax);
  }

  friend bool operator==(const BarrierLeave&, const BarrierLeave&) = default;
};

// Takes back what the request `arrival` asked for. Answers: cancelled (it waited, and its outcome
// will not follow), too_late (its outcome was ordered first, and has followed or follows),
// not_found.
struct BarrierWithdraw : OnBarrier {
  RequestId arrival{};

  static void fields(auto& io, auto& v) {
    OnBarrier::fields(io, v);
    io("arrival", v.arrival);
  }

  friend bool operator==(const BarrierWithdraw&, const BarrierWithdraw&) = default;
};

// Breaks it for all who are there. Answers: done, not_found, not_open (nobody is there).
struct BarrierCancel : OnBarrier {
  friend bool operator==(const BarrierCancel&, const BarrierCancel&) = default;
};

// Answers: done, not_found, in_use (somebody is there, and no `force`: it breaks it for them).
struct BarrierDelete : OnBarrier {
  bool force = false;

  static void fields(auto& io, auto& v) {
    OnBarrier::fields(io, v);
    io("force", v.force);
  }

  friend bool operator==(const BarrierDelete&, const BarrierDelete&) = default;
};

}  // namespace liblock::operations
