/* Queries about locks, the cluster and the daemon. The daemon answers from its own table, even
 * without a quorum. In that case `stale` is set, and the result is the last known state. A table
 * can also lag behind what another node has just reported, so only a request proves a lock free.
 *
 * Any client can make queries. A call blocks for up to answer_timeout_ms for each page of results.
 * Callbacks run in the calling thread before the call returns. Strings and pointers belong to the
 * library, and are valid until the callback returns or, without a callback, until the client's next
 * query.
 *
 * Errors:
 *  - DAEMON_GONE: the daemon did not reply in time.
 *  - INVALID: an argument is out of range.
 *  - FORKED: the handle belongs to the parent process.
 *  - VERSION: the daemon's version is incompatible.
 *  - PROTOCOL: the daemon sent an invalid reply.
 *  - SYSTEM: the process is out of memory or file descriptors.
 */
#ifndef LIBLOCK_QUERY_H
#define LIBLOCK_QUERY_H

#include <liblock/lock.h>
#include <liblock/lockspace.h>
#include <liblock/request.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A string of arbitrary bytes. For convenience, a NUL follows the last byte. */
typedef struct lock_bytes {
  const char* data;
  size_t len;
} lock_bytes;

typedef struct lock_list_item {
  lock_bytes lockspace;
  lock_bytes name;
  uint32_t granted; /* The number of granted locks. */
  uint32_t waiting; /* Requests and conversions. A converting lock also counts as granted. */
  /* The strongest granted mode. `token`, `node` and `command` describe the first granted lock. */
  enum lock_mode mode;
  uint64_t token;
  uint32_t node;
  /* Nonzero if that holder has lost its daemon or connection, and the cluster is waiting for its
   * lease to expire. It is also nonzero while the locks of an ended session are being released. */
  int orphaned;
  lock_bytes command;
  int stale; /* Nonzero if the daemon has no quorum. */
} lock_list_item;

/* Return 0 to continue. Any other value stops the listing, which returns that value. */
typedef int lock_list_fn(const lock_list_item* item, void* arg);

/* Lists the resources in `lockspace` whose names start with `prefix`, in no particular order. A
 * NULL `lockspace` selects all lockspaces, and a NULL `prefix` of length 0 selects all names. */
LOCK_API int lock_list(lock_client* client, const char* lockspace, const void* prefix,
                       size_t prefix_len, lock_list_fn* callback, void* arg);

/* Bits that appear only in lock_show_item.flags. */
enum lock_shown_flag {
  LOCK_SHOWN_GATE = 0x80000,     /* The request closes its queue after a cold start. */
  LOCK_SHOWN_RANGED = 0x100000,  /* The lock holds or wants a range. See lock_show_ranges(). */
  LOCK_SHOWN_RETAINED = 0x200000 /* The lock is retained, and `session` is the id of its failure. */
};

typedef struct lock_show_item {
  int granted;         /* 0 for a waiting request. These are listed in queue order. */
  enum lock_mode mode; /* The held mode, or else the requested mode. */
  uint64_t token;      /* 0 while the request is waiting. */
  uint64_t session;
  uint64_t request; /* The number of the acquire request within its session. */
  uint32_t node;
  int orphaned; /* Its session has ended, or is disconnected and expires unless it resumes. */
  uint32_t pid; /* 0 if unknown. */
  uint32_t uid;
  lock_bytes command;   /* The client's label. */
  int stale;            /* Nonzero if the daemon has no quorum. */
  int waiting;          /* Nonzero if a request or a conversion is waiting. */
  enum lock_mode wants; /* The mode that it is waiting for. */
  uint32_t flags;       /* The flags of liblock/request.h, and enum lock_shown_flag. */
  uint32_t position;    /* The position, from 1, in the conversion or request queue. */
  /* The Unix time at which it was granted or queued, by the clock of the node that submitted the
   * operation. */
  uint32_t since;
  uint64_t owner;    /* 0 if it has no owner. */
  int orphan;        /* Its process has exited, and it can be adopted or dropped. */
  int has_value;     /* The resource's value block has been written or invalidated. */
  int value_invalid; /* The last holder that could write the value did not finish. */
  unsigned char value[LOCK_VALUE_SIZE]; /* The resource's value block. */
} lock_show_item;

typedef int lock_show_fn(const lock_show_item* item, void* arg);

/* Lists all locks on one resource, starting with the granted ones. A free resource has none. A NULL
 * `lockspace` selects "default". Every lock that is held throughout the call is listed, and may be
 * listed again after a conversion.
 *
 * Errors:
 *  - PERMISSION: an access rule hides the locks from this user (docs/concepts/access-rules.md).
 *  - NOT_QUORATE: the daemon has started, and has no lock table yet.
 */
LOCK_API int lock_show(lock_client* client, const char* lockspace, const void* name,
                       size_t name_len, lock_show_fn* callback, void* arg);

/* `range` belongs to item->mode, and `wanted` to item->wants. */
typedef int lock_show_range_fn(const lock_show_item* item, const lock_range* range,
                               const lock_range* wanted, void* arg);

/* Lists locks like lock_show(), together with their ranges. */
LOCK_API int lock_show_ranges(lock_client* client, const char* lockspace, const void* name,
                              size_t name_len, lock_show_range_fn* callback, void* arg);

/* Lists only the locks that hold or want a part of `range`. The daemon does the filtering. */
LOCK_API int lock_show_overlapping(lock_client* client, const char* lockspace, const void* name,
                                   size_t name_len, const lock_range* range,
                                   lock_show_range_fn* callback, void* arg);

/* Returns 1 if the client's last listing of resources, locks or lockspaces may be outdated, and 0
 * if not. Unlike the field `stale`, this also works for a listing without items. */
LOCK_API int lock_listing_was_stale(lock_client* client);

/* Gets the time in nanoseconds since the program of a session (lock_show_item.session) last called
 * its client, accurate to about a quarter of the lease. A long time can mean that the program is
 * either busy or hung, because both keep their locks without calls.
 *
 * Errors:
 *  - NOT_FOUND: this daemon does not serve the session. Query the session's own node.
 */
LOCK_API int lock_last_call(lock_client* client, uint64_t session, uint64_t* ago_ns);

typedef struct lock_counter {
  lock_bytes name;
  uint64_t value;
} lock_counter;

/* The status of a daemon. The library fills in the fields that fit within `size`. */
typedef struct lock_status_info {
  size_t size; /* sizeof(lock_status_info). */
  uint32_t node;
  int primary;    /* The node is in an active primary component and has the lock table. */
  int voter;      /* 0 if the node has lost its voting record or cannot write it. */
  uint64_t epoch; /* The number of the primary component. */
  uint64_t ring_sequence;
  uint32_t ring_representative; /* The ring's lowest node id. */
  uint64_t ring_nonce;          /* A random part of the ring's id. */
  uint32_t votes;               /* The votes that are present. */
  uint32_t quorum;              /* The votes that a majority needs. */
  uint32_t votes_configured;    /* The votes of all members. */
  uint32_t holders;             /* The number of members that have the complete table. */
  uint64_t lease_ns;            /* This node's lease. */
  uint64_t sessions;
  uint64_t resources;
  uint64_t locks; /* The number of locks, including waiting requests. */
  uint64_t waiting;
  uint64_t orphaned; /* The number of orphaned sessions. */
  lock_bytes cluster;
  lock_bytes daemon; /* The daemon's version. */
  lock_bytes state;  /* The daemon's state, as one word. */
  const lock_counter* counters;
  size_t counters_len;
} lock_status_info;

/* Gets the status and counters of the daemon. Set info->size before the call. */
LOCK_API int lock_status(lock_client* client, lock_status_info* info);

enum lock_member_state {
  LOCK_MEMBER_ABSENT = 0,  /* The node is not in the ring of the queried daemon. */
  LOCK_MEMBER_IN_RING = 1, /* It is in that ring, but not yet active. */
  LOCK_MEMBER_LOADING = 2, /* It is loading the lock table. */
  LOCK_MEMBER_ACTIVE = 3   /* It has the lock table. */
};

typedef struct lock_member {
  uint32_t node;
  uint64_t incarnation; /* 0 if unknown. */
  uint32_t votes;
  int witness; /* Nonzero if the node votes but serves no programs. */
  int self;    /* Nonzero for the queried daemon. */
  enum lock_member_state state;
  lock_bytes address;
} lock_member;

typedef int lock_member_fn(const lock_member* member, void* arg);

/* Lists all configured nodes, sorted by id. */
LOCK_API int lock_members(lock_client* client, lock_member_fn* callback, void* arg);

enum lock_ring_state {
  LOCK_RING_OPERATIONAL = 0, /* The ring is running. In other states a new one is forming. */
  LOCK_RING_GATHER = 1,      /* The nodes are agreeing on the members. */
  LOCK_RING_COMMIT = 2,      /* The members are confirming the new ring. */
  LOCK_RING_RECOVERY = 3,    /* They are exchanging the messages of their old rings. */
  LOCK_RING_LEFT = 4         /* This daemon has left, and is stopping. */
};

/* A configured node, as the queried daemon sees it. */
typedef struct lock_ring_peer {
  uint32_t node;
  int self;
  uint64_t incarnation;  /* 0 if the node is not a member of the ring. */
  uint64_t acknowledged; /* The member is known to have all packets up to this one. */
  int heard;             /* Nonzero if it has been heard from, heard_ago_ns ago. */
  uint64_t heard_ago_ns;
  /* The node is temporarily ignored, because it broke up rings without joining the next one. */
  int barred;
  uint16_t key; /* The key that it encrypts with, or 0 if it has not been heard from. */
} lock_ring_peer;

/* The status of the ring. The library fills in the fields that fit within `size`. Packets are
 * identified by sequence number, and windows are measured in packets. */
typedef struct lock_ring_info {
  size_t size; /* sizeof(lock_ring_info). */
  enum lock_ring_state state;
  uint64_t ring_sequence;       /* Identifies the most recently formed ring. */
  uint32_t ring_representative; /* The ring's lowest node id. */
  uint64_t ring_nonce;          /* A random part of the ring's id. */
  uint64_t rotation_ns; /* The time between token visits, including pauses on an idle ring. */
  uint64_t rotation_average_ns;
  uint64_t rotation_longest_ns;
  uint64_t highest;          /* The highest packet that this node knows of. */
  uint64_t received;         /* The last packet received before a gap. */
  uint64_t stable;           /* The last packet that all members are known to have. */
  uint64_t delivered;        /* The last packet delivered on this node. */
  uint64_t stored;           /* The number of packets stored on this node. */
  uint64_t waiting_messages; /* Messages that are waiting for the token. */
  uint64_t waiting_bytes;
  uint64_t waiting_bytes_max;
  uint64_t waiting_datagrams;  /* Datagrams that are waiting for the socket. */
  uint32_t personal_window;    /* The limit for one member per token visit. */
  uint32_t rotation_window;    /* The limit for all members per rotation. */
  uint32_t accelerated_window; /* How many of a visit's packets may follow the token. */
  uint32_t outstanding_max;    /* The limit on numbered packets that some member lacks. */
  const lock_ring_peer* peers; /* Sorted by id. */
  size_t peers_len;
} lock_ring_info;

/* Gets the status of the ring. Set info->size before the call. */
LOCK_API int lock_ring_status(lock_client* client, lock_ring_info* info);

/* An entry in the ring log of the queried daemon. */
typedef struct lock_ring_event {
  uint64_t number;              /* Counts from 1 since the daemon started. */
  uint64_t ago_ns;              /* The time from the first occurrence to the reply. */
  uint64_t lasted_ns;           /* How long the event kept recurring. */
  uint32_t times;               /* The number of occurrences. */
  lock_bytes event;             /* The kind of event, as one word. */
  uint64_t ring_sequence;       /* The ring that it concerns. */
  uint32_t ring_representative; /* The ring's lowest node id. */
  uint64_t ring_nonce;          /* A random part of the ring's id. */
  uint32_t node;                /* The node that it concerns, or 0. */
  lock_bytes text;              /* Human-readable details, which may be empty. */
} lock_ring_event;

typedef int lock_ring_log_fn(const lock_ring_event* event, void* arg);

/* Lists the ring events with numbers above `since`, oldest first. The daemon keeps the last 512. */
LOCK_API int lock_ring_log(lock_client* client, uint64_t since, lock_ring_log_fn* callback,
                           void* arg);

/* A member that left or joined the ring. */
typedef struct lock_why_member {
  uint32_t node;
  uint64_t incarnation;
  int came;       /* Nonzero if it joined. A member that left and joined is listed twice. */
  lock_bytes why; /* A human-readable reason. */
} lock_why_member;

/* A configuration change. The library fills in the fields that fit within `size`. */
typedef struct lock_why_info {
  size_t size; /* sizeof(lock_why_info). */
  int changed; /* 0 if no such change is known. The other fields are then meaningless. */
  uint64_t ring_sequence;
  uint32_t ring_representative; /* The ring's lowest node id. */
  uint64_t ring_nonce;          /* A random part of the ring's id. */
  uint64_t ago_ns;              /* The time from the ring's formation to the reply. */
  uint64_t took_ns;             /* How long the formation took, or 0 if unknown. */
  lock_bytes trigger;           /* A description of what ended the previous ring. */
  const uint32_t* nodes;        /* The ids of the members. */
  size_t nodes_len;
  const lock_why_member* changes; /* Members that left are listed first. */
  size_t changes_len;
} lock_why_info;

/* Explains a configuration change, as far as the queried daemon knows. `back` is 0 for the latest
 * change, 1 for the one before, and so on. */
LOCK_API int lock_why(lock_client* client, uint32_t back, lock_why_info* info);

/* Gets one of the last 16 deadlocks that the cluster resolved by refusing a request or conversion.
 * `back` is 0 for the latest, 1 for the one before, and so on. Like lock_deadlock(), the call
 * copies up to `count` steps and returns the total number. `steps` may be NULL if `count` is 0.
 * `*session` and `*request` receive the session and number of the refused operation, and either
 * pointer may be NULL.
 *
 * Errors:
 *  - NOT_FOUND: there is no such deadlock.
 */
LOCK_API int lock_past_deadlock(lock_client* client, uint32_t back, uint64_t* session,
                                uint64_t* request, lock_deadlock_step* steps, size_t count);

/* A lockspace that nodes have joined. */
typedef struct lock_lockspace_item {
  lock_bytes name;
  uint64_t generation; /* Increases with each membership change. */
  int recovered;       /* Nonzero if no locks of failed members remain. */
  const lock_lockspace_member* members;
  size_t members_len;
  const lock_lockspace_member* failed; /* Failures since the last recovered generation. */
  size_t failed_len;
  uint32_t uid; /* The owner of the lockspace. */
  uint32_t gid;
  unsigned permissions; /* Bits for owner, group and others, like a file mode. */
  int stale;            /* Nonzero if the daemon has no quorum. */
} lock_lockspace_item;

typedef int lock_lockspaces_fn(const lock_lockspace_item* item, void* arg);

/* Lists the joined lockspaces by name. Lockspaces that are used without a join are omitted. */
LOCK_API int lock_lockspaces(lock_client* client, lock_lockspaces_fn* callback, void* arg);

#ifdef __cplusplus
}
#endif

#endif
