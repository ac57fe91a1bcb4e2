/* Locks on a part of a resource. Two locks conflict only if their modes conflict and their ranges
 * overlap. A lock without a range covers the whole resource. ranges.md describes the rules.
 *
 * To lock a range, set `range` in lock_request. To change it, set `range` in lock_conversion. Both
 * are in liblock/request.h. Each range is a separate lock, which is never split or merged.
 *
 * A request fails with INVALID if its range is empty or reversed, or if the flags do not allow a
 * range. lock_advice() gives the reason.
 */
#ifndef LIBLOCK_RANGE_H
#define LIBLOCK_RANGE_H

#include <liblock/lock.h>

#ifdef __cplusplus
extern "C" {
#endif

/* As the end of a range, this value means "to the end of the resource". */
#define LOCK_RANGE_END UINT64_MAX

/* A range includes `start` and excludes `end`, so `start` must be less than `end`. The range from 0
 * to LOCK_RANGE_END is the same as no range. */
typedef struct lock_range {
  uint64_t start;
  uint64_t end;
} lock_range;

/* Reports that `grant` is blocking a request for `mode` on the range `wanted`. It works like
 * lock_notify_fn, so it is not repeated for another range until the lock has been converted. */
typedef void lock_range_notify_fn(lock_client* client, const lock_grant* grant, enum lock_mode mode,
                                  const lock_range* wanted, void* arg);

/* Gets the range that a lock currently holds. The call never blocks.
 *
 * Errors:
 *  - NOT_HELD: the grant is unknown, or was released or lost.
 *  - INVALID: an argument is NULL.
 *  - FORKED: the handle belongs to the parent process.
 */
LOCK_API int lock_held_range(lock_client* client, const lock_grant* grant, lock_range* range);

#ifdef __cplusplus
}
#endif

#endif
