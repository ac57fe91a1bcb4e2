/* Advanced lock requests: mode conversions, the value block of a resource, notifications that a
 * lock is blocking another request, multi-lock requests, orphans and deadlock reports. The rules of
 * liblock/lock.h for threads, deadlines and lost locks apply. locks.md describes how each flag
 * affects the order of grants.
 *
 * Operations have a blocking form, and an asynchronous form whose callback runs exactly once, in
 * lock_dispatch(). The caller owns the structs and must set their `size`. The library reads the
 * data that they point to before the call returns. Zero selects the default for each field.
 * Always set `mode`, however: zero is NL, which excludes no other holder.
 *
 * In addition to its own errors, every call can return:
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 *  - LIMIT: 65,536 requests of the client are waiting, its user's share of the lock table is full,
 *    or the daemon has reached another limit. See lock_advice().
 *  - SYSTEM: the process is out of memory or file descriptors.
 *
 * Blocking calls can also return:
 *  - DAEMON_GONE: the daemon did not reply in time.
 *  - NOT_QUORATE: the daemon had no quorum when the time-out expired.
 *  - VERSION: the daemon's version is incompatible.
 *  - PROTOCOL: the daemon sent an invalid reply.
 */
#ifndef LIBLOCK_REQUEST_H
#define LIBLOCK_REQUEST_H

#include <liblock/lock.h>
#include <liblock/range.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The size in bytes of the value block that each resource stores for its holders. */
#define LOCK_VALUE_SIZE 32

/* The maximum number of locks in one call of lock_acquire_all(). */
#define LOCK_PARTS_MAX 64

/* The maximum number of permits of a semaphore. */
#define LOCK_SLOTS_MAX 65535

/* The longest time for lock_keep(), which is 24 hours. */
#define LOCK_KEEP_MS_MAX 86400000

/* The maximum number of steps in a deadlock report. A longer cycle is truncated. */
#define LOCK_DEADLOCK_STEPS_MAX 64

/* Owners are the unit of deadlock detection. An owner is assumed to do nothing else while one of
 * its requests waits, so a request that would wait for its own owner fails with
 * LOCK_ERROR_DEADLOCK. Any number other than these constants names an owner that you define, such
 * as a transaction, and is local to the client. The default is the calling thread for blocking
 * calls, and no owner for asynchronous calls. */
#define LOCK_OWNER_DEFAULT UINT64_C(0)
#define LOCK_OWNER_THREAD (UINT64_MAX - 1) /* The calling thread. */
#define LOCK_OWNER_NONE UINT64_MAX         /* No owner: its waits never count as a deadlock. */

/* Request flags, with the same values as in libdlm where it has them. LOCK_FLAG_TRY (1) is defined
 * in lock.h. Each description begins with the calls that accept the flag. */
enum lock_request_flag {
  /* For requests, conversions, lock_acquire_all() and releases: read or write the value block. A
   * request reads it. A conversion writes it when going from PW to PW or lower, or from EX to any
   * mode, reads it when going to a higher mode, and otherwise does neither. A release of PW or EX
   * writes it. */
  LOCK_FLAG_VALUE = 0x8,
  /* For conversions: queue behind waiting conversions. This is allowed only when converting to a
     higher mode. */
  LOCK_FLAG_QUEUE_CONVERT = 0x10,
  /* For requests, conversions and releases: mark the value block as invalid where it would
     otherwise be written. */
  LOCK_FLAG_INVALIDATE_VALUE = 0x20,
  /* For conversions without TRY: resolve a deadlock between conversions by demoting this lock to NL
   * instead of failing the conversion. */
  LOCK_FLAG_DEMOTE_ON_DEADLOCK = 0x40,
  /* For requests, conversions and lock_acquire_all(): keep the lock as an orphan after this process
     has exited or died. */
  LOCK_FLAG_PERSISTENT = 0x80,
  /* For requests, conversions and lock_acquire_all(): ignore this lock as a waiter when searching
     for deadlocks. */
  LOCK_FLAG_NO_DEADLOCK_WAIT = 0x100,
  /* For requests, conversions and lock_acquire_all(): ignore this lock as a blocker when searching
     for deadlocks. */
  LOCK_FLAG_NO_DEADLOCK_BLOCK = 0x200,
  /* For requests in mode NL and without TRY: grant the lock even if other requests are waiting. */
  LOCK_FLAG_EXPEDITE = 0x400,
  /* For requests and conversions: notify the holders even if the request is a TRY that is refused.
   */
  LOCK_FLAG_TRY_NOTIFY = 0x800,
  /* For requests and conversions: wait at the head of the queue, in front of all other waiters. */
  LOCK_FLAG_HEAD_OF_QUEUE = 0x1000,
  /* For requests and conversions: grant the lock as soon as it is compatible, even if others are
     waiting. */
  LOCK_FLAG_NO_ORDER = 0x2000,
  /* For requests: adopt an orphan that has exactly this mode. */
  LOCK_FLAG_ORPHAN = 0x4000,
  /* For requests and conversions: accept PR as an alternative mode. */
  LOCK_FLAG_OR_PR = 0x8000,
  /* For requests and conversions: accept CW as an alternative mode. */
  LOCK_FLAG_OR_CW = 0x10000,
  /* For releases: release even a waiting or converting lock. */
  LOCK_FLAG_FORCE = 0x20000,
  /* For releases: give up the lock as if it had been lost. A retaining lockspace keeps it in a
   * failure with the cause LOCK_CAUSE_LOST (liblock/recovery.h), and any other lockspace frees it.
   */
  LOCK_FLAG_RETAIN = 0x400000,
  /* For releases: the work under the lock has failed, and has stopped. A lockspace with the option
   * --exceptions retains a lock in CW, PW or EX with the cause LOCK_CAUSE_DIED, which needs no
   * confirmation. So does any retaining lockspace for a recovery request. The repair then waits
   * until the client has released all locks that it holds in that lockspace now. */
  LOCK_FLAG_ABORT = 0x4,
  /* For requests: make a recovery request, which a retaining lockspace grants even after a cold
   * start. The user must be allowed to administer the lockspace. The lock is retained unless
   * released. */
  LOCK_FLAG_RECOVERY = 0x800000,
  /* For requests, conversions and lock_acquire_all(): set by the library if `notify` is not NULL.
   */
  LOCK_FLAG_NOTIFY = 0x1000000
};

/* The bits of lock_outcome.notes, which describe a grant. DEMOTED can also be set after a failed
 * conversion. */
enum lock_note {
  /* The lock was demoted while it waited to convert, so other programs may have held it. */
  LOCK_NOTE_DEMOTED = 1,
  LOCK_NOTE_VALUE_INVALID = 2, /* The last holder that could write the value did not finish. */
  LOCK_NOTE_OTHER_MODE = 4     /* The lock was granted in the alternative mode. */
};

/* Reports that `grant` is blocking a request for `mode`. The notification is repeated only for a
 * more restrictive mode, or after the lock has been converted. It runs in lock_dispatch(), after
 * the completion that granted the lock but before other pending completions. It does not run if the
 * lock has since been released, lost or converted. */
typedef void lock_notify_fn(lock_client* client, const lock_grant* grant, enum lock_mode mode,
                            void* arg);

typedef struct lock_request {
  size_t size;           /* sizeof(lock_request). */
  const char* lockspace; /* A string of 1 to 64 bytes, or NULL for "default". */
  const void* name;      /* 1 to 255 arbitrary bytes. */
  size_t name_len;
  enum lock_mode mode;
  unsigned flags; /* LOCK_FLAG_TRY and bits of enum lock_request_flag. */
  uint64_t owner; /* LOCK_OWNER_*, or a number that you choose. */
  /* The wait time-out, which the daemon measures from when the request is queued. When it expires,
   * the request fails with TIMEOUT. 0 means no limit. */
  unsigned patience_ms;
  lock_notify_fn* notify; /* NULL disables notifications for this lock. */
  void* notify_arg;

  /* An optional cancellation flag. To make a blocking call return CANCELLED, set *stop to a nonzero
   * value and call lock_wake(). lock_acquire_all() uses the flag of the first request. */
  const int* stop;

  /* The number of permits of a semaphore, or 0 or 1 for an ordinary lock. While this lock is held,
   * the name has at most this many holders, each with its own token. If holders give different
   * numbers, the smallest is the limit. The mode must be LOCK_MODE_EX, and only TRY and the
   * notification and deadlock flags are allowed. A permit cannot be converted, or acquired with
   * lock_acquire_all(). */
  unsigned slots;
  unsigned unused; /* Ignored, because programs may leave it uninitialised. */

  const lock_range* range;            /* NULL selects the whole resource (liblock/range.h). */
  lock_range_notify_fn* notify_range; /* If set, it is called instead of `notify`. */
} lock_request;

typedef struct lock_outcome {
  size_t size; /* sizeof(lock_outcome). In callbacks the library sets it. */
  int error;   /* 0 or an enum lock_error. */
  /* The lock. After a failure, its id identifies the request for lock_deadlock(), and its token is
   * 0 if nothing is held. After a failed conversion, it is the lock that is still held. */
  lock_grant grant;
  enum lock_mode mode; /* The mode that is currently held. */
  unsigned notes;      /* Bits of enum lock_note. */
  int has_value;       /* Nonzero if the value block was read. */
  unsigned char value[LOCK_VALUE_SIZE];
} lock_outcome;

/* Receives the outcome of an asynchronous request or conversion. */
typedef void lock_outcome_fn(lock_client* client, const lock_outcome* outcome, void* arg);

/* Acquires a lock like lock_acquire(), with all the options of lock_request. The call blocks for up
 * to timeout_ms. A negative time-out waits indefinitely, and 0 implies TRY. It returns
 * outcome->error, and `outcome` must not be NULL. outcome->grant.id is set before the wait begins,
 * so another thread can pass it to lock_cancel().
 *
 * The errors are those of lock_acquire(), and:
 *  - BUSY: with TRY, the lock is not available. With ORPHAN, the orphan has a different mode.
 *  - DEADLOCK: waiting would deadlock. This is reported without waiting for a time-out.
 *  - TIMEOUT: timeout_ms or patience_ms expired.
 *  - CANCELLED: another thread cancelled the request.
 *  - PERMISSION: the user lacks permission.
 *  - NOT_FOUND: with ORPHAN, there is no orphan to adopt.
 */
LOCK_API int lock_acquire_with(lock_client* client, const lock_request* request, int timeout_ms,
                               lock_outcome* outcome);

/* The asynchronous form of lock_acquire_with(). *id identifies the request for lock_cancel() and
 * lock_release_with(). `id` may be NULL. */
LOCK_API int lock_acquire_with_async(lock_client* client, const lock_request* request,
                                     lock_outcome_fn* callback, void* arg, uint64_t* id);

/* Acquires 1 to LOCK_PARTS_MAX locks atomically, so the caller never holds some of them while it
 * waits for the rest. The requests must name different resources or disjoint ranges, and have the
 * same `flags` (TRY and those marked A), `owner` and `patience_ms`. outcomes[i] receives the
 * outcome of requests[i], and the return value applies to all of them. Once granted, the locks are
 * independent. The errors are those of lock_acquire_with(). */
LOCK_API int lock_acquire_all(lock_client* client, const lock_request* requests, size_t count,
                              int timeout_ms, lock_outcome* outcomes);

/* Receives the outcomes of lock_acquire_all_async(). */
typedef void lock_outcomes_fn(lock_client* client, const lock_outcome* outcomes, size_t count,
                              void* arg);

/* The asynchronous form of lock_acquire_all(). The requests get consecutive ids that start at
 * *first. `first` may be NULL. Cancelling one request cancels all of them. */
LOCK_API int lock_acquire_all_async(lock_client* client, const lock_request* requests, size_t count,
                                    lock_outcomes_fn* callback, void* arg, uint64_t* first);

typedef struct lock_conversion {
  size_t size; /* sizeof(lock_conversion). */
  enum lock_mode mode;
  unsigned flags;         /* These replace the lock's flags immediately. */
  unsigned patience_ms;   /* As in lock_request. */
  const void* value;      /* LOCK_VALUE_SIZE bytes for VALUE to write, or NULL. */
  lock_notify_fn* notify; /* Replaces the lock's callback immediately. NULL removes it. */
  void* notify_arg;
  const int* stop;                    /* As in lock_request. */
  const lock_range* range;            /* The new range, or NULL to keep the current one. */
  lock_range_notify_fn* notify_range; /* If set, it is called instead of `notify`. */
} lock_conversion;

/* Converts a held lock to another mode or range. The lock keeps its id and gets a new token. While
 * the conversion waits, and if it fails, the lock keeps its old mode, range, token and deadline.
 * The exception is DEMOTE_ON_DEADLOCK, which can demote the lock to NL at any time after the call.
 * With that flag, do not rely on the lock until the outcome arrives, and check for the note
 * DEMOTED. The cluster converts the lock before you see the outcome, so stop using the parts of the
 * old range that are outside the new one before the call.
 *
 * Conversions take priority over waiting requests, and a conversion to a less restrictive mode is
 * granted immediately. Two conversions that block each other are a deadlock regardless of their
 * owners. Other deadlocks are detected through the owner of the lock.
 *
 * After DAEMON_GONE or NOT_QUORATE, the library keeps trying to cancel the conversion but does not
 * report the result, so rely only on what both modes allow. Until the conversion is settled,
 * further conversions and releases without FORCE return IN_PROGRESS.
 *
 * The call returns outcome->error:
 *  - BUSY: with TRY, the mode is not available.
 *  - TIMEOUT: timeout_ms or patience_ms expired.
 *  - DEADLOCK: waiting would deadlock.
 *  - CANCELLED: the conversion was cancelled.
 *  - IN_PROGRESS: the lock is already being converted.
 *  - LOST: the lock was lost.
 *  - NOT_HELD: the grant is unknown or was released.
 */
LOCK_API int lock_convert(lock_client* client, const lock_grant* grant,
                          const lock_conversion* conversion, int timeout_ms, lock_outcome* outcome);

/* The asynchronous form of lock_convert(). To cancel a waiting conversion, pass the lock's id to
 * lock_cancel(). The outcome is then CANCELLED. These errors are returned immediately, and the
 * callback does not run:
 *  - LOST: the lock was lost.
 *  - NOT_HELD: the grant is unknown or was released.
 *  - IN_PROGRESS: the lock is already being converted.
 */
LOCK_API int lock_convert_async(lock_client* client, const lock_grant* grant,
                                const lock_conversion* conversion, lock_outcome_fn* callback,
                                void* arg);

/* Releases a lock like lock_release(), with these flags:
 *  - VALUE writes LOCK_VALUE_SIZE bytes from `value` to the value block if the mode is PW or EX.
 *  - INVALIDATE_VALUE marks the value block as invalid instead. A lock with a range ignores both.
 *  - FORCE also releases a converting lock, or a waiting request that grant->id alone identifies.
 *    That operation completes first, with CANCELLED.
 *  - RETAIN leaves the lock to recovery if its lockspace retains locks.
 *  - ABORT does so only if the lockspace retains locks after exceptions.
 *
 * Errors:
 *  - IN_PROGRESS: the lock is being converted, and FORCE is not set.
 */
LOCK_API int lock_release_with(lock_client* client, const lock_grant* grant, unsigned flags,
                               const void* value);
LOCK_API int lock_release_with_async(lock_client* client, const lock_grant* grant, unsigned flags,
                                     const void* value, lock_done_fn* callback, void* arg);

/* Releases a lock like lock_release_with(), but returns as soon as the release has been sent. Later
 * requests of this client are ordered after it, while other clients may briefly find the lock busy.
 * The call does wait for the confirmation if the daemon is known to be unavailable, or has not yet
 * answered a keep-alive or 128 requests. It can also wait in a tight loop on one name, so that the
 * lock becomes cached. lock_close() waits up to answer_timeout_ms for the remaining confirmations,
 * so call it before the process exits. */
LOCK_API int lock_release_nowait(lock_client* client, const lock_grant* grant, unsigned flags,
                                 const void* value);

/* Sets a minimum hold on an exclusive lock. If the lock is released or lost within duration_ms, or
 * its process exits, the cluster keeps the resource locked for the rest of that time. The hold
 * counts against the user's locks, and only an administrator can end it early. The call returns
 * when a majority of the nodes has the hold on disk, so that it survives a cold start. It blocks
 * for up to answer_timeout_ms. Do not start the job if it fails.
 *
 * Errors:
 *  - LOST: the lock is not held.
 *  - NOT_QUORATE: there is no quorum, or no majority could store the hold within 4.5 seconds. In
 *    the second case the hold was removed, and lock_advice() says so.
 *  - INVALID: the lock is shared, has a range or is a permit of a semaphore, or the time is 0 or
 *    above LOCK_KEEP_MS_MAX.
 */
LOCK_API int lock_keep(lock_client* client, const lock_grant* grant, unsigned duration_ms);
LOCK_API int lock_keep_async(lock_client* client, const lock_grant* grant, unsigned duration_ms,
                             lock_done_fn* callback, void* arg);

/* Releases the orphans that process `pid` left on `node`. A `pid` of 0 selects all processes, and a
 * `node` of 0 selects the daemon's own node. Value blocks that the orphans could write become
 * invalid. The call blocks for up to answer_timeout_ms.
 *
 * Errors:
 *  - PERMISSION: only root and the daemon's user may drop the orphans of other users.
 *  - LOST: the session ended before the daemon replied.
 */
LOCK_API int lock_drop_orphans(lock_client* client, uint32_t node, uint32_t pid);
LOCK_API int lock_drop_orphans_async(lock_client* client, uint32_t node, uint32_t pid,
                                     lock_done_fn* callback, void* arg);

/* Releases orphans like lock_drop_orphans(), but only in one lockspace. */
LOCK_API int lock_drop_orphans_in(lock_client* client, const char* lockspace, uint32_t node,
                                  uint32_t pid);

/* A lock that is part of a deadlock. */
typedef struct lock_deadlock_lock {
  uint64_t session;
  uint64_t id; /* Identifies the lock within its client. */
  uint32_t node;
  uint32_t pid; /* 0 if unknown. */
  char command[256];
} lock_deadlock_lock;

typedef struct lock_deadlock_step {
  size_t size;              /* sizeof(lock_deadlock_step). Set it in the first element. */
  lock_deadlock_lock waits; /* The lock whose request or conversion is waiting. */
  enum lock_mode wants;     /* The mode that it is waiting for. */
  /* The lock that is held, or is ahead in the queue. Its owner is the waiter of the next step. */
  lock_deadlock_lock blocker;
  enum lock_mode has; /* The mode of the blocker. */
  char lockspace[65];
  size_t name_len;
  char name[256]; /* NUL-terminated. */
} lock_deadlock_step;

/* Returns the cycle that made the request or conversion `id` fail with DEADLOCK. For
 * lock_acquire_all(), pass the first id. An `id` of 0 selects the client's latest deadlock. Each
 * step waits for the next, and the last waits for the first. The call copies up to `count` steps
 * and returns the total number, without blocking. `steps` may be NULL if `count` is 0.
 *
 * Errors:
 *  - NOT_FOUND: the deadlock is not among the last 64, which the client keeps.
 */
LOCK_API int lock_deadlock(lock_client* client, uint64_t id, lock_deadlock_step* steps,
                           size_t count);

/* Formats the cycle of lock_deadlock() as one line for a log, NUL-terminated and truncated to
 * `size`. Returns its length without the NUL, or 0 if the deadlock is unknown. */
LOCK_API size_t lock_deadlock_text(lock_client* client, uint64_t id, char* text, size_t size);

#ifdef __cplusplus
}
#endif

#endif
