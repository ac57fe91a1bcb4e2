/* The barriers of CMAN's libcman, implemented on lockd. Only the four barrier functions and the
 * functions for handles are provided. Recompile the program and link it with -lcman. New programs
 * should use liblock/barrier.h, which also reports the participants and their deaths.
 *
 * As in CMAN, a barrier counts nodes. It is registered, optionally changed, enabled by each
 * arriving node, waited for, and deleted. It can be used once. Its result is returned to every
 * later wait until it is deleted, or only once if it deletes itself. Functions return 0, or -1 with
 * errno set.
 *
 * These differences fix problems in CMAN:
 *  - An arrival counts once, and only for the use of the barrier that it was made for. CMAN counted
 *    late messages from an earlier use, and lost messages that came before local registration.
 *  - Success is reported to all participants or to none. In CMAN, a time-out or a death could end
 *    the barrier for only some. A participant that gave up (time-out, ESRCH or deletion) is not
 *    counted.
 *  - A self-deleting barrier remains until a wait has returned its result or it is registered
 *    again. CMAN deleted it on completion, so a late wait missed the result.
 *  - If a program exits after arriving, the others see that as the death of a node, unless it has
 *    called cman_barrier_delete() or cman_finish(). CMAN did not notice.
 *
 * Other differences:
 *  - A barrier belongs to the handle that registered it. Several handles on one node count as one.
 *  - "All nodes" (0) means the nodes on which a program has called cman_init() since lockd started.
 *  - The number of nodes is compared on arrival, which fails with EINVAL if others are waiting with
 *    a different number.
 *  - The time-out of the first participant applies to all, from its arrival. A participant with a
 *    shorter time-out gives up alone, up to a second late.
 *  - No participant is released without a quorum. See ENOTCONN.
 *  - Each handle has a thread that keeps its arrivals alive and runs no signal handlers.
 *
 * Any thread may call any function at any time, except that cman_finish() must be the last call.
 * After fork(), only the parent can use a handle.
 */
#ifndef RINGLOCK_LIBCMAN_H
#define RINGLOCK_LIBCMAN_H

#ifdef __cplusplus
extern "C" {
#endif

#define LIBCMAN_VERSION 3

typedef void* cman_handle_t;

/* This includes the terminating NUL. */
#define MAX_BARRIER_NAME_LEN 33

/* Flags of cman_barrier_register(). */
#define BARRIER_ATTR_AUTODELETE 1
#define BARRIER_ATTR_MULTISTEP 2 /* Fails with EINVAL, as in CMAN. */
#define BARRIER_ATTR_MANUAL 4    /* Ignored, as in CMAN. */
#define BARRIER_ATTR_ENABLED 8   /* Ignored, as in CMAN. See cman_barrier_change(). */
#define BARRIER_ATTR_CALLBACK 16 /* Fails with EINVAL. It belongs to the kernel interface. */

/* Attributes for cman_barrier_change(). */
#define BARRIER_SETATTR_AUTODELETE 1
#define BARRIER_SETATTR_MULTISTEP 2
#define BARRIER_SETATTR_ENABLED 3
#define BARRIER_SETATTR_NODES 4
#define BARRIER_SETATTR_CALLBACK 5
#define BARRIER_SETATTR_TIMEOUT 6

/* Both functions connect to the daemon at LOCKD_SOCKET, or else at /run/lockd/lockd.sock.
 * `privdata` is unused. On failure they return NULL and set errno:
 *  - ECONNREFUSED: no daemon is running.
 *  - ENOTCONN: there was no quorum within 5 s.
 *  - EACCES: permission was denied.
 *  - ENOMEM: resources are exhausted.
 */
extern cman_handle_t cman_init(void* privdata);
extern cman_handle_t cman_admin_init(void* privdata);

/* Withdraws all waiting arrivals and discards the handle's barriers. This and the following
 * functions fail with EINVAL if the handle is invalid. */
extern int cman_finish(cman_handle_t handle);

/* Registers a barrier with this handle. The name has 1 to 32 bytes. `nodes` is at most 4,096, or 0
 * for all nodes. Registering it again with the same number has no effect.
 *
 * Errors:
 *  - EINVAL: an argument is invalid, or the barrier is registered with a different number.
 */
extern int cman_barrier_register(cman_handle_t handle, const char* name, int flags, int nodes);

/* Changes an attribute. If the barrier has completed, the call succeeds without effect. This and
 * the following functions fail with ENOENT if the barrier is not registered. Attributes other than
 * these fail with EINVAL:
 *  - ENABLED: 1 makes this node arrive without waiting, and fails with ENOMEM if a limit is
 *    reached. 0 fails with EINVAL.
 *  - AUTODELETE: zero or nonzero.
 *  - NODES, and TIMEOUT in seconds (0 for none): these fail with EINVAL once the barrier is
 *    enabled.
 */
extern int cman_barrier_change(cman_handle_t handle, const char* name, int attribute, int arg);

/* Arrives if necessary, and waits. Returns 0 when all nodes have arrived or, for "all nodes", when
 * all remaining nodes have.
 *
 * Errors:
 *  - ESRCH: a node or an arrived program has died. This does not apply to "all nodes".
 *  - ETIMEDOUT: the time-out expired.
 *  - ECONNRESET: the barrier was cancelled (lockctl barrier --cancel) or deleted locally.
 *  - ENOTCONN: there was no daemon with a quorum for 10 s, or until the session expired.
 *  - EINVAL: others are waiting with a different number of nodes.
 *  - EACCES: permission was denied.
 *  - ENOMEM: resources are exhausted.
 *  - EINTR: a signal was handled. The barrier is unaffected, and you can wait again.
 */
extern int cman_barrier_wait(cman_handle_t handle, const char* name);

/* Unregisters a barrier. It withdraws a waiting arrival, which blocks for up to 5 s. */
extern int cman_barrier_delete(cman_handle_t handle, const char* name);

#ifdef __cplusplus
}
#endif

#endif
