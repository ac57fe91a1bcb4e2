/* The C interface to cluster locks. This complete program acquires and releases a lock:

#include <liblock/lock.h>
#include <stdio.h>

int main(void) {
  lock_client* client;
  lock_grant grant;
  int error = lock_connect(NULL, &client);
  if (!error) error = lock_acquire(client, NULL, "jobs", 4, LOCK_MODE_EX, -1, &grant);
  if (!error) printf("held, with fencing token %llu\n", (unsigned long long)grant.token);
  if (!error) error = lock_release(client, &grant);
  if (error) fprintf(stderr, "%s\n", lock_strerror(error));
  lock_close(client);
  return error != 0;
}

 * A program can work for any length of time between calls, because a background thread renews its
 * locks. The thread runs only while the client holds or waits for something. It never calls your
 * code, and it blocks all signals.
 *
 * A lock can still be lost, for example if the local daemon dies or the machine is cut off from the
 * cluster. Each lock therefore has a deadline, which is extended as long as the daemon responds.
 * By default, a lock survives an outage of about one second. If the work must survive a longer one,
 * set lease_ms in lock_options.
 *  - Call lock_is_held() before each action that the lock protects. It reads the clocks in the
 *    calling thread, so the result is correct even after the program has been suspended.
 *  - Poll lock_lost_fd() to be notified of a loss while you wait or work.
 *  - Pass the fencing token to the protected resource, and have the resource reject tokens below
 *    the highest that it has seen. This is safe even if the whole machine freezes.
 *
 * A lost lock is never restored. Acquire it again, and assume that other programs have held it in
 * the meantime.
 *
 * A hung program keeps its locks until it exits, unless it has set silence_ms in lock_options.
 * `lockctl show NAME` reports when a holder last called the library. To free its lock, terminate
 * the process or use `lockctl revoke`.
 *
 * A program with an event loop calls lock_dispatch() when lock_fd() is readable or
 * lock_timeout_ms() has elapsed. Callbacks run only in that call. A program that dispatches
 * continuously can disable the background thread with no_thread in lock_options, or with
 * LIBLOCK_NO_THREAD=1 in the environment. It then loses its locks if it makes no call for one lease
 * period (2 s).
 *
 * Threads: any thread may call any function at any time, except that lock_close() must be the last
 * call.
 *
 * Signals: only lock_interrupt() and lock_wake() may be called from a signal handler. Blocking
 * calls continue after a signal unless the handler calls lock_interrupt().
 *
 * Fork: the parent keeps its locks, and the child holds none. Calls in the child return
 * LOCK_ERROR_FORKED, but the child may pass its copy of the client to lock_close(). When the parent
 * exits, its locks are released as soon as the last copy of the connection is closed. If a child
 * keeps running without calling exec or lock_close(), they are released when the lease expires.
 *
 * Exec: the connection is closed, which releases all locks. To hold a lock while another program
 * runs, start that program as a child process or use `lockctl run`.
 *
 * Errors: unless stated otherwise, a function that returns int returns 0 on success and a negative
 * enum lock_error on failure. Lists of errors omit the common prefix of the names.
 *
 * See liblock/request.h for conversions, value blocks, notifications, multi-lock requests and
 * deadlocks, liblock/range.h for byte ranges, liblock/recovery.h for retained locks,
 * liblock/lockspace.h for lockspace membership, liblock/barrier.h for barriers, and
 * liblock/query.h for queries.
 *
 * This header requires C99 or C++11. The ABI stays backward compatible, because structs that can
 * grow carry their size.
 */
#ifndef LIBLOCK_LOCK_H
#define LIBLOCK_LOCK_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define LOCK_API __attribute__((visibility("default")))

/* A connection to the daemon, and its session. The session survives reconnects. */
typedef struct lock_client lock_client;

/* Lock modes. Most programs need only LOCK_MODE_EX (exclusive) and LOCK_MODE_PR (shared by
 * readers). Two locks can be held together if their modes are compatible:
 *  - NL (null) is compatible with all modes.
 *  - CR (concurrent read) is compatible with all modes except EX.
 *  - CW (concurrent write) is compatible with NL, CR and CW.
 *  - PR (protected read) is compatible with NL, CR and PR.
 *  - PW (protected write) is compatible with NL and CR.
 *  - EX (exclusive) is compatible with NL.
 */
enum lock_mode {
  LOCK_MODE_NL = 0, /* Null: it conflicts with no mode. */
  LOCK_MODE_CR = 1, /* Concurrent read: it conflicts only with EX. */
  LOCK_MODE_CW = 2, /* Concurrent write: it conflicts with PR, PW and EX. */
  LOCK_MODE_PR = 3, /* Protected read, or shared: it conflicts with CW, PW and EX. */
  LOCK_MODE_PW = 4, /* Protected write: it allows only NL and CR. */
  LOCK_MODE_EX = 5  /* Exclusive: it allows only NL. */
};

enum lock_error {
  LOCK_ERROR_BUSY = -1,         /* The lock is not available, and the call does not wait. */
  LOCK_ERROR_TIMEOUT = -2,      /* The time-out expired. */
  LOCK_ERROR_CANCELLED = -3,    /* The request was cancelled. */
  LOCK_ERROR_NOT_QUORATE = -4,  /* The daemon has no quorum. Try later or on another node. */
  LOCK_ERROR_NO_DAEMON = -5,    /* No daemon is listening. Check lockd and the socket path. */
  LOCK_ERROR_DAEMON_GONE = -6,  /* The daemon is not responding. The library keeps trying. */
  LOCK_ERROR_LOST = -7,         /* The lock was lost: its lease expired or its session ended. */
  LOCK_ERROR_NOT_HELD = -8,     /* The lock or request does not exist. */
  LOCK_ERROR_INVALID = -9,      /* A name or another argument is out of range. */
  LOCK_ERROR_LIMIT = -10,       /* A limit was reached. lock_advice() reports which one. */
  LOCK_ERROR_PERMISSION = -11,  /* The socket or the daemon denies this user access. */
  LOCK_ERROR_VERSION = -12,     /* The versions of daemon and library are incompatible. */
  LOCK_ERROR_PROTOCOL = -13,    /* The peer on the socket does not follow the protocol. */
  LOCK_ERROR_FORKED = -14,      /* The client belongs to the parent process. */
  LOCK_ERROR_SYSTEM = -15,      /* The process is out of memory or file descriptors. */
  LOCK_ERROR_TRY_AGAIN = -16,   /* A buffer is temporarily full (liblock/evs.h). */
  LOCK_ERROR_TOO_SLOW = -17,    /* The program dispatched too slowly (liblock/evs.h). */
  LOCK_ERROR_NOT_JOINED = -18,  /* The group or lockspace has not been joined. */
  LOCK_ERROR_STALE = -19,       /* The fence has seen a higher token (liblock/fence.h). */
  LOCK_ERROR_IN_USE = -20,      /* The fence or its file is in use (liblock/fence.h). */
  LOCK_ERROR_DAMAGED = -21,     /* The fence file is damaged (liblock/fence.h). */
  LOCK_ERROR_FILE = -22,        /* The fence file is missing or unusable (liblock/fence.h). */
  LOCK_ERROR_DEADLOCK = -23,    /* Waiting would deadlock. lock_deadlock() returns the cycle. */
  LOCK_ERROR_IN_PROGRESS = -24, /* The lock is still waiting or being converted. */
  LOCK_ERROR_NOT_FOUND = -25,   /* The lockspace, barrier, failure or other object is unknown. */
  LOCK_ERROR_EXISTS = -26,      /* This node has already joined the lockspace. */
  LOCK_ERROR_BROKEN = -27,      /* The barrier was broken. Its outcome gives the reason. */
  LOCK_ERROR_DIFFERENT = -28,   /* The barrier already exists with different settings. */
  LOCK_ERROR_TRANSFER = -29     /* A state transfer has failed (liblock/group.h). */
};

/* Returns a static message for an error code, or for 0. It never returns NULL or blocks. */
LOCK_API const char* lock_strerror(int error);

typedef struct lock_options {
  size_t size; /* sizeof(lock_options). */

  /* The daemon's socket. NULL selects LOCKD_SOCKET from the environment, or else
   * /run/lockd/lockd.sock. You can list up to 8 daemons of one cluster, separated by ':'. If the
   * connection is lost, the session resumes at the next daemon that accepts it, and keeps its locks
   * if that happens within the lease. The client does not leave a daemon that is suspended or has
   * no quorum. */
  const char* socket_path;

  /* The label that identifies the holder in listings, truncated to 64 bytes. NULL selects the
   * name of the program, and of its script, without arguments. */
  const char* command;

  /* How long lock_connect(), lock_try(), lock_release() and queries wait for the daemon's reply. 0
   * selects the default of 5000. */
  int answer_timeout_ms;

  /* If nonzero, the client opens no session and can only make queries (liblock/query.h). Such a
   * client can connect without a quorum. */
  int query_only;

  /* If nonzero, lock_connect() returns NOT_QUORATE as soon as the daemon reports that it has no
   * quorum, instead of waiting for one. */
  int quorum_now;

  int unused; /* Ignored, because programs may leave it uninitialised. */

  /* If nonzero, the library starts no background thread and renews locks only during its calls.
   * Setting LIBLOCK_NO_THREAD in the environment to anything but 0 does the same for all clients.
   */
  int no_thread;

  /* The locks are lost if the program makes no call on this client for this many milliseconds. 0
   * means no limit. lock_is_held() and lock_valid_for_ns() count as calls, and a blocking call
   * counts until it returns. */
  int silence_ms;

  /* If nonzero, the client uses no cached locks ("rights"). Each lock is then replicated to all
   * nodes before it is granted, so it survives if the daemon is killed. By default the daemon may
   * grant locally a lock that its node uses repeatedly, which is several times faster
   * (docs/concepts/locks.md). */
  int no_rights;

  /* The session's lease in milliseconds, at most 600000. 0 selects the node's lease, which is 2 s
   * by default, and a shorter lease is raised to that. The locks survive an outage of about the
   * lease minus three seconds. In return, others wait for the whole lease if this machine fails,
   * and a client with a longer lease than its node uses no cached locks. A lease above the
   * cluster's lease_max_ms is refused (leases.md). */
  int64_t lease_ms;

  /* Like lease_ms, but the client accepts a shorter lease if the cluster allows no more. It is used
   * only if lease_ms is 0. lock_lease_ms() returns the result. */
  int64_t preferred_lease_ms;
} lock_options;

/* Connects to the daemon and opens a session. `options` may be NULL to use the defaults. The call
 * blocks for up to answer_timeout_ms, and sets *client to NULL on failure. Once connected, the
 * library reconnects and resumes the session automatically.
 *
 * Errors:
 *  - NO_DAEMON: no daemon is listening on the socket. This is reported immediately.
 *  - PERMISSION: the user lacks permission.
 *  - NOT_QUORATE: the daemon has no quorum.
 *  - DAEMON_GONE: the daemon did not reply in time.
 *  - LIMIT: a limit was reached.
 *  - VERSION: the daemon's version is incompatible; lock_advice() gives the remedy.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - INVALID: an option is out of range, or lease_ms exceeds the cluster's limit.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_connect(const lock_options* options, lock_client** client);

/* Returns the lease in milliseconds that the cluster has granted for lease_ms or
 * preferred_lease_ms, or 0 if neither was set. The call never blocks. If the client later has to
 * open a new session and the cluster no longer allows lease_ms, its calls fail with INVALID. */
LOCK_API uint64_t lock_lease_ms(lock_client* client);

/* Closes the session and releases its locks, at the latest when the daemon sees the connection
 * close. The call blocks only while a lock_release_nowait() is unconfirmed. No other call on the
 * client may be in progress. Pending callbacks are discarded. `client` may be NULL. */
LOCK_API void lock_close(lock_client* client);

/* Returns a file descriptor to poll. Call lock_dispatch() when it is readable or when
 * lock_timeout_ms() has elapsed. The descriptor stays the same for the lifetime of the client, even
 * while the daemon is down. Do not read or close it. */
LOCK_API int lock_fd(lock_client* client);

/* Returns the number of milliseconds, rounded up, until lock_dispatch() must be called, or -1 if no
 * timer is pending. Call it again before each poll. */
LOCK_API int lock_timeout_ms(lock_client* client);

/* Performs pending reads, writes, keep-alives and reconnects, and runs pending callbacks in the
 * calling thread. No internal mutex is held during a callback, so it may call any function except
 * lock_close(). The call never blocks. A missing daemon or quorum is not an error.
 *
 * Errors:
 *  - FORKED: the handle belongs to the parent process.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - VERSION: the daemon's version is incompatible.
 */
LOCK_API int lock_dispatch(lock_client* client);

/* A granted lock. The library fills it in, and you may copy it. */
typedef struct lock_grant {
  uint64_t id; /* Identifies the lock within this client. */
  /* The fencing token. It is unique and higher than the token of every earlier holder in a
   * conflicting mode, even after a restart of the whole cluster. */
  uint64_t token;
} lock_grant;

/* Acquires the lock `name` (1 to 255 arbitrary bytes) in `lockspace` (a string of 1 to 64 bytes, or
 * NULL for "default"). The call blocks for up to timeout_ms, even while the daemon or the quorum is
 * unavailable. A negative time-out waits indefinitely, and 0 behaves like lock_try(). Requests are
 * granted in order of arrival, and each grant is a separate lock.
 *
 * For deadlock detection, the calling thread owns the lock. If the thread would wait, directly or
 * through waiters in any process, for a lock that it acquired itself, the call fails immediately,
 * even with a finite time-out. If another thread will release the lock, acquire it with
 * lock_acquire_with() and LOCK_OWNER_NONE instead (liblock/request.h).
 *
 * Errors:
 *  - TIMEOUT: the lock was still held when the time-out expired.
 *  - NOT_QUORATE: the daemon had no quorum when the time-out expired.
 *  - DAEMON_GONE: the daemon was not responding when the time-out expired.
 *  - LOST: the lock was granted, but its lease expired before the client saw the grant.
 *  - DEADLOCK: waiting would deadlock. Pass grant->id to lock_deadlock() to get the cycle.
 *  - CANCELLED: lock_interrupt() was called.
 *  - PERMISSION: the user lacks permission.
 *  - INVALID: an argument is out of range.
 *  - LIMIT: a limit was reached.
 *  - FORKED: the handle belongs to the parent process.
 *  - VERSION: the daemon's version is incompatible.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_acquire(lock_client* client, const char* lockspace, const void* name,
                          size_t name_len, enum lock_mode mode, int timeout_ms, lock_grant* grant);

/* Acquires a lock like lock_acquire(), but does not queue for it. The call blocks for up to
 * answer_timeout_ms for the daemon's reply. It reports these errors without waiting:
 *  - BUSY: the lock is held, or other requests are waiting for it.
 *  - NOT_QUORATE: the daemon knows that it has no quorum.
 */
LOCK_API int lock_try(lock_client* client, const char* lockspace, const void* name, size_t name_len,
                      enum lock_mode mode, lock_grant* grant);

/* Releases a lock. The lock counts as released from the start of the call, which blocks for up to
 * answer_timeout_ms for the daemon's confirmation.
 *
 * Errors:
 *  - LOST: the lock had already been lost.
 *  - DAEMON_GONE: the daemon has not confirmed yet. The library keeps trying.
 *  - NOT_QUORATE: the daemon has no quorum. The library keeps trying.
 *  - NOT_HELD: the grant is unknown or was already released.
 *  - IN_PROGRESS: the lock is being converted (liblock/request.h).
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_release(lock_client* client, const lock_grant* grant);

/* Returns the number of nanoseconds for which the lock is guaranteed to remain held. The result is
 * 0 if the lock is not held, and in a forked child. The call only reads the clocks, so it never
 * blocks or contacts the daemon. A time daemon can slow the system's timers by a tenth, so set a
 * timer to at most nine tenths of the result. */
LOCK_API uint64_t lock_valid_for_ns(lock_client* client, const lock_grant* grant);

/* Returns 1 if lock_valid_for_ns() is greater than zero, and 0 otherwise. */
LOCK_API int lock_is_held(lock_client* client, const lock_grant* grant);

/* The health of a lock. A lock in JEOPARDY is held but is not being renewed, because the daemon is
 * not responding or has no quorum. Unless the daemon recovers, the lock is lost when
 * lock_valid_for_ns() reaches zero. Finish the current work, and do not start more. */
typedef enum lock_health_state {
  LOCK_HEALTH_LOST = 0,     /* Lost, released, or never granted. */
  LOCK_HEALTH_JEOPARDY = 1, /* The lock is still held, but its renewal is overdue. */
  LOCK_HEALTH_HELD = 2
} lock_health_state;

/* Returns the current enum lock_health_state without blocking. In a forked child it is LOST. */
LOCK_API int lock_health(lock_client* client, const lock_grant* grant);

/* Returns a file descriptor that becomes readable when this client loses a lock, and stays readable
 * until lock_next_lost() returns 0. It works without lock_dispatch(), and stays the same for the
 * lifetime of the client. Any thread may poll it. Do not read or close it.
 *
 * A kernel timer makes it readable even while the library does not run, because the process is
 * stopped or has set no_thread. That timer allows for a slewed clock, so it can fire up to a tenth
 * of the lease early. lock_next_lost() then returns 0 and sets it again.
 *
 * Errors:
 *  - SYSTEM: the process is out of file descriptors.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_lost_fd(lock_client* client);

/* Removes the next entry from the list of lost locks, stores it in *grant and returns 1. Returns 0
 * if the list is empty. The list keeps the last 4,000,000 losses. The call never blocks.
 *
 * Errors:
 *  - SYSTEM: the process is out of memory. lock_is_held() still works.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_next_lost(lock_client* client, lock_grant* grant);

/* If an administrator has revoked the lock, copies a sentence that says so into `text`,
 * NUL-terminated and truncated to `size`, and returns its length without the NUL. Otherwise it
 * returns 0. A revoked lock is in jeopardy until its deadline, and is then lost. The library
 * remembers the last revocation. The call never blocks. */
LOCK_API size_t lock_revocation(lock_client* client, const lock_grant* grant, char* text,
                                size_t size);

/* Interrupts waits from another thread or a signal handler. After a call with nonzero `on`, current
 * and future waits of this client for a lock, conversion or barrier return CANCELLED, until the
 * function is called with 0. Releases, tries and queries are not affected. A lock that is granted
 * despite the interruption is released. The function is async-signal-safe. */
LOCK_API void lock_interrupt(lock_client* client, int on);

/* Makes waiting calls check the `stop` flag of their request (liblock/request.h). The function is
 * async-signal-safe. */
LOCK_API void lock_wake(lock_client* client);

/* Returns the fencing token of a grant. */
LOCK_API uint64_t lock_token(const lock_grant* grant);

/* Sets the callback for lost locks, or removes it if `callback` is NULL. It runs in lock_dispatch()
 * once for each lost lock, before all other pending callbacks. If the session has ended too, it
 * then runs once more with a NULL grant, and the library opens a new session. */
typedef void lock_lost_fn(lock_client* client, const lock_grant* grant, void* arg);
LOCK_API int lock_on_lost(lock_client* client, lock_lost_fn* callback, void* arg);

/* Sets the callback for jeopardy (see lock_health()), or removes it if `callback` is NULL. It runs
 * in lock_dispatch(), with 1 when the client's locks enter jeopardy and with 0 when they leave it.
 * Only the last change between two dispatches is reported. Losses are reported only to the
 * lock_on_lost() callback, which runs first.
 *
 * Errors:
 *  - FORKED: the handle belongs to the parent process.
 */
typedef void lock_jeopardy_fn(lock_client* client, int in_jeopardy, void* arg);
LOCK_API int lock_on_jeopardy(lock_client* client, lock_jeopardy_fn* callback, void* arg);

/* Receives the result of an asynchronous call, exactly once, in lock_dispatch(). `error` is what
 * the blocking form would return. `grant` is set after a successful acquisition. */
typedef void lock_done_fn(lock_client* client, int error, const lock_grant* grant, void* arg);

enum lock_flag {
  LOCK_FLAG_TRY = 1 /* Fail instead of waiting in the queue. */
};

/* Requests a lock and returns immediately. On success the callback runs later, and *request
 * identifies the request for lock_cancel(). `request` may be NULL. On failure the callback does not
 * run. The request keeps waiting while the daemon or the quorum is unavailable, except that a try
 * completes with NOT_QUORATE.
 *
 * Errors:
 *  - INVALID: an argument is out of range.
 *  - LIMIT: a limit was reached.
 *  - FORKED: the handle belongs to the parent process.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_acquire_async(lock_client* client, const char* lockspace, const void* name,
                                size_t name_len, enum lock_mode mode, unsigned flags,
                                lock_done_fn* callback, void* arg, uint64_t* request);

/* Cancels a waiting request or conversion. Its callback still runs, either with CANCELLED or with a
 * result that the cluster decided first, which can be a grant.
 *
 * Errors:
 *  - NOT_HELD: the request is unknown or has already completed.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_cancel(lock_client* client, uint64_t request);

/* Releases a lock and returns immediately. The lock counts as released from the start of the call.
 * `callback` may be NULL, and does not run if the call fails.
 *
 * Errors:
 *  - NOT_HELD: the grant is unknown or was already released.
 *  - LOST: the lock had already been lost.
 *  - IN_PROGRESS: the lock is being converted.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_release_async(lock_client* client, const lock_grant* grant,
                                lock_done_fn* callback, void* arg);

enum lock_client_state {
  LOCK_STATE_CONNECTING = 0,  /* The daemon is down or has not replied yet. */
  LOCK_STATE_NOT_QUORATE = 1, /* The client is connected, but no locks can be granted. */
  LOCK_STATE_READY = 2
};

/* Returns the last known enum lock_client_state without blocking.
 *
 * Errors:
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_state(lock_client* client);

/* Copies the explanation of the last INVALID, LIMIT, PERMISSION, VERSION, NO_DAEMON or SYSTEM error
 * into `text`, NUL-terminated and truncated to `size`. Returns its length without the NUL. The text
 * is empty if there is no explanation. If `client` is NULL, it explains the last failure of
 * lock_connect() in this thread. The call never blocks. */
LOCK_API size_t lock_advice(lock_client* client, char* text, size_t size);

#ifdef __cplusplus
}
#endif

#endif
