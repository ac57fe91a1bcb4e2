/* A barrier makes several programs wait until all of them have arrived, and reports the same
 * outcome to each of them exactly once (barriers.md). This code waits until three participants
 * have arrived:

    lock_barrier barrier = {sizeof(barrier)};
    barrier.name = "loaded";
    barrier.name_len = 6;
    barrier.parties = 3;
    error = lock_barrier_wait(client, &barrier, NULL, 0, -1, NULL);

 * A client counts as one participant, however many threads it has. A second arrival at the same
 * barrier returns IN_PROGRESS while the first is waiting. The rules of liblock/lock.h for threads,
 * losses and dispatching apply. While the daemon is down or has no quorum, no participant is
 * released or notified. Calls keep waiting, and the library repeats their requests. If the session
 * is lost, its calls return LOST, and the other participants see it as dead.
 *
 * Each use of a barrier is called a generation, and a break ends it. If a participant's death broke
 * it, parties that arrive late get BROKEN, with the same list of deaths but a separate generation
 * number. Participants that then arrive again start the next generation together. The cluster
 * remembers the break until the last client that was notified of it is gone. After a time-out or a
 * cancellation, the next arrival starts a new generation. Set patience_ms if a party must not wait
 * for others that have already moved on.
 *
 * Every call can return:
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 *  - SYSTEM: the process is out of memory or file descriptors.
 *  - LIMIT: the client has 64 pending or uncollected outcomes or 64 unanswered barrier operations,
 *    or the cluster has reached a limit. See lock_advice() and lock_barrier_uses().
 *  - PERMISSION: the user has no access to the lockspace.
 *
 * Blocking calls can also return:
 *  - DAEMON_GONE: the daemon did not reply in time.
 *  - NOT_QUORATE: the daemon has no quorum.
 *  - VERSION: the daemon's version is incompatible.
 *  - PROTOCOL: the daemon sent an invalid reply.
 */
#ifndef LIBLOCK_BARRIER_H
#define LIBLOCK_BARRIER_H

#include <liblock/lock.h>
#include <liblock/query.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The maximum size in bytes of the value that a participant passes to the others. */
#define LOCK_BARRIER_VALUE_MAX 256

/* The maximum number of deaths that an outcome lists. Later ones are only counted. */
#define LOCK_BARRIER_LOST_MAX 64

enum lock_barrier_unit {
  LOCK_BARRIER_SESSIONS = 0, /* `parties` clients must arrive. */
  LOCK_BARRIER_NODES = 1     /* Clients from `parties` different nodes must arrive. */
};

/* What happens when a participant dies, which means that its process or session ends or, with the
 * unit NODES, that a member node of the lockspace fails. In a barrier for all members, the death of
 * a member that has not arrived yet also counts. */
enum lock_barrier_on_death {
  LOCK_BARRIER_BREAK = 0,  /* All participants get BROKEN and the list of deaths. */
  LOCK_BARRIER_SHRINK = 1, /* The barrier stops waiting for it. `parties` must be 0. */
  LOCK_BARRIER_WAIT = 2    /* The barrier waits for a replacement. */
};

enum lock_barrier_flag {
  /* A double barrier. Released participants are inside it until they call lock_barrier_leave(),
   * which returns when all of them have left. */
  LOCK_BARRIER_TWO_STEPS = 1,
  /* Keep the barrier until lock_barrier_delete(), even without participants. Otherwise it is
   * removed when its generation ends, and the next arrival creates it again. */
  LOCK_BARRIER_KEEP = 2
};

/* The name and settings of a barrier. The first arrival creates the barrier. Later arrivals must
 * give the same settings, except for KEEP and patience_ms, which the first one determines. Zero
 * selects the default for each field. */
typedef struct lock_barrier {
  size_t size;           /* sizeof(lock_barrier). */
  const char* lockspace; /* A string of 1 to 64 bytes, or NULL for "default". */
  const void* name;      /* 1 to 255 arbitrary bytes. */
  size_t name_len;
  /* The number of participants, up to 4,096. 0 means all current members of the lockspace
   * (liblock/lockspace.h). */
  unsigned parties;
  enum lock_barrier_unit unit;
  enum lock_barrier_on_death on_death;
  unsigned flags; /* Bits of enum lock_barrier_flag. */
  /* The time-out of a step, which the daemons measure from its first arrival. When it expires, the
   * barrier breaks for all participants. 0 means no limit. */
  unsigned patience_ms;
} lock_barrier;

enum lock_barrier_step { LOCK_BARRIER_ENTER = 0, LOCK_BARRIER_LEAVE = 1 };

enum lock_barrier_ending {
  LOCK_BARRIER_RELEASED = 0,
  LOCK_BARRIER_DIED = 1, /* This and the following values mean that the barrier broke. */
  LOCK_BARRIER_TIMED_OUT = 2,
  LOCK_BARRIER_CANCELLED = 3,
  LOCK_BARRIER_DELETED = 4
};

typedef struct lock_barrier_member {
  uint64_t session; /* The session id, which is never reused. */
  uint32_t node;    /* The node through which the participant arrived. */
  const void* value;
  size_t value_len;
} lock_barrier_member;

typedef struct lock_barrier_lost {
  uint64_t session; /* 0 if a whole node failed. */
  uint32_t node;
} lock_barrier_lost;

/* The outcome of a step, which is the same for all of its participants. */
typedef struct lock_barrier_outcome {
  size_t size; /* Set by the library. */
  enum lock_barrier_ending ending;
  enum lock_barrier_step step;
  /* Identifies this use of the barrier. It comes from the counter of fencing tokens, so it is
   * unique, increases, and can serve as a fencing token. */
  uint64_t generation;
  uint64_t self;          /* This client's session in `members`. */
  uint64_t ring_sequence; /* The ring configuration in which the outcome was decided. */
  uint32_t ring_node;
  uint64_t ring_nonce;
  /* The generation of the lockspace (lock_lockspace_info.generation), or 0 if no node has joined
   * it. */
  uint64_t membership;
  const lock_barrier_member* members; /* Sorted by session. */
  size_t members_len;
  const lock_barrier_lost* lost; /* The first LOCK_BARRIER_LOST_MAX deaths. */
  size_t lost_len;
  uint64_t losses; /* The total number of deaths. */
} lock_barrier_outcome;

/* Frees an outcome that a blocking call returned. `outcome` may be NULL. */
LOCK_API void lock_barrier_outcome_free(lock_barrier_outcome* outcome);

/* Arrives at a barrier and waits for up to timeout_ms for the outcome. A negative time-out waits
 * indefinitely. `value` has up to LOCK_BARRIER_VALUE_MAX bytes, and may be NULL if value_len is 0.
 * The call returns 0 when the participants are released. After 0 or BROKEN, the caller must free
 * *outcome. Otherwise *outcome is NULL. `outcome` itself may be NULL.
 *
 * Errors:
 *  - BROKEN: the barrier was broken. *outcome gives the reason and the deaths.
 *  - TIMEOUT: the time-out expired and the arrival was withdrawn. It has not counted towards a
 *    release, and another participant can take its place. If it is too late to withdraw, the call
 *    returns the outcome instead.
 *  - DAEMON_GONE: the time-out expired and the result is unknown. The library keeps trying to
 *    withdraw. If the barrier is released first, this session still counts as a participant.
 *  - NOT_QUORATE: like DAEMON_GONE, but because the daemon has no quorum.
 *  - DIFFERENT: the barrier already exists with different settings.
 *  - IN_PROGRESS: this client is already waiting at the barrier or is inside it.
 *  - NOT_JOINED: the barrier is for all members of the lockspace, and the caller is not one.
 *  - BUSY: the next generation is full, and is waiting for the previous one to leave.
 *  - LOST: the session has ended.
 */
LOCK_API int lock_barrier_wait(lock_client* client, const lock_barrier* barrier, const void* value,
                               size_t value_len, int timeout_ms, lock_barrier_outcome** outcome);

/* These functions split lock_barrier_wait() in two, as std::barrier does. lock_barrier_arrive()
 * returns immediately and stores an id in *arrival. lock_barrier_await() waits for the outcome,
 * which can be collected once. It has these additional errors:
 *  - NOT_HELD: the arrival is unknown.
 *  - BUSY: timeout_ms is 0 and there is no outcome yet. The arrival remains in effect.
 */
LOCK_API int lock_barrier_arrive(lock_client* client, const lock_barrier* barrier,
                                 const void* value, size_t value_len, uint64_t* arrival);
LOCK_API int lock_barrier_await(lock_client* client, uint64_t arrival, int timeout_ms,
                                lock_barrier_outcome** outcome);

/* Leaves a two-step barrier and waits until all other participants have left. `generation` comes
 * from the outcome of entering. If the second step has already broken, the call returns its outcome
 * immediately. It behaves like lock_barrier_wait(), except for these errors:
 *  - TIMEOUT: this client has left but others have not. Call again to continue waiting.
 *  - NOT_FOUND: this client is not inside the barrier.
 */
LOCK_API int lock_barrier_leave(lock_client* client, uint64_t generation, const void* value,
                                size_t value_len, int timeout_ms, lock_barrier_outcome** outcome);

/* Receives the result of an asynchronous call, once, in lock_dispatch(). `arrival` is the id that
 * the call returned, and `error` is what the blocking form would return. If that is 0 or BROKEN,
 * `outcome` is not NULL. It is valid only during the callback. */
typedef void lock_barrier_fn(lock_client* client, uint64_t arrival, int error,
                             const lock_barrier_outcome* outcome, void* arg);

/* The asynchronous forms of lock_barrier_wait() and lock_barrier_leave(). `arrival` may be NULL. If
 * the call fails, the callback does not run. */
LOCK_API int lock_barrier_wait_async(lock_client* client, const lock_barrier* barrier,
                                     const void* value, size_t value_len, lock_barrier_fn* callback,
                                     void* arg, uint64_t* arrival);
LOCK_API int lock_barrier_leave_async(lock_client* client, uint64_t generation, const void* value,
                                      size_t value_len, lock_barrier_fn* callback, void* arg);

/* Withdraws an arrival and returns immediately. Its callback or lock_barrier_await() reports
 * CANCELLED, or the outcome if the cluster decided that first. Leaving cannot be withdrawn.
 *
 * Errors:
 *  - NOT_HELD: the arrival is unknown or has already completed.
 */
LOCK_API int lock_barrier_withdraw(lock_client* client, uint64_t arrival);

/* Sets the callback that runs in lock_dispatch() if the second step breaks while this client is
 * inside and has not asked to leave. lock_barrier_leave() reports the same outcome again. A NULL
 * `callback` removes it. */
typedef void lock_barrier_broken_fn(lock_client* client, const lock_barrier_outcome* outcome,
                                    void* arg);
LOCK_API int lock_on_barrier_broken(lock_client* client, lock_barrier_broken_fn* callback,
                                    void* arg);

/* The functions that create, change, cancel and delete barriers are for programs that manage
 * persistent barriers (LOCK_BARRIER_KEEP) or the barriers of other programs. They block for up to
 * answer_timeout_ms, and return LOST if the session ends before the daemon replies. */

/* lock_barrier_create() creates a barrier unless it exists.
 *
 * Errors:
 *  - DIFFERENT: the barrier already exists with different settings.
 */
LOCK_API int lock_barrier_create(lock_client* client, const lock_barrier* barrier);

enum lock_barrier_attribute {
  LOCK_BARRIER_ATTRIBUTE_KEEP = 0,    /* 0 or 1. It can be changed at any time. */
  LOCK_BARRIER_ATTRIBUTE_PARTIES = 1, /* Fails with BUSY while there are participants. */
  LOCK_BARRIER_ATTRIBUTE_PATIENCE_MS = 2
};

/* Changes one setting of a barrier. Only the lockspace and name in `barrier` are used.
 *
 * Errors:
 *  - NOT_FOUND: the barrier does not exist.
 */
LOCK_API int lock_barrier_change(lock_client* client, const lock_barrier* barrier,
                                 enum lock_barrier_attribute attribute, unsigned value);

/* Breaks a barrier for all participants, with the ending CANCELLED. Only the lockspace and name in
 * `barrier` are used.
 *
 * Errors:
 *  - NOT_FOUND: the barrier does not exist or has no participants.
 */
LOCK_API int lock_barrier_cancel(lock_client* client, const lock_barrier* barrier);

/* Deletes a barrier. If `force` is nonzero, it breaks for its participants with the ending DELETED.
 * Only the lockspace and name in `barrier` are used.
 *
 * Errors:
 *  - BUSY: the barrier has participants, and `force` is 0.
 *  - NOT_FOUND: the barrier does not exist.
 */
LOCK_API int lock_barrier_delete(lock_client* client, const lock_barrier* barrier, int force);

/* One step of a barrier in a listing. For the first step, `arrived` and `missing` count the clients
 * or nodes that have and have not arrived. For the second, they count those that have and have not
 * left. */
typedef struct lock_barrier_round {
  uint64_t generation; /* 0 if there are no participants. */
  uint32_t arrived;
  uint32_t missing;
} lock_barrier_round;

typedef struct lock_barrier_item {
  size_t size;        /* Set by the library. */
  lock_barrier about; /* Its strings are NUL-terminated, and valid during the callback. */
  lock_barrier_round entering;
  lock_barrier_round inside;

  /* Check `size` before you read this field or later ones. */
  int has_owner;       /* Nonzero if the creator is known. */
  uint32_t owner_node; /* The creator's node. */
  uint32_t owner_uid;
  uint32_t late; /* The number of parties not yet notified that a death broke the barrier. */
} lock_barrier_item;

/* Calls `visit` for each barrier in `lockspace`, or in all lockspaces if that is NULL, sorted by
 * lockspace and name. `visit` returns 0 to continue. Like lock_list() in liblock/query.h, the call
 * reads the daemon's own table and works without a quorum. */
typedef int lock_barrier_visit_fn(const lock_barrier_item* item, void* arg);
LOCK_API int lock_barriers(lock_client* client, const char* lockspace, lock_barrier_visit_fn* visit,
                           void* arg);

/* The barrier limits that all users of a cluster share. */
enum lock_barrier_limit {
  LOCK_BARRIER_LIMIT_BARRIERS = 0,
  LOCK_BARRIER_LIMIT_PLACES = 1, /* Participants that are waiting or not yet notified. */
  LOCK_BARRIER_LIMIT_BYTES = 2   /* The total size of their values. */
};

typedef struct lock_barrier_use {
  size_t size; /* Set by the library. */
  enum lock_barrier_limit limit;
  uint64_t most;  /* The limit. */
  uint64_t taken; /* The amount that is in use. */
  uint64_t own;   /* The approximate share of the heaviest user, or 0 if unknown. */
  uint32_t node;  /* `node` and `uid` identify the heaviest user. */
  uint32_t uid;
} lock_barrier_use;

/* Explains a LIMIT error. It calls `visit` for each limit of which less than a quarter remains,
 * because requests can be refused from that point. `visit` returns 0 to continue. */
typedef int lock_barrier_use_fn(const lock_barrier_use* use, void* arg);
LOCK_API int lock_barrier_uses(lock_client* client, lock_barrier_use_fn* visit, void* arg);

#ifdef __cplusplus
}
#endif

#endif
