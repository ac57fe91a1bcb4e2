/* A fence checks fencing tokens at the resource, so that a server can reject a former lock holder
 * however late its request arrives. It needs no daemon. This complete program admits one write:

#include <liblock/fence.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char** argv) {
  lock_fence* fence;
  lock_fence_pass pass;
  int error;
  if (argc == 2) return lock_fence_create(argv[1], 0) != 0; // Once, for a new resource.
  if (argc != 3) return 2;
  error = lock_fence_open(argv[1], 0, &fence);
  if (!error)
    error = lock_fence_enter(fence, NULL, "jobs", 4, LOCK_FENCE_WRITE,
                             strtoull(argv[2], NULL, 10), -1, &pass);
  if (!error) {
    puts("here the resource is written"); // Complete the write before leaving.
    lock_fence_leave(fence, &pass);
  }
  if (error) fprintf(stderr, "%s\n", lock_strerror(error));
  lock_fence_close(fence);
  return error != 0;
}

 * A lock holder sends its fencing token (lock_token()) with every access to the resource. For each
 * lock, the fence records the highest token that it has seen and the highest token of a write. It
 * rejects a WRITE below any token seen, and a READ below the token of any write, so readers must
 * present their tokens too.
 *  - Holders of EX or PW use LOCK_FENCE_WRITE, for both writing and reading.
 *  - Holders of PR use LOCK_FENCE_READ.
 *  - If all users of a lock hold it in CW, they all use LOCK_FENCE_READ.
 *  - CR guarantees nothing and needs no fence.
 *
 * A check is valid only until another holder is admitted. Access the resource between
 * lock_fence_enter() and lock_fence_leave(), and do not leave while the access could still take
 * effect later. Readers of one lock, and users of different locks, can be inside the fence
 * together. A writer excludes all other users of its lock. A caller that enters again while it is
 * inside can deadlock.
 *
 * For locks with ranges, lock_fence_enter_range() applies all these rules to each byte separately.
 * A call without a range covers every byte.
 *
 * A new highest token is written to disk with one fdatasync() before lock_fence_enter() returns.
 * Other accesses do not touch the disk, so the cost is paid once per grant. All locks of a fence
 * wait for that write. If this is too slow, use several fences.
 *
 * A fence never forgets a token. A damaged file is either rejected or repaired from the second copy
 * of each record, and lock_fence_advice() reports this. The fence cannot detect that the whole file
 * was replaced by an older copy, so never restore one while an earlier holder may still be running.
 * fencing-tokens.md describes one more undetectable case, in which power and disk fail together. A
 * fence belongs to one cluster, because each cluster has its own sequence of tokens.
 *
 * Threads: any thread may call any function at any time, except that lock_fence_close() must be the
 * last call.
 *
 * Signals: no function is async-signal-safe. Blocking calls continue after a signal.
 *
 * Fork: calls in the child return LOCK_ERROR_FORKED, but the child may pass its copy to
 * lock_fence_close(). The file remains in use until the child has closed its copy, exited or called
 * exec.
 *
 * Errors: a function that returns int returns 0 or a negative enum lock_error. lock_fence_advice()
 * often has details.
 *
 * This header requires C99 or C++11. liblock/fence.hpp provides a scope guard for C++.
 */
#ifndef LIBLOCK_FENCE_H
#define LIBLOCK_FENCE_H

#include <liblock/lock.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The fence of one resource, or of all resources of one server. */
typedef struct lock_fence lock_fence;

#define LOCK_FENCE_LOCKS_DEFAULT 1024u
#define LOCK_FENCE_LOCKS_MAX 65536u

/* Creates an empty fence file that only this user can read and write. It has room for `locks_max`
 * locks, rounded up to a multiple of 8, and takes 1 KiB per lock. 0 selects
 * LOCK_FENCE_LOCKS_DEFAULT. Create the file once, together with the resource, on a local file
 * system. Never recreate a missing file, because the new one would accept stale tokens. The call
 * blocks on disk I/O. The file is durable on success, and is not created on failure.
 *
 * Errors:
 *  - FILE: the file already exists or cannot be created.
 *  - INVALID: the path is missing, or `locks_max` exceeds LOCK_FENCE_LOCKS_MAX.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_fence_create(const char* path, unsigned locks_max);

/* Opens a fence file for exclusive use by this process. The file is enlarged if it has room for
 * fewer than `locks_max` locks, so 0 keeps its size. The call blocks while it reads the file and
 * syncs it to disk, and sets *fence to NULL on failure.
 *
 * A NULL path opens an empty in-memory fence with room for `locks_max` locks. The resource must
 * then store the result of lock_fence_seen() itself, in the same transaction as the access and
 * before lock_fence_leave(), even for a READ. At start-up it restores the tokens by entering and
 * leaving with each: first with `written` as a WRITE, then with `any` as a READ. With ranges,
 * it stores and restores the tokens of each block that it never divides between two locks, and
 * ignores STALE while it restores them.
 *
 * Errors:
 *  - IN_USE: another process or fence has the file open.
 *  - DAMAGED: the file is damaged. It has not been modified.
 *  - FILE: the file is missing, inaccessible or not a regular file, or the disk has failed.
 *  - INVALID: an argument is out of range.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_fence_open(const char* path, unsigned locks_max, lock_fence** fence);

/* Closes a fence. No other call may be in progress, and no caller may be inside. `fence` may be
 * NULL. */
LOCK_API void lock_fence_close(lock_fence* fence);

enum lock_fence_use {
  LOCK_FENCE_READ = 1, /* Shared. */
  LOCK_FENCE_WRITE = 2 /* Exclusive. */
};

/* lock_fence_enter() fills this in, and you may copy it. */
typedef struct lock_fence_pass {
  uint64_t id; /* Identifies one entry. A fence never reuses an id. */
} lock_fence_pass;

/* Checks `token` and admits the holder of the lock `name` (1 to 255 arbitrary bytes) in `lockspace`
 * (a string of 1 to 64 bytes, or NULL for "default"). A new highest token is recorded durably. On
 * success, the caller must later give `pass` to lock_fence_leave().
 *
 * The call waits for up to timeout_ms, not counting disk I/O, until conflicting users have left. A
 * negative time-out waits indefinitely, and 0 does not wait. The token is recorded before the wait,
 * and the caller is rejected if a higher token overtakes it.
 *
 * Errors:
 *  - STALE: the fence has seen a higher token. Do not perform the access.
 *  - IN_USE: conflicting users were inside until the time-out expired. Try again.
 *  - LIMIT: there is no room for another lock, or 65,536 callers are inside.
 *  - FILE: the disk has failed. All callers are rejected until the fence is reopened on a working
 *    disk.
 *  - INVALID: a name is out of range, the token is 0, or `use` is unknown.
 *  - FORKED: the handle belongs to the parent process.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_fence_enter(lock_fence* fence, const char* lockspace, const void* name,
                              size_t name_len, enum lock_fence_use use, uint64_t token,
                              int timeout_ms, lock_fence_pass* pass);

/* Works like lock_fence_enter(), but only for the bytes from `start` up to but not including `end`.
 * An `end` of UINT64_MAX means "to the end". Callers with disjoint ranges neither reject nor wait
 * for each other. The range must cover the access, and lie within the range that was granted with
 * `token`. Pass the whole granted range to pay for only one disk write per grant.
 *
 * A range takes one of the fence's `locks_max` records until higher tokens have covered all its
 * bytes. A full fence makes room in the lock that has the most ranges: it replaces the oldest
 * quarter of them with one range that spans them all and has their highest token. A fence of any
 * size therefore serves a disk of any size, and never admits a stale token. But it can reject a
 * rightful holder with STALE once newer ranges have filled three quarters of that lock's records.
 * That holder continues by releasing its lock and acquiring it again, which gives it a new token.
 *
 * Making room, and the first use of a record for a range, each cost a second fdatasync().
 *
 * It returns the errors of lock_fence_enter(). INVALID also means that the range is empty or
 * reversed, and LIMIT that the fence is full and no lock has two ranges.
 */
LOCK_API int lock_fence_enter_range(lock_fence* fence, const char* lockspace, const void* name,
                                    size_t name_len, uint64_t start, uint64_t end,
                                    enum lock_fence_use use, uint64_t token, int timeout_ms,
                                    lock_fence_pass* pass);

/* Leaves the fence. Call it, from any thread, once the access has either taken effect or can never
 * do so. It blocks only while a disk write is in progress.
 *
 * Errors:
 *  - NOT_HELD: the pass is unknown or has already been used to leave.
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_fence_leave(lock_fence* fence, const lock_fence_pass* pass);

typedef struct lock_fence_tokens {
  uint64_t any;     /* The highest token seen, or 0. */
  uint64_t written; /* The highest token of a write, or 0. */
} lock_fence_tokens;

/* Gets the recorded tokens of a lock, which are 0 for an unknown lock. It blocks only while a disk
 * write is in progress.
 *
 * Errors:
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
LOCK_API int lock_fence_seen(lock_fence* fence, const char* lockspace, const void* name,
                             size_t name_len, lock_fence_tokens* tokens);

/* Works like lock_fence_seen(), but gets the highest tokens of any byte in a range. */
LOCK_API int lock_fence_seen_range(lock_fence* fence, const char* lockspace, const void* name,
                                   size_t name_len, uint64_t start, uint64_t end,
                                   lock_fence_tokens* tokens);

/* Copies the explanation of the last LIMIT or FILE error into `text`, NUL-terminated and truncated
 * to `size`. Returns its length without the NUL. Before any such error, the text describes what
 * lock_fence_open() repaired, or is empty. If `fence` is NULL, it explains the last failure of
 * lock_fence_create() or lock_fence_open() in this thread. The call blocks only while a disk write
 * is in progress. */
LOCK_API size_t lock_fence_advice(lock_fence* fence, char* text, size_t size);

#ifdef __cplusplus
}
#endif

#endif
