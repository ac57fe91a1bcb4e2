/* A stream of lock events for operators, monitoring and scripts. It reports the changes that the
 * daemon applies to its table, in the order in which all daemons apply them. An event may be out of
 * date when it arrives, and events can be dropped, which the stream reports. A watch is therefore
 * no substitute for holding a lock.
 */
#ifndef LIBLOCK_WATCH_H
#define LIBLOCK_WATCH_H

#include <liblock/lock.h>
#include <liblock/lockspace.h>
#include <liblock/query.h>
#include <liblock/request.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The kinds of events. LOCK_WATCH_RESYNC and LOCK_WATCH_LOST cannot be filtered out. */
enum lock_watch_kind {
  LOCK_WATCH_GRANTED = 0,
  LOCK_WATCH_CONVERTED = 1,
  LOCK_WATCH_WAITS = 2,     /* A request or conversion was queued. */
  LOCK_WATCH_CANCELLED = 3, /* It left the queue without a grant. See `reason`. */
  LOCK_WATCH_DENIED = 4,    /* It was refused without being queued. See `reason`. */
  LOCK_WATCH_RELEASED = 5,  /* A lock was released, or freed after its session ended. */
  LOCK_WATCH_DEADLOCK = 6,
  LOCK_WATCH_SESSION = 7,
  LOCK_WATCH_LOCKSPACE = 8,     /* Members changed, or the locks of failed ones were freed. */
  LOCK_WATCH_CONFIGURATION = 9, /* The ring changed. */
  LOCK_WATCH_QUORUM = 10,       /* Sent at the start, and when the daemon's state changes. */
  /* The stream starts here, and earlier events were not reported. This is sent again after a
   * reconnect, or when the daemon has loaded another table. */
  LOCK_WATCH_RESYNC = 11,
  LOCK_WATCH_LOST = 12 /* `lost` events were dropped, because the program read too slowly. */
};

/* Bits of lock_watch_options.kinds. */
#define LOCK_WATCH_BIT(kind) (1u << (kind))

enum lock_watch_session_change {
  LOCK_WATCH_OPENED = 0,
  LOCK_WATCH_RESUMED = 1,
  /* The session has lost its daemon or connection. It keeps its locks while the cluster waits for
   * its lease to expire. */
  LOCK_WATCH_ORPHANED = 2,
  LOCK_WATCH_CLOSED = 3, /* The client closed the session, or its process exited. */
  LOCK_WATCH_EXPIRED = 4 /* The wait for the lease has ended. */
};

/* An event, which is valid only during the callback. The library sets `size`. Fields that do not
 * apply to `kind` are 0. */
typedef struct lock_watch_event {
  size_t size;
  enum lock_watch_kind kind;
  /* The Unix time, or 0 if unknown. It comes from the node that submitted the operation or, for the
   * last four kinds, from the watched daemon. */
  uint32_t second;

  /* The fields from here to `reason` apply to the kinds GRANTED to RELEASED. */
  lock_bytes lockspace; /* This one also applies to LOCKSPACE. */
  lock_bytes name;
  enum lock_mode mode;  /* The granted or released mode, or else the requested mode. */
  enum lock_mode wants; /* The mode that is or was waited for. */
  uint64_t token;       /* 0 if nothing is held. */
  int reason;           /* An enum lock_error. */

  /* The fields from here to `command` identify the client, for GRANTED to RELEASED and for SESSION.
   * For DEADLOCK, `session` and `request` identify the victim. */
  uint64_t session;
  uint64_t request; /* The number of the acquire request. */
  uint32_t node;    /* 0 if the node, pid, uid and command are unknown. */
  uint32_t pid;
  uint32_t uid;
  lock_bytes command;

  const lock_deadlock_step* steps; /* For DEADLOCK. */
  size_t steps_len;
  enum lock_watch_session_change change; /* For SESSION. */

  /* The fields from here to `failed_len` apply to LOCKSPACE. */
  uint64_t generation;
  int recovered;                        /* Nonzero if no locks of failed members remain. */
  const lock_lockspace_member* members; /* Empty after the last member has left. */
  size_t members_len;
  const lock_lockspace_member* failed;
  size_t failed_len;

  /* The fields from here to `joined_len` apply to CONFIGURATION. */
  int transitional;
  uint64_t ring_sequence;
  uint32_t ring_representative;
  uint64_t ring_nonce;
  const uint32_t* nodes;
  size_t nodes_len;
  const uint32_t* left;
  size_t left_len;
  const uint32_t* joined;
  size_t joined_len;

  /* The fields from here to `state` apply to QUORUM. */
  int primary; /* Nonzero if locks can be granted. */
  uint64_t epoch;
  uint32_t votes;
  uint32_t quorum;
  lock_bytes state; /* One word, as in lock_status(). */

  uint64_t lost; /* For LOST: the number of dropped events. */
} lock_watch_event;

typedef struct lock_watch_options {
  size_t size;    /* sizeof(lock_watch_options). */
  uint32_t kinds; /* LOCK_WATCH_BIT of each wanted kind, or 0 for all kinds. */

  /* `lockspace` and `name` filter the kinds GRANTED to DEADLOCK, and `lockspace` also filters
   * LOCKSPACE. Other kinds are not affected. A NULL `lockspace` selects all lockspaces, and a NULL
   * `name` of length 0 selects all names. */
  const char* lockspace;
  const void* name;
  size_t name_len;
  int prefix; /* If nonzero, match all names that start with `name`. */

  /* After this long without an event, the callback runs with NULL. 0 disables this. */
  int idle_ms;

  /* An optional cancellation flag. To make the watch return CANCELLED, set *stop to a nonzero value
   * and call lock_wake(). */
  const int* stop;
} lock_watch_options;

/* Receives an event, or NULL when idle_ms has elapsed. Return 0 to continue. Any other value stops
 * the watch, which returns that value. The callback may use the client, but must not call
 * lock_watch(). */
typedef int lock_watch_fn(lock_client* client, const lock_watch_event* event, void* arg);

/* Reports events in the calling thread, and blocks until the callback stops the watch. `options`
 * may be NULL. The watch also works without a quorum. If the daemon goes down, the call waits for
 * it, and the stream resumes with RESYNC. Use idle_ms to limit that wait.
 *
 * A client can have one watch at a time, and a daemon serves 64. If the callback is slow, the
 * daemon buffers up to 128 KiB and the library up to 4096 events. Further events are dropped, and a
 * LOST event gives their number.
 *
 * Errors:
 *  - LIMIT: a limit was reached.
 *  - INVALID: an argument is out of range.
 *  - PERMISSION: the user lacks permission.
 *  - FORKED: the handle belongs to the parent process.
 *  - VERSION: the daemon's version is incompatible.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_watch(lock_client* client, const lock_watch_options* options,
                        lock_watch_fn* callback, void* arg);

#ifdef __cplusplus
}
#endif

#endif
