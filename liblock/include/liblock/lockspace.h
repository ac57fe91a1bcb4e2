/* Lockspace membership. A program can acquire locks in a lockspace without joining it. Join it to
 * learn which nodes use it, and when the locks of a failed node are about to be granted to others
 * (docs/concepts/locks.md). A node remains a member after the joining process has exited, until
 * lock_leave_lockspace() is called or the node fails. A restart of its daemon within the lease is
 * not a failure.
 *
 * A client can have up to 64 joins. If its session is lost, the new session repeats them before it
 * requests locks.
 *
 * Every call can return:
 *  - INVALID: an argument is out of range.
 *  - LIMIT: a limit was reached.
 *  - FORKED: the handle belongs to the parent process.
 *  - SYSTEM: the process is out of memory or file descriptors.
 *
 * Blocking calls wait for up to answer_timeout_ms, and can also return:
 *  - DAEMON_GONE: the daemon has not replied yet. The library keeps trying.
 *  - NOT_QUORATE: the daemon has no quorum. The library keeps trying.
 *  - VERSION: the daemon's version is incompatible.
 *  - PROTOCOL: the daemon sent an invalid reply.
 */
#ifndef LIBLOCK_LOCKSPACE_H
#define LIBLOCK_LOCKSPACE_H

#include <liblock/lock.h>

#ifdef __cplusplus
extern "C" {
#endif

enum lock_join_kind {
  LOCK_JOIN_OPEN = 0,      /* Fail with NOT_FOUND unless this node is a member. */
  LOCK_JOIN_CREATE = 1,    /* Make this node a member, or add a reference if it is one. */
  LOCK_JOIN_CREATE_NEW = 2 /* Like CREATE, but fail with EXISTS if this node is a member. */
};

/* Makes this client a user of `lockspace`, a string of 1 to 64 bytes. `permissions` has bits for
 * owner, group and others, like a file mode. 0 selects 0600.
 *
 * Errors:
 *  - NOT_FOUND: with LOCK_JOIN_OPEN, this node is not a member.
 *  - EXISTS: with LOCK_JOIN_CREATE_NEW, this node is already a member.
 *  - PERMISSION: the user lacks permission.
 */
LOCK_API int lock_join_lockspace(lock_client* client, const char* lockspace,
                                 enum lock_join_kind kind, unsigned permissions);
LOCK_API int lock_join_lockspace_async(lock_client* client, const char* lockspace,
                                       enum lock_join_kind kind, unsigned permissions,
                                       lock_done_fn* callback, void* arg);

/* Undoes one creating join of this node. Undoing the last one removes the node from the lockspace.
 * If `force` is nonzero, that terminates the sessions of the lockspace's other users on this node.
 * They are notified that their locks are lost, and the locks become available when the lease
 * expires.
 *
 * Errors:
 *  - BUSY: the node would leave, but this client or another user on this node has locks.
 *  - NOT_FOUND: this node is not a member.
 *  - PERMISSION: the user lacks permission.
 *  - LOST: the session ended before the daemon replied.
 */
LOCK_API int lock_leave_lockspace(lock_client* client, const char* lockspace, int force);
LOCK_API int lock_leave_lockspace_async(lock_client* client, const char* lockspace, int force,
                                        lock_done_fn* callback, void* arg);

/* Changes the permissions of a joined lockspace on all nodes. Locks that are held or queued are not
 * affected. The caller must be allowed to join lockspaces, and be root or the lockspace's owner.
 *
 * Errors:
 *  - NOT_FOUND: no node has joined the lockspace.
 *  - PERMISSION: the user lacks permission.
 *  - LOST: the session ended before the daemon replied.
 */
LOCK_API int lock_chmod_lockspace(lock_client* client, const char* lockspace, unsigned permissions);

typedef struct lock_lockspace_member {
  uint32_t node;
  uint32_t slot; /* A number from 1 that the node keeps while it is a member. */
} lock_lockspace_member;

/* The state of a lockspace. It is valid only during the callback. */
typedef struct lock_lockspace_info {
  size_t size; /* Set by the library. */
  const char* lockspace;
  /* Nonzero if a new session could not rejoin the lockspace. The client has then stopped being a
   * user of it, and the remaining fields are not set. */
  int error;
  uint64_t generation; /* Increases with each membership change. */
  int recovered;       /* Nonzero if no locks of failed members remain, or none has failed. */
  const lock_lockspace_member* members;
  size_t members_len;
  const lock_lockspace_member* failed; /* Failures since the last recovered generation. */
  size_t failed_len;
} lock_lockspace_info;

/* Sets the callback for membership changes, or removes it if `callback` is NULL. It runs after a
 * join, after each membership change, and after a reconnect.
 *
 * When members fail, the callback first lists them in `failed`, while their locks are still held. A
 * later call reports one of two results:
 *  - `recovered` is set. The locks have been released, and no program relies on them.
 *  - The node is back in `members`, in its old slot. Only its daemon or network was down, so its
 *    programs have kept their locks and there is nothing to recover.
 *
 * The callback runs in lock_dispatch(), after losses and before notifications. Only the last change
 * between two dispatches is reported, with all members that have failed and have not returned with
 * their locks.
 */
typedef void lock_lockspace_fn(lock_client* client, const lock_lockspace_info* info, void* arg);
LOCK_API int lock_on_lockspace(lock_client* client, lock_lockspace_fn* callback, void* arg);

#ifdef __cplusplus
}
#endif

#endif
