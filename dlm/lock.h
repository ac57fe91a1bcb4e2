// The vocabulary between the lock table and whoever feeds it: requests in, effects and views out.
// Plain values; what they do to the table is said in dlm/table.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/lock_flags.h"
#include "base/range.h"
#include "dlm/mode.h"

namespace dlm {

using base::Bytes;
using base::GrantNotes;
using base::LockFlags;
using base::Range;
using base::RequestId;
using base::SessionId;
using base::Token;
using base::ValueBlock;

inline constexpr std::size_t kMaxLockspaceName = 64;
inline constexpr std::size_t kMaxResourceName = 255;

// A lock, granted or waiting, is named by the session and the request that asked for it. Request
// ids are not used twice in a session and session ids never, so a name is unique for ever.
struct LockName {
  SessionId session{};
  RequestId acquired_by{};

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("acquired_by", v.acquired_by);
  }

  friend auto operator<=>(const LockName&, const LockName&) = default;
};

// A resource's name, borrowed: 1 to 255 arbitrary bytes in a lockspace of 1 to 64 bytes.
struct ResourceName {
  Bytes lockspace;
  Bytes resource;
};

using base::Owner;

// How long a request or conversion may wait, in milliseconds; 0 is without end. The table keeps it
// for whoever watches the clock, and does nothing about it.
using Patience = std::uint32_t;

struct Acquire {
  LockName lock;
  ResourceName on;
  Mode mode = Mode::ex;
  LockFlags flags = 0;
  Owner owner{};
  Patience patience = 0;

  // At most so many hold the resource while this lock does; 0: a usual lock. Who holds a slot
  // excludes usual locks as an exclusive one does, and is neither converted nor left behind.
  std::uint16_t slots = 0;

  Range range{};
  LockFlags retention = 0;  // It is lock_flag::recovery, lock_flag::gate or 0.
};

// One of the resources of a request for several. The flags are those of Acquire that say nothing of
// queues: value_block, persistent, notify.
struct Part {
  ResourceName on;
  Mode mode = Mode::ex;
  Range range{};
};

// All of them or none, at one moment. The locks are named `lock`, and by the requests that follow.
struct AcquireAll {
  LockName lock;
  std::vector<Part> parts;
  LockFlags flags = 0;
  Owner owner{};
  Patience patience = 0;
};

inline constexpr std::size_t kMaxParts = 64;

// What AcquireAll may carry.
inline constexpr LockFlags kForAll = base::lock_flag::no_queue | base::lock_flag::value_block |
                                     base::lock_flag::persistent | base::lock_flag::notify |
                                     base::lock_flag::no_deadlock_wait |
                                     base::lock_flag::no_deadlock_block;

// The flags replace those that the lock has. `value` is what a conversion that writes leaves
// behind; without one it writes nothing.
struct Convert {
  LockName lock;
  RequestId request{};  // Of this conversion itself.
  Mode mode = Mode::nl;
  LockFlags flags = 0;
  std::optional<ValueBlock> value;
  Patience patience = 0;
  std::optional<Range> range{};  // Without it, the lock keeps its range.
};

// `token` is that of the grant; with `force` it does not matter. `keeper` gets the right to the
// lock, if it is free then; a `busy` one comes with more tokens.
struct Release {
  LockName lock;
  Token token{};
  LockFlags flags = 0;
  std::optional<ValueBlock> value;
  std::optional<SessionId> keeper{};
  bool busy = false;
};

// A right is a lock under which its session grants others without the table. It is named by its own
// token, which is the first of so many: the others are for them.
inline constexpr std::uint64_t kTokensOfRight = 256;
inline constexpr std::uint64_t kTokensOfBusyRight = 16'384;

constexpr std::uint64_t tokens_of_right(LockFlags flags) {
  return (flags & base::lock_flag::busy) != 0 ? kTokensOfBusyRight : kTokensOfRight;
}

// Whether a right of the first mode is enough to grant the second one.
constexpr bool covers(Mode right, Mode mode) {
  return right == Mode::ex || mode == Mode::cr || mode == Mode::pr;
}

// A placeholder takes the place of a right whose holder could not be put into the table. It blocks
// others in the holder's mode until its node removes it [safety rule 67].
constexpr bool is_placeholder(LockFlags flags) {
  return flags == base::lock_flag::stranded;
}

// The name of a right is its token, and the next token belongs to the right too. So this name is
// never that of another right.
constexpr LockName placeholder_of(LockName right) {
  return {right.session, RequestId{base::value(right.acquired_by) + 1}};
}

// What was granted under a right.
struct Hold {
  LockName lock;
  Token token{};
  Mode mode = Mode::ex;
  Owner owner{};
  bool absent = false;  // Its session has ended, or has been resumed since the grant.

  friend bool operator==(const Hold&, const Hold&) = default;
};

// Takes over the orphan `orphan`, which holds `mode`, under a name of a living session.
struct Adopt {
  LockName lock;
  LockName orphan;
  LockFlags flags = 0;
};

// Why a request was refused, or a wait has ended. A refused request has changed nothing but perhaps
// the counter.
enum class Status : std::uint8_t {
  ok,
  bad_name,        // A name is empty or too long.
  bad_flags,       // The flags, mode, range or parts are invalid, or do not go together.
  would_block,     // no_queue, and it could not be granted at once.
  deadlock,        // To wait for it is to wait for oneself: Table::deadlocks() says how.
  duplicate,       // A lock of this name is in the table already.
  too_many_locks,  // Limits::locks: the whole table is full.
  too_many_resources,
  unknown_lock,     // No such lock, granted or waiting: it may have been released before.
  wrong_token,      // The lock is granted under another token; nothing was freed.
  not_granted,      // Release of a request that still waits: cancel it, or force.
  already_granted,  // Cancel of a request that has been granted: release it.
  in_progress,      // Convert of a lock that waits.
  timed_out,        // The wait has ended: its patience was at an end.
  withdrawn,        // The wait has ended: its client took it back.
};

std::string_view to_string(Status status);

// What a change of the table means for one lock. Its client is told so, once that is allowed.
struct Effect {
  enum class Kind : std::uint8_t {
    granted,    // `token`, `mode`, `notes`, `value` if it was read. At once, or from the queue.
    queued,     // The request or conversion waits.
    refused,    // `status`. Also for a release or cancel that found nothing to do.
    released,   // `token` is the one that ended, if it was granted; it waits for nothing any more.
    cancelled,  // The request does not wait any more, and is gone: `status`.
    reverted,  // The conversion does not wait any more: `status`, with the mode and token it keeps.
    blocks,    // Somebody waits for `mode`, which this lock stands against.
  };

  Kind kind{};
  Status status = Status::ok;
  Mode mode = Mode::nl;
  GrantNotes notes = 0;
  LockName lock;
  RequestId request{};  // What this is the outcome of, where it waited: the acquire or conversion.
  Token token{};
  std::optional<ValueBlock> value{};
  Range range{};  // The held range with `granted` and `reverted`, the wanted one with `blocks`.

  friend bool operator==(const Effect&, const Effect&) = default;
};

using Effects = std::vector<Effect>;

// A lock that is gone from the table, for those who watch: its effect names no resource.
struct Gone {
  LockName lock;
  std::string lockspace;
  std::string resource;
  Range range{};  // What it held or, if it was not granted, wanted.
};

std::string_view to_string(Effect::Kind kind);

// Part of the replicated behaviour: must be the same on every node of a cluster.
struct Limits {
  std::size_t locks = 4'000'000;
  std::size_t resources = 4'000'000;
};

// A ring of waits, each for the next: `waits` wants `wants` and is kept from it by `blocker`, or by
// its place behind it, and who has that waits too; the last for the first. `on` is the resource.
struct DeadlockStep {
  LockName waits;
  Mode wants{};
  LockName blocker;
  Mode has{};
  std::string lockspace;
  std::string resource;

  friend bool operator==(const DeadlockStep&, const DeadlockStep&) = default;
};

// A step by its names alone.
struct RingLink {
  LockName waits;
  LockName blocker;

  static void fields(auto& io, auto& v) {
    io("waits", v.waits);
    io("blocker", v.blocker);
  }

  friend bool operator==(const RingLink&, const RingLink&) = default;
};

struct Deadlock {
  LockName victim;      // Whose wait was refused or ended:
  RequestId request{};  // that of this acquire or conversion.
  std::vector<DeadlockStep> steps;

  friend bool operator==(const Deadlock&, const Deadlock&) = default;
};

// Views for `ls` and `show`. The bytes are borrowed from the table until its next change.
struct ResourceView {
  ResourceName name;
  std::size_t holders = 0;
  std::size_t waiters = 0;            // Converting ones are among both.
  const ValueBlock* value = nullptr;  // Null: never written.
  bool value_invalid = false;
};

struct LockView {
  LockName lock;
  ResourceName on;
  bool granted = false;
  bool waiting = false;  // Both: it converts.
  Mode mode{};           // Held, or waited for by one that holds nothing.
  Mode wants{};          // Waited for,
  RequestId request{};   // by this acquire or conversion.
  Token token{};         // Of a granted lock.
  LockFlags flags = 0;
  std::uint16_t slots = 0;  // Of a semaphore, as this lock sees it.
  Owner owner{};
  Patience patience = 0;     // Of a waiting one.
  Mode notified{};           // The highest mode that it was told to stand against, since its grant.
  bool orphan = false;       // Its process has ended: it waits to be adopted or purged.
  std::uint32_t since = 0;   // Table::set_second() at the grant, or when it began to wait.
  std::size_t position = 0;  // Of a waiting one, from 1; only Table::visit_locks counts it.
  Range range{};             // These three go with `mode`, `wants` and `notified`.
  Range wanted_range{};
  Range notified_range{};
};

}  // namespace dlm
