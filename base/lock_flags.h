// What clients, the daemon and the lock table must mean the same by: the six lock modes, the lock
// value block, and the flags of a request. Modes and flags have the numbers of libdlm. Which modes
// may stand beside each other is dlm/mode.h; what each flag does is in docs/concepts/locks.md.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace base {

// Null, concurrent read, concurrent write, protected read (shared), protected write, exclusive. The
// numbers are those of the wire and of libdlm.
enum class LockMode : std::uint8_t { nl = 0, cr = 1, cw = 2, pr = 3, pw = 4, ex = 5 };

inline constexpr std::size_t kLockModes = 6;

constexpr std::size_t index_of(LockMode mode) {
  return static_cast<std::size_t>(mode);
}

// "NL", "CR", ... and back; the number of a mode on the wire and back.
std::string_view to_string(LockMode mode);
std::optional<LockMode> mode_of(std::string_view text);
std::optional<LockMode> mode_of(std::uint8_t number);

// The bytes that a resource keeps for those who lock it.
using ValueBlock = std::array<std::byte, 32>;

using LockFlags = std::uint32_t;

namespace lock_flag {

inline constexpr LockFlags no_queue = 0x1;        // Refuse rather than wait.
inline constexpr LockFlags value_block = 0x8;     // Read or write the value block, by transition.
inline constexpr LockFlags queue_convert = 0x10;  // A conversion goes behind those that wait.
inline constexpr LockFlags invalidate_value = 0x20;  // Where it would write, mark it invalid.
inline constexpr LockFlags demote_on_deadlock =
    0x40;                                             // CONVDEADLK: a conversion may lose its mode.
inline constexpr LockFlags persistent = 0x80;         // Outlives its process, as an orphan.
inline constexpr LockFlags no_deadlock_wait = 0x100;  // NODLCKWT: its wait is none for detection.
inline constexpr LockFlags no_deadlock_block = 0x200;  // NODLCKBLK: it is nobody's obstacle there.
inline constexpr LockFlags expedite = 0x400;           // A new NL is granted whatever waits.
inline constexpr LockFlags no_queue_notify = 0x800;    // A refused no_queue notifies the holders.
inline constexpr LockFlags head_of_queue = 0x1000;     // Waits in front of all others.
inline constexpr LockFlags no_order = 0x2000;          // Granted when it fits, whatever waits.
inline constexpr LockFlags adopt_orphan = 0x4000;      // Takes over an orphan of exactly this mode.
inline constexpr LockFlags or_pr = 0x8000;             // ALTPR: PR is as good.
inline constexpr LockFlags or_cw = 0x10000;            // ALTCW: CW is as good.
inline constexpr LockFlags force = 0x20000;  // FORCEUNLOCK: ends the lock, however it stands.

// No bit of libdlm: this holder wants to hear of those who wait for it.
inline constexpr LockFlags notify = 0x1000000;

// What no client says, in the order alone: a release that leaves its node the right to the lock,
// and the lock which is such a right (docs/concepts/locks.md, "Cached locks").
inline constexpr LockFlags keep = 0x2000000;
inline constexpr LockFlags right = 0x4000000;
inline constexpr LockFlags busy = 0x8000000;       // With either: it comes with more tokens.
inline constexpr LockFlags stranded = 0x10000000;  // It was a right, and grants nothing now.

// In the order alone, with adopt_orphan: the orphan may be that of another user.
inline constexpr LockFlags any_user = 0x40000000;

// Only shown: the lock is one of the slots of a semaphore.
inline constexpr LockFlags slot = 0x20000000;

// It is only shown, and says that the lock has or wants a range.
inline constexpr LockFlags ranged = 0x100000;

// In a release, it says that the holder may have lost the lock [safety rule 102].
inline constexpr LockFlags lost = 0x400000;

// In a release, it says that the holder's work has failed while the lock was valid. Together with
// `lost`, it retains the lock whatever the options of its lockspace [safety rule 127].
inline constexpr LockFlags aborted = 0x4;

// In a release, it says that more locks of the same failure will follow [safety rule 126].
inline constexpr LockFlags more = 0x2;

// In a release with `lost`, it says that the program has asked to retain a valid lock.
inline constexpr LockFlags abandoned = 0x40000;

inline constexpr LockFlags of_whole_failures = aborted | more | abandoned;

// The table sets these, and no request can carry them [safety rules 101, 105, 106].
inline constexpr LockFlags retained = 0x200000;  // The lock is an orphan of a failure.
inline constexpr LockFlags recovery = 0x800000;  // A recovery request has asked for the lock.
inline constexpr LockFlags gate = 0x80000;       // The request is never granted.
inline constexpr LockFlags of_retention = retained | recovery | gate;

// What a new request may carry, what a conversion may, and what a release may. As in libdlm,
// FORCEUNLOCK means nothing in the first two, nor does ORPHAN in a conversion.
inline constexpr LockFlags for_request = no_queue | value_block | persistent | no_deadlock_wait |
                                         no_deadlock_block | expedite | no_queue_notify |
                                         head_of_queue | no_order | adopt_orphan | or_pr | or_cw |
                                         invalidate_value | force | notify;
inline constexpr LockFlags for_conversion =
    (for_request & ~expedite) | queue_convert | demote_on_deadlock;
inline constexpr LockFlags for_release = value_block | invalidate_value | force;

// Of a request for one of several slots.
inline constexpr LockFlags for_slots =
    no_queue | no_queue_notify | notify | no_deadlock_wait | no_deadlock_block;

}  // namespace lock_flag

// Whether the bits are known and go together; a conversion that goes behind others is legal only to
// a mode that excludes more.
bool legal_request(LockMode mode, LockFlags flags);

// Of a semaphore: a name that several can hold at once, each exclusively one of its slots.
bool legal_request(LockMode mode, LockFlags flags, std::uint16_t slots);

bool legal_conversion(LockMode from, LockMode to, LockFlags flags);
bool legal_conversion(LockFlags flags);  // As far as one can tell without the mode that it is from.
bool legal_release(LockFlags flags);

// Whether a release with these flags reports a possible loss.
constexpr bool reports_loss(LockFlags flags) {
  return (flags & (lock_flag::lost | lock_flag::aborted)) == lock_flag::lost;
}

// "NOQUEUE|VALBLK", with the names of libdlm; empty for none.
std::string to_text(LockFlags flags);

// How a grant came about, for its holder.
using GrantNotes = std::uint8_t;

namespace grant_note {

inline constexpr GrantNotes demoted = 0x1;        // It lost its mode while it waited to convert.
inline constexpr GrantNotes value_invalid = 0x2;  // The last writer did not finish.
inline constexpr GrantNotes other_mode = 0x4;     // Not the mode asked for, but the one as good.
inline constexpr GrantNotes all = 0x7;

// For the client's library alone: the lock is held under a right of its node. The table does not
// have it until HoldSettled says so.
inline constexpr GrantNotes under_right = 0x8;

}  // namespace grant_note

}  // namespace base
