/* A source-compatible implementation of the historical EVS API of openais and corosync. New
 * programs should use liblock/evs.h, which also reports the kind of each configuration and the
 * guarantee of each message.
 *
 * As in the original, a group has a 32-byte name and is a local filter. A message is delivered once
 * to each handle that has joined any of its groups. A change causes two configuration callbacks:
 * first with the surviving members and those that left, then with all members and those that
 * joined. One callback reports the current configuration after evs_initialize().
 *
 * Unlike the original, this library honours every guarantee including EVS_TYPE_SAFE, reports
 * ring_id, checks the number of iovec entries, and needs no quorum. After CS_ERR_TRY_AGAIN, the
 * descriptor becomes readable when there is room again.
 */
#ifndef COROSYNC_EVS_H_DEFINED
#define COROSYNC_EVS_H_DEFINED

#include <corosync/corotypes.h>
#include <corosync/hdb.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <sys/uio.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef uint64_t evs_handle_t;

typedef enum {
  EVS_TYPE_UNORDERED, /* The same as agreed. */
  EVS_TYPE_FIFO,      /* The same as agreed. */
  EVS_TYPE_AGREED,
  EVS_TYPE_SAFE
} evs_guarantee_t;

#define TOTEMIP_ADDRLEN (sizeof(struct in6_addr))

struct evs_group {
  char key[32];
};

/* The representative's node id, and the ring's sequence number. */
struct evs_ring_id {
  unsigned int nodeid;
  unsigned long long seq;
};

typedef void (*evs_deliver_fn_t)(hdb_handle_t handle, unsigned int nodeid, const void* msg,
                                 size_t msg_len);

typedef void (*evs_confchg_fn_t)(hdb_handle_t handle, const unsigned int* member_list,
                                 size_t member_list_entries, const unsigned int* left_list,
                                 size_t left_list_entries, const unsigned int* joined_list,
                                 size_t joined_list_entries, const struct evs_ring_id* ring_id);

typedef struct {
  evs_deliver_fn_t evs_deliver_fn;
  evs_confchg_fn_t evs_confchg_fn;
} evs_callbacks_t;

/* Connects to the daemon at LOCKD_SOCKET, or else at /run/lockd/lockd.sock. `callbacks` or any of
 * its members may be NULL, in which case those events are discarded.
 *
 * Errors:
 *  - TRY_AGAIN: the daemon is not responding or is busy.
 *  - ACCESS: permission was denied.
 *  - NO_RESOURCES: the daemon has reached its limit of instances.
 *  - VERSION: the daemon's version is incompatible.
 *  - LIBRARY: the connection failed for another reason.
 */
cs_error_t evs_initialize(evs_handle_t* handle, evs_callbacks_t* callbacks);

/* Closes the handle, from any thread. A blocked evs_dispatch() returns CS_OK. A second call returns
 * BAD_HANDLE. */
cs_error_t evs_finalize(evs_handle_t handle);

/* Gets a descriptor that is readable when evs_dispatch() has work. Do not read from it. */
cs_error_t evs_fd_get(evs_handle_t handle, int* fd);

cs_error_t evs_context_get(evs_handle_t handle, void** context);
cs_error_t evs_context_set(evs_handle_t handle, void* context);

/* Runs callbacks. ONE waits for one event, ALL handles the available events, and BLOCKING continues
 * until evs_finalize().
 *
 * Errors:
 *  - TRY_AGAIN: with ONE_NONBLOCKING, there is no event.
 *  - LIBRARY: the daemon has stopped, or has disconnected a program that dispatched too slowly.
 */
cs_error_t evs_dispatch(evs_handle_t handle, cs_dispatch_flags_t dispatch_types);

/* Joins groups. A group must be left as many times as it was joined.
 *
 * Errors:
 *  - TOO_MANY_GROUPS: there are more than 50 in one call, or more than 256 in total.
 */
cs_error_t evs_join(evs_handle_t handle, const struct evs_group* groups, size_t group_cnt);

/* Leaves groups.
 *
 * Errors:
 *  - NOT_EXIST: a group was not joined. The groups before it in the list have been left.
 */
cs_error_t evs_leave(evs_handle_t handle, const struct evs_group* groups, size_t group_cnt);

/* Sends a message to the joined groups. If there are none, the call succeeds without effect.
 *
 * Errors:
 *  - TRY_AGAIN: the send buffer is full.
 *  - INVALID_PARAM: the message exceeds 1 MiB or 1024 pieces, or the guarantee is unknown.
 */
cs_error_t evs_mcast_joined(evs_handle_t handle, evs_guarantee_t guarantee,
                            const struct iovec* iovec, unsigned int iov_len);

/* Sends a message to the given groups.
 *
 * Errors:
 *  - TOO_MANY_GROUPS: there are more than 256.
 */
cs_error_t evs_mcast_groups(evs_handle_t handle, evs_guarantee_t guarantee,
                            const struct evs_group* groups, size_t group_cnt,
                            const struct iovec* iovec, unsigned int iov_len);

/* Gets the members of the last reported configuration. *member_list_entries is the capacity of the
 * list on input, and the number of entries on output. Any pointer may be NULL. */
cs_error_t evs_membership_get(evs_handle_t handle, unsigned int* local_nodeid,
                              unsigned int* member_list, size_t* member_list_entries);

#ifdef __cplusplus
}
#endif

#endif
