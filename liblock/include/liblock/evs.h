/* Group communication with extended virtual synchrony, through the local daemon. This complete
 * program sends a message to a group and waits for a delivery:

#include <liblock/evs.h>
#include <poll.h>
#include <stdio.h>

static void deliver(lock_evs* evs, const lock_evs_delivery* what, void* arg) {
  (void)evs;
  printf("node %u: %.*s\n", what->sender.node, (int)what->message_len, (const char*)what->message);
  *(int*)arg = 1;
}

int main(void) {
  int heard = 0;
  lock_evs* evs = NULL;
  lock_evs_group group;
  lock_evs_options options = {0};
  options.size = sizeof options;
  options.deliver = deliver;
  options.arg = &heard;
  int error = lock_evs_group_of("chat", &group);
  if (!error) error = lock_evs_open(&options, &evs);
  if (!error) error = lock_evs_join(evs, &group, 1);
  if (!error) error = lock_evs_multicast(evs, LOCK_EVS_SAFE, &group, 1, "hello", 5);
  while (!error && !heard) {
    struct pollfd fd = {lock_evs_fd(evs), POLLIN, 0};
    poll(&fd, 1, -1);
    int events = lock_evs_dispatch(evs, 0);
    if (events < 0) error = events;
  }
  if (error) fprintf(stderr, "%s\n", lock_strerror(error));
  lock_evs_close(evs);
  return error != 0;
}

 * An instance receives a single stream of messages and configurations, in the order of the ring.
 * The stream starts with the current configuration. If two instances on any nodes pass through the
 * same configurations, they receive the same messages in the same order between those
 * configurations.
 *
 * A group name has 32 bytes and is compared byte by byte. Trailing zeros are not transmitted.
 * Joining a group only sets a filter in the local daemon, so it causes no network traffic and is
 * invisible to other programs. A sender need not join the group, and receives its own message only
 * if it has. Groups work with or without a quorum. A program that must not act in a minority should
 * check the members, set the `quorum` callback, or hold a lock.
 *
 * To learn about the other members, enter the group instead of joining it. Processes that have
 * entered receive views, which list each member's node, process id and name. A view is delivered
 * whenever a process enters, leaves or exits, and whenever the nodes change. All members see the
 * same views at the same positions in the stream. liblock/group.h adds member ids, direct messages,
 * state transfer and rejoining.
 *
 * An instance is one connection to the daemon. It ends when the daemon stops, when the program
 * dispatches too slowly, or with lock_evs_close(). lock_evs_dispatch() first delivers the remaining
 * events, and then returns the reason on every call. The library does not reconnect, because the
 * stream would have a gap. Open a new instance, which starts with its own configuration.
 *
 * Once an instance has entered a group, it also ends if its daemon or agent hangs. The library
 * checks this while the program dispatches, so the descriptor becomes readable about once a second.
 * A hang is reported after answer_timeout_ms and at most three further seconds.
 *
 * The daemon enforces these limits. Users share them, so one user may be refused while there is
 * still room for others.
 *  - A message has up to 1,048,576 bytes.
 *  - A message can be sent to 256 groups, and an instance can join 256.
 *  - A group can have 4,096 members. A node can have 1,024 in one group and 4,096 in all groups.
 *  - About 2 MiB of sent messages can wait for the ring. Beyond that, sending returns TRY_AGAIN,
 *    and the `writable` callback runs later.
 *  - An instance can have 32 MiB of unread messages, or 4 MiB once senders have stopped waiting for
 *    it. Beyond that, the stream ends with TOO_SLOW.
 *  - A daemon serves 1,024 instances, of which a user other than root can have 600.
 *
 * When half a MiB is waiting for a reader, all nodes hold back messages to its groups, and later
 * messages from the same senders, until it has caught up. Senders stop waiting for a reader that
 * consumes less than 256 KiB per second, and its stream may then end with TOO_SLOW.
 *
 * Threads: any thread may call any function at any time, except that lock_evs_close() must be the
 * last call. One thread dispatches at a time, and callbacks run in that thread.
 *
 * Signals: no function is async-signal-safe. Blocking calls continue after a signal.
 *
 * Fork: calls in the child return LOCK_ERROR_FORKED, but the child may close its copy of the
 * instance.
 *
 * Errors: a function that returns int returns a negative enum lock_error (liblock/lock.h) on
 * failure.
 *
 * This header requires C99 or C++11. The ABI stays backward compatible, because structs that a
 * program fills in carry their size.
 */
#ifndef LIBLOCK_EVS_H
#define LIBLOCK_EVS_H

#include <liblock/lock.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define LOCK_EVS_MESSAGE_BYTES_MAX 1048576
#define LOCK_EVS_GROUPS_MAX 256

/* An instance, which is one connection to the daemon. */
typedef struct lock_evs lock_evs;

typedef struct lock_evs_group {
  unsigned char key[32];
} lock_evs_group;

/* The delivery guarantee of a message. Messages of all kinds share one total order. */
enum lock_evs_guarantee {
  LOCK_EVS_UNORDERED = 0, /* Treated as AGREED, which is stronger. */
  LOCK_EVS_FIFO = 1,      /* Treated as AGREED, which is stronger. */
  LOCK_EVS_AGREED = 2,    /* All earlier messages in the order have been delivered. */
  /* In addition, every member of the configuration has received the message, and will deliver it
   * unless that member fails. */
  LOCK_EVS_SAFE = 3
};

/* One incarnation of a node. A restarted daemon has a new incarnation. */
typedef struct lock_evs_processor {
  uint32_t node;
  uint64_t incarnation; /* It changes each time that the daemon starts. */
} lock_evs_processor;

/* The id of a configuration. It is never reused, even by another cluster. */
typedef struct lock_evs_ring {
  uint64_t sequence;
  uint32_t representative; /* The ring's lowest node id. */
  uint64_t nonce;          /* A random part of the ring's id. */
} lock_evs_ring;

/* A delivered message. Its pointers are valid only during the callback. */
typedef struct lock_evs_delivery {
  lock_evs_processor sender;

  /* The regular configuration in which the message was sent. Within it, messages are ordered by
   * `sequence` and then by `index`. A message that is delivered in a transitional configuration
   * carries the preceding ring. */
  lock_evs_ring ring;
  uint64_t sequence;
  uint32_t index;
  enum lock_evs_guarantee guarantee;
  const lock_evs_group* groups; /* The destination groups. */
  size_t groups_len;
  const void* message;
  size_t message_len;

  /* Nonzero if the message is delivered in a transitional configuration. The nodes that have left
   * may never receive it, even if it is SAFE. */
  int transitional;
} lock_evs_delivery;

/* A ring change is reported as two configurations. The first is transitional, and contains the
 * members that move together from the old ring to the new one. Messages that are delivered in it
 * were sent in the old ring, and `left` lists the members that did not move. The second is regular,
 * and `joined` lists its additional members. A node that restarts quickly can appear in both lists,
 * with different incarnations. Members are sorted. */
typedef struct lock_evs_configuration {
  int transitional; /* 0 for a regular configuration. */
  lock_evs_ring ring;
  const lock_evs_processor* members;
  size_t members_len;
  const lock_evs_processor* left; /* Set only in a transitional configuration. */
  size_t left_len;
  const lock_evs_processor* joined; /* Set only in a regular configuration. */
  size_t joined_len;
} lock_evs_configuration;

/* Callbacks run in lock_evs_dispatch() with no internal mutex held, and may call any function
 * except lock_evs_close(). A nested lock_evs_dispatch() does nothing. */
typedef void lock_evs_deliver_fn(lock_evs* evs, const lock_evs_delivery* delivery, void* arg);
typedef void lock_evs_configuration_fn(lock_evs* evs, const lock_evs_configuration* configuration,
                                       void* arg);

/* Reports, after a multicast has returned TRY_AGAIN, that a message of any size fits again. */
typedef void lock_evs_writable_fn(lock_evs* evs, void* arg);

/* A process that has entered a group. */
typedef struct lock_evs_process {
  lock_evs_processor node;
  uint32_t pid;     /* The process id as the process itself sees it. */
  const char* name; /* The name under which it entered. */
} lock_evs_process;

/* The reason for a new view. */
enum lock_evs_cause {
  LOCK_EVS_ENTERED = 1,
  LOCK_EVS_LEFT = 2,
  LOCK_EVS_NODE_LOST = 3, /* The nodes of `left` are outside this ring, or were absent. */
  LOCK_EVS_NODE_CAME = 4,
  LOCK_EVS_ENDED = 5 /* The process exited without leaving. */
};

/* The members of a group from this point in the stream, sorted by node and process id. The pointers
 * are valid only during the callback. A process that leaves receives a final view that lists it in
 * `left`. */
typedef struct lock_evs_view {
  lock_evs_group group;
  lock_evs_ring ring;
  enum lock_evs_cause cause;
  const lock_evs_process* members;
  size_t members_len;
  const lock_evs_process* left;
  size_t left_len;
  const lock_evs_process* joined; /* These are also listed in `members`. */
  size_t joined_len;

  /* The receiver's own entry in `members`, or in `left` if this is its final view. */
  const lock_evs_process* self;

  /* Several members on a node can have the same process id. These arrays have a number for each
   * entry of the lists above, which is unique within its node and group. */
  const uint64_t* member_numbers;
  const uint64_t* left_numbers;
  const uint64_t* joined_numbers;
} lock_evs_view;
typedef void lock_evs_view_fn(lock_evs* evs, const lock_evs_view* view, void* arg);

/* Reports whether the ring has a majority of the cluster (1) or not (0). It runs at the start of
 * the stream, for each new ring as soon as the answer is known, and whenever the answer changes. */
typedef void lock_evs_quorum_fn(lock_evs* evs, const lock_evs_ring* ring, int quorate, void* arg);

typedef struct lock_evs_options {
  size_t size; /* sizeof(lock_evs_options). */

  /* The daemon's socket. NULL selects LOCKD_SOCKET from the environment, or else
   * /run/lockd/lockd.sock. If several paths are separated by ':', the first that accepts the
   * connection is used. */
  const char* socket_path;

  /* The label that identifies the client in listings. NULL selects the program's name. */
  const char* command;

  /* How long lock_evs_open(), lock_evs_join() and lock_evs_leave() wait for the daemon's reply. 0
   * selects the default of 5000. */
  int answer_timeout_ms;

  /* Any callback may be NULL, in which case its events are discarded. */
  lock_evs_deliver_fn* deliver;
  lock_evs_configuration_fn* configuration;
  lock_evs_writable_fn* writable;
  void* arg; /* Passed to every callback. */

  /* The callbacks for process groups. If `quorum` is set and the daemon does not support process
   * groups, lock_evs_open() returns VERSION. */
  lock_evs_view_fn* view;
  lock_evs_quorum_fn* quorum;
} lock_evs_options;

/* Builds a group name by padding `text` with zeros.
 *
 * Errors:
 *  - INVALID: the text is empty or longer than 32 bytes.
 */
LOCK_API int lock_evs_group_of(const char* text, lock_evs_group* group);

/* Opens an instance. A process can have several. `options` may be NULL. The call blocks for up to
 * answer_timeout_ms, and sets *evs to NULL on failure.
 *
 * Errors:
 *  - NO_DAEMON: no daemon is listening on the socket.
 *  - PERMISSION: the user lacks permission.
 *  - DAEMON_GONE: the daemon did not reply in time.
 *  - LIMIT: a limit was reached.
 *  - VERSION: the daemon's version is incompatible.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - INVALID: the socket path is too long.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_evs_open(const lock_evs_options* options, lock_evs** evs);

/* Closes an instance without blocking. Messages that have not reached the ring may be lost, unless
 * lock_evs_flush() has succeeded. No other call on the instance may be in progress. `evs` may be
 * NULL. */
LOCK_API void lock_evs_close(lock_evs* evs);

/* Returns a file descriptor to poll. Call lock_evs_dispatch() when it is readable. It stays the
 * same for the lifetime of the instance. Do not read or close it. */
LOCK_API int lock_evs_fd(lock_evs* evs);

/* Runs the callbacks for up to `max` events, or for all available events if `max` is 0, in order
 * and in the calling thread. It never blocks, and returns the number of events, which can be 0.
 * Once the instance has ended and all earlier events have been dispatched, it returns an error:
 *  - DAEMON_GONE: the daemon is not responding or has closed the connection.
 *  - NO_DAEMON: the daemon is shutting down, or the agent has left its node.
 *  - TOO_SLOW: the program did not dispatch fast enough.
 *  - LIMIT: a limit was reached.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_evs_dispatch(lock_evs* evs, unsigned max);

/* Joins groups, in addition to those already joined. After the call returns, the instance receives
 * every message that matches the new filter. The call blocks for up to answer_timeout_ms, and
 * events that arrive meanwhile are kept for dispatching.
 *
 * The errors are those of lock_evs_dispatch(), and:
 *  - INVALID: there are no groups, or more than 256.
 *  - LIMIT: a limit was reached.
 *  - DAEMON_GONE: the daemon has not replied yet. The join may still take effect.
 */
LOCK_API int lock_evs_join(lock_evs* evs, const lock_evs_group* groups, size_t groups_len);

/* Leaves joined groups. Events that have already arrived are still dispatched.
 *
 * Errors:
 *  - NOT_JOINED: one of the groups was not joined. The call has had no effect.
 */
LOCK_API int lock_evs_leave(lock_evs* evs, const lock_evs_group* groups, size_t groups_len);

/* Enters a group as a visible member. Other members see `name`, which has up to 64 bytes. NULL
 * selects the name of the program. The first view arrives later and lists this process in `joined`.
 * From that view on, the instance receives the group's messages. Messages that it sends after this
 * call are ordered after that view.
 *
 * The errors are those of lock_evs_dispatch(), and:
 *  - IN_USE: this instance is already in the group, or has only just left it. Another member on the
 *    node with the same process id is an obstacle only if it uses libcpg.
 *  - LIMIT: a limit was reached.
 *  - VERSION: the node has no cluster yet.
 *  - INVALID: an argument is out of range.
 */
LOCK_API int lock_evs_enter(lock_evs* evs, const lock_evs_group* group, const char* name);

/* Leaves an entered group, after all messages that were sent earlier. The final view lists this
 * process in `left`.
 *
 * Errors:
 *  - NOT_JOINED: the process has not entered the group, or is already leaving it.
 */
LOCK_API int lock_evs_exit(lock_evs* evs, const lock_evs_group* group);

/* Sends a message. Every instance that has joined at least one of the groups receives it once. The
 * call copies the message and never blocks. Messages from one instance keep their order. Success
 * means that the daemon will pass the message to the ring, in this configuration or a later one,
 * unless the daemon or the instance ends first. Receiving your own message confirms that it has
 * been ordered.
 *
 * The errors are those of lock_evs_dispatch(), and:
 *  - TRY_AGAIN: the send buffer is full. Dispatch, and try again when `writable` is called.
 *  - INVALID: there are no groups or more than 256, the message exceeds LOCK_EVS_MESSAGE_BYTES_MAX,
 *    or the guarantee is unknown.
 */
LOCK_API int lock_evs_multicast(lock_evs* evs, enum lock_evs_guarantee guarantee,
                                const lock_evs_group* groups, size_t groups_len,
                                const void* message, size_t message_len);

/* Sends a message like lock_evs_multicast(), to all groups that this instance has joined.
 *
 * Errors:
 *  - NOT_JOINED: the instance has not joined any group.
 */
LOCK_API int lock_evs_multicast_joined(lock_evs* evs, enum lock_evs_guarantee guarantee,
                                       const void* message, size_t message_len);

/* Blocks for up to timeout_ms until the daemon has passed all messages to the ring. A negative
 * time-out waits indefinitely.
 *
 * The errors are those of lock_evs_dispatch(), and:
 *  - TIMEOUT: the time-out expired.
 *  - TRY_AGAIN: too many events are waiting. Dispatch them first.
 */
LOCK_API int lock_evs_flush(lock_evs* evs, int timeout_ms);

/* Gets the node and incarnation that this instance sends from, without blocking.
 *
 * Errors:
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_evs_self(lock_evs* evs, lock_evs_processor* self);

/* Gets the configuration that was last passed to the callback, or else the first configuration of
 * the stream, without blocking. Its pointers are valid until the next lock_evs_dispatch() on this
 * instance.
 *
 * Errors:
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_evs_current(lock_evs* evs, lock_evs_configuration* configuration);

/* Explains why the instance has ended, or else why the daemon has denied its last request. The text
 * is NUL-terminated and truncated to `size`, and the call returns its length without the NUL. If
 * `evs` is NULL, it explains the last failure of lock_evs_open() in this thread. The call never
 * blocks. */
LOCK_API size_t lock_evs_advice(lock_evs* evs, char* text, size_t size);

#ifdef __cplusplus
}
#endif

#endif
