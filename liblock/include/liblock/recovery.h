/* Recovery of retained locks. In a retaining lockspace, the locks that a failed holder leaves
 * behind form a failure, and keep blocking until it is recovered (docs/concepts/retained-locks.md).
 *
 * A program that repairs data calls lock_repair_begin(), repairs what the adopted locks protect,
 * and calls lock_repair_commit() and lock_repair_close(). The other functions are the single steps.
 *
 * A NULL `lockspace` selects "default" unless stated otherwise. A call blocks for up to
 * answer_timeout_ms for each reply. Callbacks run in the calling thread before the call returns.
 *
 * Every call that takes a client can return:
 *  - NOT_QUORATE: the daemon has no quorum.
 *  - DAEMON_GONE: the daemon did not reply in time.
 *  - VERSION: the daemon's version is incompatible.
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - SYSTEM: the process is out of memory or file descriptors.
 *
 * Calls that change something can also return:
 *  - PERMISSION: the user may not administer the lockspace.
 *  - LOST: the session ended before the daemon replied.
 *  - LIMIT: a limit was reached.
 */
#ifndef LIBLOCK_RECOVERY_H
#define LIBLOCK_RECOVERY_H

#include <liblock/range.h>
#include <liblock/request.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The mark of a lockspace. The library fills in the fields that fit within `size`. */
typedef struct lock_retention_info {
  size_t size;      /* sizeof(lock_retention_info). */
  int retains;      /* If this is 0, the lockspace has no mark, and the other fields are 0 too. */
  int dead_writers; /* The write locks of a process that dies are retained too. */
  int repair;       /* Retained locks wait for a program that repairs the data. */
  int in_effect;    /* All cached locks have been recalled. */
  int exceptions;   /* Write locks that are released with LOCK_FLAG_ABORT are retained too. */
  int trust_exits;  /* A holder counts as harmless once its process has exited. */
  int members_only; /* Only programs on the members' machines can take locks. */
} lock_retention_info;

/* Reports whether a lockspace retains locks. Set info->size before the call. */
LOCK_API int lock_retention(lock_client* client, const char* lockspace, lock_retention_info* info);

/* Closes the client as lock_close() does, and states that all work under its locks has stopped for
 * good, including the work under locks that it has lost. Their failures then need no fencing. The
 * call also works while the daemon is down. It states nothing about a session in which the client
 * has asked for a persistent lock, and has an effect only on a node. */
LOCK_API void lock_close_stopped(lock_client* client);

enum lock_failure_cause {
  LOCK_CAUSE_LOST = 0,      /* The holder's lease ran out, or may have. */
  LOCK_CAUSE_STOPPED = 1,   /* Its lease ran out after an orderly stop of its daemon. */
  LOCK_CAUSE_REVOKED = 2,   /* An administrator revoked its session. */
  LOCK_CAUSE_EVICTED = 3,   /* A forced leave ended its session. */
  LOCK_CAUSE_DIED = 4,      /* It exited without releasing its locks, or aborted its work. */
  LOCK_CAUSE_COLD_START = 5 /* The cluster has forgotten all locks, so the failure has none. */
};

enum lock_failure_stage {
  LOCK_STAGE_LEASE = 0,   /* The holder's deadline and margin have not passed yet. */
  LOCK_STAGE_FENCING = 1, /* Nobody has confirmed that the holder is harmless. */
  LOCK_STAGE_REPAIR = 2   /* The locks can be adopted. */
};

/* A failure. All strings are NUL-terminated, and you may copy the struct. */
typedef struct lock_failure {
  size_t size; /* sizeof(lock_failure). Set it before lock_await_failure(). */
  uint64_t id;
  enum lock_failure_cause cause;
  enum lock_failure_stage stage;
  int harmless;    /* Nonzero if the holder is known to be harmless. */
  uint32_t since;  /* The Unix time of the failure, or 0 if it is unknown. */
  uint64_t holder; /* The holder's session. */
  uint32_t locks;  /* The number of locks that are still retained. */
  uint32_t node;   /* The node that served the holder last. */
  uint32_t uid;
  uint32_t pid; /* 0 if unknown. */
  char lockspace[65];
  char agent[256];  /* The holder's agent, or an empty string. */
  char caller[256]; /* The holder's name as an HTTP caller, or an empty string. */
  char label[256];
  char instance[65]; /* The instance of the holder's agent, or an empty string. */
} lock_failure;

/* Return 0 to continue. Any other value stops the listing, which returns that value. */
typedef int lock_failure_fn(const lock_failure* failure, void* arg);

/* Lists the failures in `lockspace`, oldest first. A NULL `lockspace` selects all lockspaces. */
LOCK_API int lock_failures(lock_client* client, const char* lockspace, lock_failure_fn* callback,
                           void* arg);

/* Waits until a failure in `lockspace` has reached `stage` or a later one, and gets the oldest such
 * failure. A NULL `lockspace` selects all lockspaces. The call asks the daemon ten times a second,
 * and keeps waiting while the daemon or the quorum is unavailable. A negative time-out waits
 * indefinitely, and 0 asks once. `stop` works as in lock_request, and may be NULL.
 *
 * Errors:
 *  - TIMEOUT: there was no such failure in time.
 *  - CANCELLED: `stop` was set, or lock_interrupt() was called.
 */
LOCK_API int lock_await_failure(lock_client* client, const char* lockspace,
                                enum lock_failure_stage stage, int timeout_ms, const int* stop,
                                lock_failure* failure);

/* A lock of a failure. The strings belong to the library, and are NUL-terminated. */
typedef struct lock_retained {
  size_t size; /* sizeof(lock_retained). */
  uint64_t failure;
  uint64_t id; /* Identifies the lock within its failure. */
  const char* lockspace;
  const char* name;
  size_t name_len;
  enum lock_mode mode;
  lock_range range;
  lock_grant grant; /* The adopted lock in a repair. It is zero in a listing. */
} lock_retained;

/* Return 0 to continue. `lock` is valid until the callback returns. */
typedef int lock_retained_fn(const lock_retained* lock, void* arg);

/* Lists the locks of a failure, except those that an access rule hides from this user.
 *
 * Errors:
 *  - NOT_FOUND: the lockspace has no such failure.
 */
LOCK_API int lock_retained_locks(lock_client* client, const char* lockspace, uint64_t failure,
                                 lock_retained_fn* callback, void* arg);

/* The reasons for which a failed holder can be harmless. */
enum lock_proof {
  LOCK_PROOF_HOLDER_STOPPED = 0, /* It has stopped, and nothing that it started can still write. */
  LOCK_PROOF_TOKENS_CHECKED = 1  /* The resource rejects its fencing tokens. */
};

/* States that the holder of a failure is harmless. Ringlock cannot verify this, and a false
 * statement can corrupt your data.
 *
 * Errors:
 *  - NOT_FOUND: the lockspace has no such failure.
 */
LOCK_API int lock_confirm_failure(lock_client* client, const char* lockspace, uint64_t failure,
                                  enum lock_proof proof);

/* Gets a ticket for lock_confirm_fencing(). Call it before you begin to fence the machine. */
LOCK_API int lock_fencing_ticket(lock_client* client, uint64_t* ticket);

/* States that a machine was fenced after `ticket` was issued. This covers the sessions that it had
 * at that time, in all lockspaces. Name either a node, with a NULL `agent`, or an agent, with a
 * `node` of 0. If the agent runs with an instance name, write "NAME/INSTANCE".
 *
 * Errors:
 *  - NOT_FOUND: the statement covers no session and no failure.
 *  - INVALID: the cluster has not issued this ticket.
 *  - PERMISSION: only root and the daemon's user may confirm fencing.
 */
LOCK_API int lock_confirm_fencing(lock_client* client, uint32_t node, const char* agent,
                                  uint64_t ticket);

/* Adopts one retained lock, with a higher fencing token and no owner. Only a release without
 * LOCK_FLAG_RETAIN frees it. If it ends in any other way, it is retained in a new failure. Programs
 * that race can each get some locks of a failure, so use lock_repair_begin() if you need them all.
 *
 * Errors:
 *  - BUSY: the failure has not reached the repair stage.
 *  - NOT_FOUND: the lock is no longer retained in this failure.
 */
LOCK_API int lock_adopt(lock_client* client, const lock_retained* lock, lock_grant* grant);

/* States that the data needs no further repair. This frees the remaining locks of the failure or,
 * after a cold start, opens the lockspace. In that case it also states that all earlier holders
 * have stopped, and is accepted in the fencing stage too.
 *
 * Errors:
 *  - BUSY: the failure has not reached the repair stage.
 *  - NOT_FOUND: the lockspace has no such failure.
 */
LOCK_API int lock_declare_recovered(lock_client* client, const char* lockspace, uint64_t failure);

/* A repair in progress, which holds all locks of a failure. One thread at a time may use it, and it
 * must be closed before its client. */
typedef struct lock_repair lock_repair;

/* Waits until a failure in `lockspace` is ready for repair, and adopts all its locks. A `failure`
 * of 0 selects the oldest one that no other program is repairing. `timeout_ms` and `stop` work as
 * in lock_await_failure(). After an error, *repair is NULL and no retained lock has been freed.
 *
 * If several programs race, exactly one gets all the locks. While it adopts them, it holds the lock
 * "ringlock.repair/ID" in the lockspace, so access rules must allow that name. If it fails halfway,
 * the next repair gets both the adopted and the remaining locks.
 *
 * The failure of a cold start is ready once its holders have been confirmed to be harmless. It has
 * no locks, so check all data. Use LOCK_FLAG_RECOVERY for the locks that you need meanwhile.
 *
 * Errors:
 *  - TIMEOUT: no failure became available in time.
 *  - NOT_FOUND: the given failure does not exist, or another program has adopted its locks.
 *  - CANCELLED: `stop` was set, or lock_interrupt() was called.
 */
LOCK_API int lock_repair_begin(lock_client* client, const char* lockspace, uint64_t failure,
                               int timeout_ms, const int* stop, lock_repair** repair);

/* Returns the failure as it was when the repair began. It is valid until the repair is closed. */
LOCK_API const lock_failure* lock_repair_failure(const lock_repair* repair);

/* Returns the adopted lock at `index`, or NULL if there are no more. It is valid until the repair
 * is closed. Do not release it yourself. */
LOCK_API const lock_retained* lock_repair_lock(const lock_repair* repair, size_t index);

/* Works like lock_valid_for_ns() for all locks of the repair. Check it before each write. */
LOCK_API uint64_t lock_repair_valid_for_ns(const lock_repair* repair);

/* States that the data is repaired. This frees the locks and, after a cold start, opens the
 * lockspace. The locks are freed one by one, so a crash can leave some of them to another repair.
 *
 * Errors:
 *  - LOST: the locks were lost, and are retained again.
 *  - NOT_HELD: the function has already been called for this repair.
 */
LOCK_API int lock_repair_commit(lock_repair* repair);

/* Ends a repair without blocking. Locks that lock_repair_commit() has not freed are retained in a
 * new failure, which is ready once the client has no other lock from before in that lockspace. Its
 * cause is LOCK_CAUSE_DIED unless the locks were lost. `repair` may be NULL. */
LOCK_API void lock_repair_close(lock_repair* repair);

#ifdef __cplusplus
}
#endif

#endif
