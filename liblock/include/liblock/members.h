/* These functions list and change the members of a running cluster. Any client can call them. They
 * block for up to answer_timeout_ms, and return 0 or the same errors as the queries in
 * liblock/query.h.
 */
#ifndef LIBLOCK_MEMBERS_H
#define LIBLOCK_MEMBERS_H

#include <liblock/lock.h>
#include <liblock/query.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A member, or another node that the daemon has heard from. */
typedef struct lock_cluster_node {
  uint32_t node;
  int member;
  int joining;        /* The node has neither the lock table nor a vote yet. */
  int has_disk;       /* The node is present with the disk that its vote belongs to. */
  lock_bytes program; /* The version of its daemon, or empty if unknown. */
  int heard;          /* Nonzero if it has been heard from, heard_ago_ns ago. */
  uint64_t heard_ago_ns;
  lock_bytes address;
  lock_bytes second_address; /* Its address on the second link, or empty if that is off. */
  uint32_t broken_link;      /* The failed link (1 or 2) if the other one works, or 0. */
} lock_cluster_node;

/* The membership. The library fills in the fields that fit within `size`. */
typedef struct lock_cluster_info {
  size_t size;       /* sizeof(lock_cluster_info). */
  uint32_t version;  /* Increases by 1 with each change. 0 if there are no members yet. */
  uint32_t format;   /* The cluster format that the members use. */
  int settled;       /* Nonzero if no change is in progress. */
  lock_bytes change; /* A description of the current or latest change. */
  lock_bytes waits;  /* A description of what the cluster is waiting for, or empty. */
  const lock_cluster_node* nodes;
  size_t nodes_len;
  const lock_bytes* names; /* The names of `nodes`. An unnamed node has an empty one. */
} lock_cluster_info;

/* Gets the membership. The pointers in `info` belong to the library, and are valid until the
 * client's next query. */
LOCK_API int lock_cluster(lock_client* client, lock_cluster_info* info);

enum lock_member_change {
  LOCK_MEMBER_ADD = 0,
  LOCK_MEMBER_REMOVE = 1,
  LOCK_MEMBER_REPLACE = 2, /* Transfer the node's vote to its new disk. */
  LOCK_MEMBER_SET_VOTES = 3,
  LOCK_MEMBER_SET_ADDRESSES = 4, /* Send this to the node's own daemon, unless it is down. */
  LOCK_MEMBER_SET_SESSIONS = 5   /* Set the session limit per user and node to `votes`. */
};

/* A requested membership change. */
typedef struct lock_member_wish {
  enum lock_member_change change;
  uint32_t node;
  uint32_t votes; /* For ADD and SET_VOTES, 0 to 255. For SET_SESSIONS, 0 is the default. */
  int witness;    /* For ADD: the node votes but serves no programs. */
  /* For ADD and SET_ADDRESSES: the address at which members reach the node, such as
   * "192.0.2.4:5500". */
  const char* address;
  uint32_t from;              /* Apply the change only to this membership version. 0 means any. */
  int only_try;               /* If nonzero, check the change without making it. */
  const char* second_address; /* The node's address on a second network, or NULL. */
} lock_member_wish;

enum lock_member_outcome {
  LOCK_MEMBER_REFUSED = 0,
  LOCK_MEMBER_DONE = 1, /* The change is stored on the disks of a majority. */
  LOCK_MEMBER_UNDER_WAY = 2,
  LOCK_MEMBER_POSSIBLE = 3 /* With only_try: the change would be accepted. */
};

typedef struct lock_member_answer {
  enum lock_member_outcome outcome;
  uint32_t version; /* The current membership version. */
  /* The result, or the reason for a refusal and what to do. It is valid until the client's next
   * query. */
  lock_bytes text;
} lock_member_answer;

/* Requests a membership change. While the outcome is UNDER_WAY, repeat the call after a short
 * delay, with `from` set to the version in the first answer. Only root and the daemon's user may
 * change the membership. */
LOCK_API int lock_change_members(lock_client* client, const lock_member_wish* wish,
                                 lock_member_answer* answer);

#ifdef __cplusplus
}
#endif

#endif
