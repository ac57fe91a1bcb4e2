// The table of features, with the cluster format and the client protocol version that each one
// needs. Daemons and clients ask this table instead of comparing numbers. wire.md lists the
// formats and the versions.
#pragma once

#include <cstdint>
#include <string_view>
#include <variant>

namespace base {

// The feature level of a cluster: the messages, tables, records and limits that all members have in
// common. A cluster uses the highest format that all its members can read.
using Format = std::uint16_t;

// The feature level of one daemon towards its clients, which it states in its Welcome.
using ProtocolVersion = std::uint16_t;

// Each release works beside the one before it, and nothing older. These are the format and the
// protocol version of that release.
inline constexpr Format kOldestFormat = 13;
inline constexpr ProtocolVersion kOldestProtocolVersion = 12;

inline constexpr Format kNewestFormat = 14;
inline constexpr ProtocolVersion kNewestProtocolVersion = 12;

// The remedy in every refusal that the cluster format causes. Without a hold, the command is
// harmless.
inline constexpr const char* kFinishUpdate =
    "update lockd on all nodes, and then run \"lockctl format confirm\"";

struct Feature {
  Format format;
  ProtocolVersion version;
  std::string_view name;  // For messages, as in "the daemon does not know <name>".
};

// Returns the feature that a request needs, or null if it needs none.
template <typename... Requests>
const Feature* feature_of(const std::variant<Requests...>& request) {
  const auto needed = [](const auto& one) -> const Feature* {
    if constexpr (requires { one.feature(); }) return one.feature();
    return nullptr;
  };
  return std::visit(needed, request);
}

namespace feature {

// The cluster keeps its list of members. In format 1 the list is in the file of each node.
inline constexpr Feature member_sets{2, 1, "member sets"};

// Each user has a share of what all users have in common, the search for deadlocks is bounded, and
// the cluster has settings.
inline constexpr Feature shares{3, 1, "shares of users"};

// The table supports cached locks, and nodes may encrypt with either cipher.
inline constexpr Feature rights{4, 2, "rights"};

inline constexpr Feature semaphores{5, 3, "semaphores"};
inline constexpr Feature access_rules{5, 3, "rules"};
inline constexpr Feature many_agents{5, 1, "session limits for agents"};
inline constexpr Feature process_groups{5, 4, "process groups"};
inline constexpr Feature node_names{2, 4, "node names"};

// The library waits for the margin before it releases a lost lock [safety rule 13].
inline constexpr Feature client_margin{1, 5, "margins in the client"};

// A cached lock blocks others until its deadline, whatever happens to its holder's connection
// [safety rule 67]. A daemon caches locks only if the cluster and the client have this feature.
inline constexpr Feature cached_locks{6, 5, "cached locks"};

// The sessions that a forced leave ends keep their locks for a lease [safety rule 72].
inline constexpr Feature eviction{6, 1, "forced leaves that wait"};

// The table checks who may adopt the orphan lock of another user.
inline constexpr Feature checked_adoption{6, 1, "checks of adoptions"};

// Every step of the table has a bound on its work.
inline constexpr Feature bounded_steps{6, 1, "bounded steps"};

// A slow reader pauses only its own groups.
inline constexpr Feature group_pauses{6, 1, "pauses of single groups"};

// Nodes exchange heartbeats, and a healthy majority removes unhealthy nodes (protocol.md).
inline constexpr Feature heartbeats{7, 1, "heartbeats"};

// An epoch begins as soon as a majority has written it. An older node would report that it has no
// vote whenever its write is not among the first.
inline constexpr Feature prompt_epochs{7, 1, "epochs that do not wait for slow disks"};

// The daemon reports the quality of its links and the nodes on probation.
inline constexpr Feature link_health{1, 6, "link health reports"};

// The member set lists the banned agents, and the nodes that were removed last.
inline constexpr Feature agent_bans{8, 7, "agent bans"};
inline constexpr Feature former_members{8, 1, "former members"};

// lockctl reaches the daemons of other nodes through the ring (lockd/admin/tunnels.h).
inline constexpr Feature tunnels{8, 7, "remote node administration"};

// A cluster that is re-created from its survivors inherits their settings [safety rule 73].
inline constexpr Feature inherited_settings{8, 1, "inherited settings"};

// The name of an agent does not count against the length of its sessions' labels.
inline constexpr Feature whole_labels{8, 1, "whole labels behind agents"};

// Programs written for corosync have a quorum of their own (lockd/clients/corosync/vote_quorum.h).
inline constexpr Feature vote_quorum{9, 8, "quorum for corosync applications"};

// The cluster keeps a lock for a time after its holder has gone (lockd/state/minimum_holds.h).
inline constexpr Feature minimum_holds{10, 9, "minimum holds"};

// The sender of a packet collects its acknowledgements (evs/fast/direct_acknowledgements.h).
inline constexpr Feature collected_acknowledgements{11, 1, "collected acknowledgements"};

// The table stores the result of a queued request until the client has it [safety rule 84].
inline constexpr Feature stored_results{12, 1, "stored results"};

// A node's orphan locks and lockspaces survive a short absence of its daemon [safety rule 85].
inline constexpr Feature node_returns{12, 1, "orphans and lockspaces that survive a restart"};

// An administrator can change the permissions of a lockspace.
inline constexpr Feature lockspace_permissions{12, 11, "changes of lockspace permissions"};

// Fencing tokens follow the wall clock, and an administrator can raise them.
inline constexpr Feature clock_tokens{12, 11, "raising fencing tokens"};

// The largest clock drift that any node was configured with determines the wait.
inline constexpr Feature shared_drift{12, 1, "a cluster-wide clock drift"};

// The daemon detects a program that reaches it through a forwarding process [safety rule 86].
inline constexpr Feature process_ids{1, 11, "process ids"};

// Each session has its own lease, up to a limit [safety rules 87 to 92].
inline constexpr Feature session_leases{12, 11, "leases per session"};

// An administrator can revoke a grant [safety rules 93, 94].
inline constexpr Feature revocation{12, 11, "revocations"};

// The table has sessions that belong to no daemon [safety rules 95 to 99].
inline constexpr Feature http_sessions{12, 11, "HTTP sessions"};

// A lockspace can keep the locks of a failed holder until recovery [safety rules 100 to 106].
inline constexpr Feature retention{12, 11, "retained locks"};

// A lock can cover a part of its resource.
inline constexpr Feature ranges{12, 11, "byte ranges"};

// Only its user's share of the table limits the locks of a session.
inline constexpr Feature large_sessions{12, 11, "more than 65,536 locks per session"};

// Clients report the locks that they have lost, and the daemon reports the age of the oldest lock.
inline constexpr Feature lock_monitoring{1, 11, "reports on lost and old locks"};

// The members of a group have ids, complete views and direct messages (docs/concepts/groups.md).
inline constexpr Feature group_members{12, 11, "group members"};

// The daemon turns exported settings into a single change of the member set.
inline constexpr Feature atomic_restore{2, 11, "atomic restores"};

// The text of a session says which instance of an agent it belongs to (base/agents.h).
inline constexpr Feature agent_instances{12, 1, "instance names of agents"};

// Members with idle clients do without each other's acknowledgements (evs/fast/passive_members.h).
inline constexpr Feature passive_members{12, 1, "passive members"};

// A daemon that stops in order saves the table for its successor [safety rules 109 to 113].
inline constexpr Feature saved_tables{13, 1, "saved tables"};

// Nodes remember an orderly stop that was announced without a quorum [safety rule 116].
inline constexpr Feature remembered_stops{13, 1, "stops without a quorum"};

// The waits for a node's earlier daemons begin again at each restart of all nodes, so the table has
// room for many of them [safety rule 85].
inline constexpr Feature many_restarts{13, 1, "many restarts in a row"};

// Each PURGE is shared among the users and their sessions [safety rule 59].
inline constexpr Feature purges_in_turn{13, 1, "purges in turn"};

// A lock that asks for notifications gets them even if that conversion is refused.
inline constexpr Feature notified_refusals{13, 1, "notifications after a refused conversion"};

// A node renews its sessions while it loads the table [safety rules 122 to 125].
inline constexpr Feature early_renewals{13, 1, "renewals during a load"};

// Other requests pass those of a node that has left (docs/concepts/locks.md, "Grant order").
inline constexpr Feature absent_waiters{13, 1, "passing the requests of absent nodes"};

// The daemon filters the locks of a resource by range, and pages them by key.
inline constexpr Feature keyed_pages{1, 12, "listings by key"};

// The daemon reports when its waits end, and an administrator can end them [safety rule 117].
inline constexpr Feature wait_times{1, 12, "the ends of waits"};

// The member set stores the hold of the cluster format [safety rule 107].
inline constexpr Feature shared_format_hold{12, 1, "a cluster-wide format hold"};

// A program can end its own minimum hold while it has the lock.
inline constexpr Feature own_hold_ends{13, 12, "early ends of minimum holds"};

// One holder's locks form one failure, a lockspace can retain locks after an exception, and
// recovery requests pass the waiters [safety rules 126 to 128].
inline constexpr Feature whole_failures{13, 12, "locks that are retained after an exception"};

// The failure of a cold start has a fencing stage [safety rule 106].
inline constexpr Feature cold_fencing{13, 1, "fencing after a cold start"};

// A confirmation of fencing covers one instance of an agent [safety rule 104].
inline constexpr Feature instance_fencing{13, 12, "confirmations for one instance of an agent"};

// Failures belong to machines, and daemons vouch for their own holders [safety rules 129 to 136].
inline constexpr Feature machines{13, 12, "the options --trust-exits and --members-only"};

// The table lists the copies of a group's state, and decides which may confirm writes
// (docs/internals/group-grants.md).
inline constexpr Feature group_grants{13, 12, "lists of a group's copies"};

// The member set lists the callers of the lock API [safety rules 137 to 141].
inline constexpr Feature cluster_callers{13, 12, "callers that belong to the cluster"};

// Candidates and the participants of barriers can share an HTTP session (http-sessions.md).
inline constexpr Feature http_barriers{13, 12, "elections and barriers in HTTP sessions"};

// The daemon lists the programs that use an outdated library.
inline constexpr Feature old_clients{1, 12, "lists of outdated clients"};

}  // namespace feature

}  // namespace base
