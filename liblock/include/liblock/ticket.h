/* Cluster locks for language bindings. Programs in C and C++ are better served by liblock/lock.h.
 *
 * In a language with asynchronous exceptions and garbage collection, callbacks and raw pointers are
 * unsafe. This interface has neither. A ticket is a number that names one operation:
 *  - The caller obtains the number first and starts the operation afterwards, so it can always
 *    clean up, even if it was interrupted before it saw the result of a call.
 *  - The library never calls the program. The program asks for the status of a ticket, which is
 *    LOCK_TICKET_PENDING, 0 for success, or an enum lock_error.
 *  - Only lock_ticket_wait() blocks. Any thread may make any call at any time, also with a ticket
 *    that another thread is closing or has freed.
 *
 * A ticket that was never started, or was freed, has the status NOT_HELD. So does every ticket of
 * the parent in a forked child, where the library also closes the parent's connections.
 *
 * A call that starts an operation returns its status. It returns NOT_HELD and starts nothing if the
 * connection or lock that it builds on is not established. It returns INVALID if the ticket is in
 * use, and LIMIT if the process has 1,048,576 tickets.
 */
#ifndef LIBLOCK_TICKET_H
#define LIBLOCK_TICKET_H

#include <liblock/barrier.h>
#include <liblock/evs.h>
#include <liblock/group.h>
#include <liblock/request.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The status of an operation that has no outcome yet. */
#define LOCK_TICKET_PENDING 1

/* The number of an operation. It is never 0. */
typedef uintptr_t lock_ticket;

/* Returns a number that this process has not used. It allocates nothing. */
LOCK_API lock_ticket lock_ticket_new(void);

/* Waits up to timeout_ms while the ticket is pending, and returns its status. A signal need not end
 * the wait, so a caller that handles signals should wait in short intervals. */
LOCK_API int lock_ticket_wait(lock_ticket ticket, unsigned timeout_ms);

/* Returns the error to report if the caller stops waiting now. TIMEOUT means that the cluster works
 * and other programs are in the way. NOT_QUORATE and DAEMON_GONE mean an outage. A daemon that is
 * merely silent counts as gone after 250 ms. */
LOCK_API int lock_ticket_obstacle(lock_ticket ticket);

/* Copies the explanation of the ticket's error, as lock_advice() does. For a lost lock, it copies
 * the result of lock_ticket_revocation(). */
LOCK_API size_t lock_ticket_advice(lock_ticket ticket, char* text, size_t size);

/* Releases a lock, withdraws a request or an arrival, leaves a group, or stops a watch. It returns
 * the status, which is pending until the daemon has confirmed the end. A second call only returns
 * the status. */
LOCK_API int lock_ticket_end(lock_ticket ticket);

/* Works like lock_ticket_end() for a lock whose work has failed. If this is the lock's last ticket,
 * the release has LOCK_FLAG_ABORT. */
LOCK_API int lock_ticket_abort(lock_ticket lock);

/* Returns 1 if the release of a lock is pending, but lock_release_nowait() would not wait for it,
 * and otherwise 0. The caller should still wait for the ticket before it closes the connection. */
LOCK_API int lock_ticket_release_sent(lock_ticket lock);

/* Ends the operation and forgets the ticket, with one exception: a granted lock stays held until
 * lock_ticket_end() or lock_ticket_close(). A connection stays open while an operation uses it. */
LOCK_API void lock_ticket_free(lock_ticket ticket);

/* Connects as lock_connect() does. Calling it again with the same ticket repeats a failed
 * attempt, and otherwise returns the status. The connection and all its operations belong to
 * `client`, which is any number from lock_ticket_new(). */
LOCK_API int lock_ticket_connect(lock_ticket ticket, lock_ticket client,
                                 const lock_options* options);

/* Returns what lock_lease_ms() returns, or 0 if the connection is not established. */
LOCK_API uint64_t lock_ticket_lease_ms(lock_ticket connection);

/* Makes the connection end with lock_close_stopped() instead of lock_close(). */
LOCK_API void lock_ticket_stopped(lock_ticket connection);

/* Ends and frees all tickets that belong to `client`, including granted locks. */
LOCK_API void lock_ticket_close(lock_ticket client);

/* Requests one lock, or several as lock_acquire_all() does. The requests must not set callbacks.
 * `waiter` is the owner that is blocked meanwhile, or 0. If that is not the owner of the request
 * and has locks on this connection, deadlock detection attributes the wait to `waiter`, and the
 * granted lock has no owner. The status of a granted lock changes to LOST when it is lost. */
LOCK_API int lock_ticket_acquire(lock_ticket ticket, lock_ticket connection,
                                 const lock_request* requests, size_t count, uint64_t waiter);

/* Makes a second ticket for a granted lock, as a reentrant lock needs. The lock is released when
 * all of its tickets have ended. Until then, `lock` may be any of them that is not freed. */
LOCK_API int lock_ticket_share(lock_ticket ticket, lock_ticket lock);

/* Sets a minimum hold on a granted lock, as lock_keep() does. */
LOCK_API int lock_ticket_keep(lock_ticket ticket, lock_ticket lock, unsigned duration_ms);

/* Returns the fencing token for the request with this index, or 0 if the lock has not been granted
 * or all of its tickets have ended. */
LOCK_API uint64_t lock_ticket_token(lock_ticket lock, size_t index);

/* Returns how long all locks of the ticket are certainly still held. */
LOCK_API uint64_t lock_ticket_valid_for_ns(lock_ticket lock);

/* Says who has revoked a lock of the ticket, as lock_revocation() does. The result remains
 * available if lock_ticket_end() has failed. */
LOCK_API size_t lock_ticket_revocation(lock_ticket lock, char* text, size_t size);

/* What an item describes, and what its data is. */
enum lock_ticket_item_kind {
  LOCK_ITEM_HOLDER = 0,       /* A holder or leader, with its label. */
  LOCK_ITEM_WAITER = 1,       /* A waiting request, with its label. */
  LOCK_ITEM_NO_LEADER = 2,    /* There is no leader, or the leader is unknown. */
  LOCK_ITEM_PARTICIPANT = 3,  /* Another participant of a barrier, with its value. */
  LOCK_ITEM_SELF = 4,         /* The caller as a participant, with its value. */
  LOCK_ITEM_MESSAGE = 5,      /* A message to the group. */
  LOCK_ITEM_VIEW = 6,         /* A view of the group, with an array of lock_ticket_process. */
  LOCK_ITEM_MEMBER_VIEW = 7,  /* A lock_ticket_view, followed by an array of lock_ticket_peer. */
  LOCK_ITEM_SAVE = 8,         /* The task `number` must save the state. */
  LOCK_ITEM_LOAD = 9,         /* The task `number` must load the state. */
  LOCK_ITEM_RANK = 10,        /* The task `number` must rank it. The data has the form of a view. */
  LOCK_ITEM_SUPERSEDED = 11,  /* The state of `member` continues. */
  LOCK_ITEM_SAVE_FAILED = 12, /* A save has failed, with the explanation. */
  LOCK_ITEM_UNDELIVERABLE = 13,   /* The message `number` did not reach `member`. */
  LOCK_ITEM_UNKNOWN_OUTCOME = 14, /* An array of uint64_t with the numbers of messages. */
  LOCK_ITEM_DISCONNECTED = 15     /* The member will rejoin, with the explanation. */
};

/* The properties of a message or a member's view, which liblock/group.h explains. */
enum lock_ticket_item_flag {
  LOCK_ITEM_TRANSITIONAL = 1,
  LOCK_ITEM_QUORATE = 2, /* A member's messages have the next three flags instead. */
  LOCK_ITEM_SAFE = 4,
  LOCK_ITEM_DIRECT = 8,
  LOCK_ITEM_CONFIRMED = 16,
  LOCK_ITEM_MAY_HAVE_LOST = 32
};

/* One result of an operation. Fields that do not apply are 0. */
typedef struct lock_ticket_item {
  size_t size; /* sizeof(lock_ticket_item). */
  enum lock_ticket_item_kind kind;
  enum lock_mode mode;
  uint32_t node;
  uint32_t pid;
  uint32_t uid;
  uint32_t since; /* Seconds since 1970. */
  uint64_t token;
  size_t data_len;
  lock_range range;            /* For lock_ticket_show(): the range that is held or wanted. */
  lock_group_member_id member; /* The sender of a message, or the receiver of a view. */
  uint64_t number;             /* The number of a task, or of the member's own message. */
  uint64_t flags;              /* A combination of enum lock_ticket_item_flag. */
} lock_ticket_item;

/* A process in a view. */
typedef struct lock_ticket_process {
  uint32_t node;
  uint32_t pid;
  int32_t change; /* 1 if it has joined, -1 if it has left, and otherwise 0. */
  char name[68];
} lock_ticket_process;

/* A member's view as in lock_group_view, or a state to rank as in lock_group_candidate. */
typedef struct lock_ticket_view {
  lock_group_view_id id;
  uint64_t epoch;
  uint64_t messages;
  enum lock_group_cause cause;
} lock_ticket_view;

/* A member in such a view. One that has both left and joined has two entries. */
typedef struct lock_ticket_peer {
  lock_group_member_id id;
  lock_ticket_process process;
  uint32_t side;
  int32_t shares_state;
} lock_ticket_peer;

/* Removes the next item of a ticket, and copies it and its data.
 *
 * Errors:
 *  - NOT_FOUND: there is no item.
 *  - LIMIT: the data needs item->data_len bytes. The item has not been removed.
 */
LOCK_API int lock_ticket_read(lock_ticket ticket, lock_ticket_item* item, void* data, size_t size);

/* Arrives at a barrier with one step. The items are the participants. */
LOCK_API int lock_ticket_arrive(lock_ticket ticket, lock_ticket connection,
                                const lock_barrier* barrier, const void* value, size_t value_len);

/* Queries the holders and waiters of a lock. The items are programs and minimum holds. */
LOCK_API int lock_ticket_show(lock_ticket ticket, lock_ticket connection, const char* lockspace,
                              const void* name, size_t name_len);

/* Checks whether a job may be skipped after a try for its lock has returned BUSY. The status is 0
 * if a program or a minimum hold has the lock.
 *
 * Errors:
 *  - TRY_AGAIN: nobody is known to have the job, for example during a cold start. Pause and repeat
 *    the try. If that returns BUSY, call this function again with the same ticket.
 */
LOCK_API int lock_ticket_confirm_busy(lock_ticket ticket, lock_ticket connection,
                                      const char* lockspace, const void* name, size_t name_len);

/* Queries the program that holds a lock exclusively. The only item is a HOLDER or NO_LEADER.
 *
 * Errors:
 *  - NOT_QUORATE: the leader is unknown, because the node has no quorum.
 */
LOCK_API int lock_ticket_find_leader(lock_ticket ticket, lock_ticket connection,
                                     const char* lockspace, const void* name, size_t name_len);

/* Follows the exclusive holder of a lock. The first item is the current one, and the last 1,000
 * changes are kept. The status is 0 while there is an item, and CANCELLED after the end. A
 * connection can have one watch. */
LOCK_API int lock_ticket_watch_leader(lock_ticket ticket, lock_ticket connection,
                                      const char* lockspace, const void* name, size_t name_len);

/* Enters a group as lock_evs_enter() does, on a connection of its own. `socket_path` and `name` may
 * be NULL. The status is 0 while there is an item, and CANCELLED after the end. When 16 MiB of
 * items are unread, the library stops reading, and the limits of liblock/evs.h apply. */
LOCK_API int lock_ticket_enter_group(lock_ticket ticket, lock_ticket client,
                                     const char* socket_path, const char* group, const char* name);

/* Sends a message as lock_evs_multicast() does.
 *
 * Errors:
 *  - TRY_AGAIN: the send buffer is full, or the group has not been entered yet.
 */
LOCK_API int lock_ticket_send(lock_ticket group, enum lock_evs_guarantee guarantee,
                              const void* message, size_t message_len);

/* Returns 1 if the ring is known to have a quorum now, and otherwise 0. The ticket comes from
 * lock_ticket_enter_group(). */
LOCK_API int lock_ticket_quorate(lock_ticket group);

/* Returns 1 if a group or member has accepted messages that may not have reached the ring, and
 * otherwise 0. After lock_ticket_end(), this shows whether a failure to leave matters. */
LOCK_API int lock_ticket_has_unsent(lock_ticket group);

/* The settings of a member, which mean the same as in lock_group_options. */
typedef struct lock_ticket_member_options {
  size_t size; /* sizeof(lock_ticket_member_options). */
  const char* socket_path;
  const char* name;
  unsigned answer_timeout_ms;
  unsigned transfer_timeout_ms;
  int rejoin;
  int shares_state; /* The program handles SAVE and LOAD items. */
  int ranks_state;  /* The program handles RANK items. */
  int unused;       /* This is ignored, because programs may leave it uninitialised. */
  int stored;
  unsigned give_up_after_ms;
} lock_ticket_member_options;

/* Enters a group as lock_group_enter() does. The items are the member's events. The status is 0
 * while there may be an item, and CANCELLED once the member has left. After lock_ticket_end(), the
 * member stays until a SAVE task that the program has read has finished or timed out. */
LOCK_API int lock_ticket_enter_member(lock_ticket ticket, lock_ticket client, const char* group,
                                      const lock_ticket_member_options* options);

/* Gets the member's id as lock_group_self() does.
 *
 * Errors:
 *  - TRY_AGAIN: the member has not entered yet.
 */
LOCK_API int lock_ticket_member_self(lock_ticket member, lock_group_member_id* self);

/* Sends a message as lock_group_send() does. */
LOCK_API int lock_ticket_member_send(lock_ticket member, const lock_group_member_id* to,
                                     enum lock_evs_guarantee guarantee, const void* message,
                                     size_t message_len, uint64_t* number);

/* Starts an operation that is pending until a call on the member that returned TRY_AGAIN may have
 * another result. Repeat that call once before waiting, or a change could be missed. */
LOCK_API int lock_ticket_await_change(lock_ticket ticket, lock_ticket member);

/* These functions copy up to `size` bytes of a task's state, and return their number. A read
 * returns 0 only at the end of a complete state.
 *
 * Errors:
 *  - TRY_AGAIN: nothing can be copied yet.
 *  - CANCELLED: the transfer has ended.
 *  - INVALID: the buffer is empty.
 */
LOCK_API int lock_ticket_read_state(lock_ticket member, uint64_t task, void* data, size_t size);
LOCK_API int lock_ticket_write_state(lock_ticket member, uint64_t task, const void* data,
                                     size_t size);

/* Reports the outcome of a SAVE, LOAD or RANK item. Only the last kind uses `rank`. */
LOCK_API int lock_ticket_finish_task(lock_ticket member, enum lock_ticket_item_kind kind,
                                     uint64_t task, int succeeded, uint64_t rank);

/* Opens a channel, through which an event loop waits for tickets. It returns a file descriptor or
 * an error. Poll the descriptor, but do not read or close it. */
LOCK_API int lock_ticket_open_channel(lock_ticket channel);

/* Returns the status of a ticket. If it is pending, the channel becomes readable when it changes.
 */
LOCK_API int lock_ticket_subscribe(lock_ticket channel, lock_ticket ticket);

/* Returns the next ticket that has changed, whose subscription has thereby ended, or 0. */
LOCK_API lock_ticket lock_ticket_next(lock_ticket channel);

#ifdef __cplusplus
}
#endif

#endif
