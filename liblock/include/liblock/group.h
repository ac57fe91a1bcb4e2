/* Membership of a group, with member ids, direct messages, state transfer and rejoining.
 * concepts/groups.md states the guarantees. This complete program sends a message and receives it:

#include <liblock/group.h>
#include <stdio.h>

static void receive(lock_group* group, const lock_group_message* message, void* arg) {
  char sender[LOCK_GROUP_ID_TEXT_BYTES];
  (void)group;
  lock_group_member_id_text(&message->sender, sender, sizeof sender);
  printf("%s: %.*s\n", sender, (int)message->data_len, (const char*)message->data);
  *(int*)arg = 1;
}

int main(void) {
  int received = 0;
  char advice[1024];
  lock_group* group = NULL;
  lock_group_options options = {0};
  options.size = sizeof options;
  options.message = receive;
  options.arg = &received;
  int result = lock_group_enter("chat", &options, &group);
  if (result >= 0) result = lock_group_send(group, NULL, LOCK_EVS_SAFE, "hello", 5, NULL);
  while (result >= 0 && !received) result = lock_group_dispatch(group, 0, -1);
  if (result >= 0) result = lock_group_leave(group, 5000);
  if (result < 0 && lock_group_advice(advice, sizeof advice)) fprintf(stderr, "%s\n", advice);
  lock_group_close(group);
  return result < 0;
}

 * A handle is one member of one group. It has a background thread, which talks to the daemon while
 * the program is busy, and two file descriptors. A member with a state has a third, by which a
 * restarted daemon sees that it still runs. lock_group_fd() adds another.
 *
 * Threads: any thread may call any function at any time, except that lock_group_close() must be the
 * last call. One thread dispatches at a time, and callbacks run in that thread. A reader or writer
 * must be used by one thread at a time. Both wait for the other member, so a donor and a joiner in
 * one process must dispatch in different threads.
 *
 * Signals: no function is async-signal-safe. Blocking calls continue after a signal, and the
 * background thread blocks all signals.
 *
 * Fork: calls in the child return LOCK_ERROR_FORKED. The child should close its copy of the handle,
 * because the daemon cannot otherwise notice that the parent has exited.
 *
 * Errors: a function that returns int returns a negative enum lock_error (liblock/lock.h) on
 * failure, and lock_group_advice() explains it.
 *
 * This header requires C99 or C++11. The ABI stays backward compatible, because structs that a
 * program fills in carry their size.
 */
#ifndef LIBLOCK_GROUP_H
#define LIBLOCK_GROUP_H

#include <liblock/evs.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A buffer of this size holds the text of any member id or view id, including the NUL. */
#define LOCK_GROUP_ID_TEXT_BYTES 96

/* A program's membership of a group. */
typedef struct lock_group lock_group;

/* The stream to which a donor writes its state. */
typedef struct lock_group_writer lock_group_writer;

/* The stream from which a joiner reads the state. */
typedef struct lock_group_reader lock_group_reader;

/* The id of a member. It is unique in the cluster and is never reused. */
typedef struct lock_group_member_id {
  uint32_t node;
  uint64_t incarnation;
  uint64_t number; /* This is 0 for a sender that is not a member. */
} lock_group_member_id;

/* The id of a view. The ids of the views that one member receives increase. */
typedef struct lock_group_view_id {
  lock_evs_ring configuration;
  uint64_t number;
  uint64_t retry;
} lock_group_view_id;

/* A member as a view lists it. */
typedef struct lock_group_peer {
  lock_group_member_id id;
  const char* name;
  uint32_t pid;     /* The process id as the process itself sees it. */
  uint32_t side;    /* Members with the same number were together before. The first is 0. */
  int shares_state; /* The member has supplied `save` and `load`. */
} lock_group_peer;

/* The reason for a new view. */
enum lock_group_cause {
  LOCK_GROUP_ENTERED = 1,
  LOCK_GROUP_LEFT = 2,
  LOCK_GROUP_ENDED = 3, /* A member ended without leaving. */
  LOCK_GROUP_RING = 4,  /* The ring or its quorum has changed. The members may be the same. */
  LOCK_GROUP_RETRY = 5  /* A state transfer starts again, or the view reports a possible loss. */
};

/* The members from this point in the stream. All lists are sorted by id. */
typedef struct lock_group_view {
  lock_group_view_id id;
  lock_group_member_id self; /* The receiver's own id, which changes when it rejoins. */
  enum lock_group_cause cause;
  int quorate;
  int transitional; /* The ring is changing, and another view follows. */
  uint32_t sides;   /* The number of different sides in `members`. */
  uint64_t epoch;   /* It orders the rings that had a quorum, and is 0 without one. */
  const lock_group_peer* members;
  size_t members_len;
  const lock_group_peer* joined; /* The member that has entered, or else all other sides. */
  size_t joined_len;
  const lock_group_peer* left; /* The previous members that are not on the receiver's side. */
  size_t left_len;

  /* The state may lack writes that were confirmed before this member entered, or since the last
   * such view. It is set in a member's first view, and never for a member without a state. */
  int may_have_lost;
} lock_group_view;

/* A delivered message. It can be confirmed only if it is safe, is neither direct nor transitional,
 * and the view is quorate. In a group with a state, only members with a state see it confirmed. */
typedef struct lock_group_message {
  lock_group_member_id sender;
  uint64_t number; /* The number from lock_group_send() in a member's own message, or else 0. */
  const void* data;
  size_t data_len;
  int safe;
  int direct;       /* The message was sent only to this member. */
  int transitional; /* Other members may never receive the message, or the group may discard it. */
  int confirmed;    /* The group's state keeps this write, unless a view sets `may_have_lost`. */
} lock_group_message;

/* The library's knowledge of the state that a program is asked to rank. */
typedef struct lock_group_candidate {
  const lock_group_peer* side; /* These members share the state. */
  size_t side_len;
  uint64_t epoch;    /* The state last had a quorum in this epoch. */
  uint64_t messages; /* The state has received this many messages. */
} lock_group_candidate;

/* Callbacks run in lock_group_dispatch() with no internal mutex held, and may call any function
 * except lock_group_close(). The pointers that they receive are valid only until they return. */
typedef void lock_group_view_fn(lock_group* group, const lock_group_view* view, void* arg);
typedef void lock_group_message_fn(lock_group* group, const lock_group_message* message, void* arg);

/* Writes the current state with lock_group_write(), and returns 0 on success. To write a snapshot
 * in the background, call lock_group_keep_writer() and return 0. */
typedef int lock_group_save_fn(lock_group* group, lock_group_writer* writer, void* arg);

/* Replaces the state with the bytes from lock_group_read(), and returns 0 on success. Any other
 * result ends the member. If the transfer was cancelled, however, the result is ignored, and the
 * function is called again when there is another donor. The state is complete only when a view
 * follows. */
typedef int lock_group_load_fn(lock_group* group, lock_group_reader* reader, void* arg);

/* Ranks the program's own state after a merge, and returns 0 on success. Any other result ends the
 * member. The state with the highest rank continues. */
typedef int lock_group_rank_fn(lock_group* group, const lock_group_candidate* candidate,
                               uint64_t* rank, void* arg);

/* Reports that another state continues. The program can read its own until `load` is called. */
typedef void lock_group_superseded_fn(lock_group* group, const lock_group_member_id* donor,
                                      void* arg);

/* Reports a problem after which the member continues. `error` is an enum lock_error. */
typedef void lock_group_problem_fn(lock_group* group, int error, const char* advice, void* arg);

/* Reports that the recipient of a direct message had left when the message was ordered. */
typedef void lock_group_undeliverable_fn(lock_group* group, uint64_t number,
                                         const lock_group_member_id* to, void* arg);

/* Lists messages of this member that have not returned. The group may still have them. */
typedef void lock_group_unknown_outcome_fn(lock_group* group, const uint64_t* numbers,
                                           size_t numbers_len, void* arg);

/* Reports, after lock_group_send() has returned TRY_AGAIN, that there is room again. */
typedef void lock_group_writable_fn(lock_group* group, void* arg);

typedef struct lock_group_options {
  size_t size; /* sizeof(lock_group_options). */

  /* The daemon's socket and the label in listings, as in lock_evs_options. Both may be NULL. */
  const char* socket_path;
  const char* command;

  /* The name that other members see, of up to 64 bytes. NULL selects the name of the program. */
  const char* name;

  /* How long the daemon may take to reply before it counts as hung. 0 selects 5000. */
  int answer_timeout_ms;

  /* How long a step of a state transfer may make no progress. 0 selects 30000. */
  int transfer_timeout_ms;

  /* If nonzero, the member enters the group again after it has lost its daemon. */
  int rejoin;

  void* arg; /* Passed to every callback. */

  /* A member shares the state if it sets both `save` and `load`. It may then also set `rank`. */
  lock_group_save_fn* save;
  lock_group_load_fn* load;
  lock_group_rank_fn* rank;

  /* Any of these may be NULL, in which case its events are discarded. */
  lock_group_view_fn* view;
  lock_group_message_fn* message;
  lock_group_superseded_fn* superseded;
  lock_group_problem_fn* save_failed; /* `save` has failed or timed out. */
  lock_group_undeliverable_fn* undeliverable;
  lock_group_unknown_outcome_fn* unknown_outcome;
  lock_group_problem_fn* disconnected; /* The member has lost its daemon and will rejoin. */
  lock_group_writable_fn* writable;

  /* If nonzero, the program enters with a state of its own, for example from a disk. That state
   * competes by its rank if no member has a state from the running group. This requires `rank`. */
  int stored;

  /* After this time without confirmation, a member with a state gives up the absent copies that
   * the group waits for, which can lose confirmed writes. 0 selects the environment variable
   * LIBLOCK_GIVE_UP_AFTER_MS. If that is unset or 0, the member never gives up a copy. */
  int give_up_after_ms;
} lock_group_options;

/* Enters the group `name` as a new member. The call blocks for up to answer_timeout_ms, and sets
 * *group to NULL on failure, even with `rejoin`. The state and the first view arrive through
 * lock_group_dispatch(). `options` may be NULL.
 *
 * Errors:
 *  - NO_DAEMON: no daemon is listening on the socket.
 *  - PERMISSION: the user lacks permission.
 *  - DAEMON_GONE: the daemon did not reply in time.
 *  - LIMIT: a limit was reached.
 *  - VERSION: the daemon is too old, the node has no cluster yet, or this member has a state and
 *    another such member uses an outdated library.
 *  - IN_USE: a libcpg program on this node is in the group with the same process id.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - INVALID: the name is empty or longer than 32 bytes, an option lacks a function that it
 *    requires, or an option or LIBLOCK_GIVE_UP_AFTER_MS is out of range.
 *  - SYSTEM: the process is out of memory, threads or file descriptors.
 */
LOCK_API int lock_group_enter(const char* name, const lock_group_options* options,
                              lock_group** group);

/* Leaves the group after all messages that were sent, and discards further events. A save that has
 * begun is completed first, unless the call comes from `save` itself. The call blocks for up to
 * timeout_ms, or indefinitely if that is negative. It returns 0 only if all outstanding messages
 * have been ordered. The handle must still be closed.
 *
 * The errors are those of lock_group_dispatch(), and:
 *  - TIMEOUT: the member is still leaving. The program can call the function again.
 */
LOCK_API int lock_group_leave(lock_group* group, int timeout_ms);

/* Ends the member without waiting for the daemon, and frees the handle. Messages may be lost unless
 * lock_group_leave() has succeeded. No other call on the handle may be in progress, but kept
 * writers remain valid. `group` may be NULL. */
LOCK_API void lock_group_close(lock_group* group);

/* Returns a file descriptor to poll. Call lock_group_dispatch() when it is readable. It stays the
 * same for the lifetime of the handle. Do not read or close it.
 *
 * Errors:
 *  - SYSTEM: the process is out of file descriptors.
 */
LOCK_API int lock_group_fd(lock_group* group);

/* Waits up to timeout_ms for an event, or indefinitely if that is negative. It then runs the
 * callbacks for up to `max` events, or up to 1,024 if `max` is 0, and returns their number. The
 * result is 0 after a time-out and in a nested call. The time-out does not limit `save` and `load`.
 * Once the member has ended and all earlier events have been dispatched, it returns an error:
 *  - NOT_JOINED: the member has left.
 *  - DAEMON_GONE: the daemon is not responding or has closed the connection.
 *  - NO_DAEMON: the daemon is shutting down, or the agent has left its node.
 *  - TOO_SLOW: the program did not dispatch or load fast enough.
 *  - TRANSFER: the member could not obtain or rank the state. If only absent members have the
 *    state, the advice names them.
 *  - PERMISSION: the user no longer has permission.
 *  - VERSION: the daemon is now too old, or this member has a state and another such member has
 *    entered with an outdated library.
 *  - LIMIT: a limit was reached.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - SYSTEM: the process is out of memory.
 */
LOCK_API int lock_group_dispatch(lock_group* group, unsigned max, int timeout_ms);

/* Sends a message to the member `to`, or to all members including the sender if `to` is NULL. The
 * call copies the message and never blocks. Messages wait in the library while the member has no
 * daemon or no current state, and while its group waits for absent copies. Unless `number` is NULL,
 * it receives the number of the message; the first has 1.
 *
 * The errors are those of lock_group_dispatch(), and:
 *  - TRY_AGAIN: the send buffer is full. Dispatch, and try again when `writable` is called.
 *  - NOT_FOUND: the recipient is not a member.
 *  - INVALID: the message exceeds LOCK_EVS_MESSAGE_BYTES_MAX, or the guarantee is unknown.
 */
LOCK_API int lock_group_send(lock_group* group, const lock_group_member_id* to,
                             enum lock_evs_guarantee guarantee, const void* data, size_t data_len,
                             uint64_t* number);

/* Gets the member's own id, as of the last view that was dispatched. Before the first view, it gets
 * the id with which the member entered. The call never blocks. */
LOCK_API int lock_group_self(lock_group* group, lock_group_member_id* self);

/* Gets the size of the messages, views and state that the library holds for this member. */
LOCK_API int lock_group_buffered_bytes(lock_group* group, size_t* bytes);

/* Appends bytes to the state. The call blocks while the joiners have no room for them. After any
 * error, the state cannot be completed.
 *
 * Errors:
 *  - CANCELLED: the transfer has ended. Stop saving.
 */
LOCK_API int lock_group_write(lock_group_writer* writer, const void* data, size_t data_len);

/* Replaces the argument of `save` with a writer that remains valid after `save` has returned. Any
 * thread can write to *kept, and must finally pass it to lock_group_finish_writer().
 *
 * Errors:
 *  - INVALID: the writer has already been kept.
 */
LOCK_API int lock_group_keep_writer(lock_group_writer* writer, lock_group_writer** kept);

/* Frees a kept writer. `result` is 0 if the whole state has been written, like the result of
 * `save`. The call never blocks.
 *
 * Errors:
 *  - INVALID: the writer did not come from lock_group_keep_writer().
 */
LOCK_API int lock_group_finish_writer(lock_group_writer* kept, int result);

/* Reads up to `size` bytes of the state, and blocks until there is at least one. It returns their
 * number, which is 0 only at the end of a complete state. After an error, all further reads fail.
 *
 * Errors:
 *  - CANCELLED: the transfer has ended, and the state is incomplete. Return from `load`.
 *  - INVALID: the buffer is empty.
 */
LOCK_API int lock_group_read(lock_group_reader* reader, void* buffer, size_t size);

/* These functions compare two ids, and return a negative number, 0 or a positive number. */
LOCK_API int lock_group_member_id_compare(const lock_group_member_id* a,
                                          const lock_group_member_id* b);
LOCK_API int lock_group_view_id_compare(const lock_group_view_id* a, const lock_group_view_id* b);

/* These functions format an id as lockctl and Python do. The text is NUL-terminated and truncated
 * to `size`. They return its length without the NUL. The text of a member id is unique, whereas
 * that of a view id is abbreviated for logs. */
LOCK_API size_t lock_group_member_id_text(const lock_group_member_id* id, char* text, size_t size);
LOCK_API size_t lock_group_view_id_text(const lock_group_view_id* id, char* text, size_t size);

/* Explains the last error that a function of this header has returned in this thread. The text is
 * NUL-terminated and truncated to `size`. The call returns its length without the NUL. */
LOCK_API size_t lock_group_advice(char* text, size_t size);

#ifdef __cplusplus
}
#endif

#endif
