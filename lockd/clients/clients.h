// Dispatches between this daemon's client connections and the replica: requests become ordered
// commands, and outcomes become replies. The work itself is delegated to one class per topic.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>

#include "base/bytes.h"
#include "base/time.h"
#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/admin/caller_queries.h"
#include "lockd/clients/admin/member_requests.h"
#include "lockd/clients/admin/node_requests.h"
#include "lockd/clients/cache/rights.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/copies/copy_clients.h"
#include "lockd/clients/corosync/corosync_clients.h"
#include "lockd/clients/groups/instance_clients.h"
#include "lockd/clients/groups/instances.h"
#include "lockd/clients/http/http_calls.h"
#include "lockd/clients/locks/barrier_outcomes.h"
#include "lockd/clients/locks/lock_times.h"
#include "lockd/clients/locks/news.h"
#include "lockd/clients/locks/requests.h"
#include "lockd/clients/locks/waits.h"
#include "lockd/clients/queries/queries.h"
#include "lockd/clients/queries/watcher_clients.h"
#include "lockd/clients/queries/watchers.h"
#include "lockd/clients/recovery/notes.h"
#include "lockd/clients/recovery/vouching.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/clients/sessions/early_renewals.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/clients/sessions/sessions.h"
#include "lockd/clients/sessions/slots.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Clients {
 public:
  // All references must outlive this object. `draw_secret` returns 128 unpredictable bits.
  Clients(const SessionsConfig& config, base::Processor self, Replica& replica, Queries& queries,
          MemberRequests& members, Instances& instances, Watchers& watchers,
          std::function<Secret()> draw_secret);

  void connect(Instant now, ConnectionId connection, const Peer& peer);
  std::size_t receive_one(Instant now, ConnectionId connection, base::Bytes bytes);
  void hang_up(Instant now, ConnectionId connection, HangUp how);

  // Returns the next connection that has new output or must be closed. Bytes that the socket does
  // not accept are kept until writable().
  std::optional<ClientOutput> poll_output(bool with_bulk);
  bool has_bulk_output() const { return connections_.has_bulk_output(); }
  void wrote(ConnectionId connection, std::size_t bytes);
  void writable(ConnectionId connection) { connections_.writable(connection); }

  // Whether this connection carries bulk traffic and should be read in large chunks.
  bool reads_much(ConnectionId connection) const;

  // Closes the connection of a client that can no longer read, if it only sends queries. The
  // requests of a session or an instance still have effects.
  void drop_queries(ConnectionId connection);

  // Reconciles the sessions with the table [safety rule 7]. Call it after giving the replica its
  // evidence and before reporting any outcome.
  void review(Instant now);

  // Whether outcomes may be reported to clients.
  bool may_tell(Instant now) const { return answers_.may_tell(now); }

  // Reports an outcome that the replica has just released.
  void tell(Instant now, const Effect& outcome);

  // The number of requests that tell() visits for this outcome, at least 1.
  std::size_t work_of(const Effect& outcome);

  // Does the work that the outcomes have unblocked. Call it after reporting them.
  void advance(Instant now);

  // Whether review() or advance() has stopped at its budget, and must be called again at once.
  bool has_work_left(Instant now) const;

  void handle_timeout(Instant now);
  std::optional<base::Duration> next_timeout() const;

  // Call this before shut_down(), so that cached grants reach the table and survive the daemon.
  void give_rights_back(Instant now) { rights_.end(now); }
  bool rights_given_back() const { return rights_.all_given_back(); }
  bool has_holds_under_way() const { return rights_.has_holds_under_way(); }

  // Stops accepting clients and notifies the existing ones. They keep their locks until the
  // deadlines that they were given [safety rule 10]. Call it until it returns true.
  bool shut_down(Instant now) { return connections_.shut_down(now); }
  bool is_shut_down() const { return connections_.is_shut_down(); }

  std::optional<DaemonEvent> poll_event() { return connections_.poll_event(); }

  // The clients with an EVS instance, and the watchers.
  InstanceClients& instances() { return instance_clients_; }
  WatcherClients& watchers() { return watcher_clients_; }
  CorosyncClients& corosync() { return corosync_clients_; }

  std::size_t connections() const { return connections_.all().size(); }
  std::size_t sessions() const { return slots_.size(); }
  const SessionsStatistics& statistics() const { return statistics_; }

  const Notes& notes() const { return notes_; }
  const CallerQueries& caller_queries() const { return caller_queries_; }
  const RightsStatistics& rights() const { return rights_.statistics(); }

  // The number of waits with a running time-out.
  std::size_t impatient() const { return waits_.size(); }

  void shed_memory() { connections_.shed_memory(); }

  // For tests and simulation: fails a CHECK if an invariant is violated.
  void check_invariants() const;

 private:
  bool take_request(Instant now, ConnectionId id, base::Bytes content);
  template <typename Request>
  void on(Instant now, ConnectionId id, const Request& request);
  void on(Instant now, ConnectionId id, const liblock::protocol::Hello& hello);
  void on(Instant now, ConnectionId id, const liblock::protocol::ActFor& request);
  void on(Instant now, ConnectionId id, const liblock::protocol::ProcessId& client);
  void check_gateway(Instant now, ConnectionId id, const ClientConnection& wire);
  bool may_use_witness(const Peer& peer, const liblock::protocol::Hello& hello) const;
  void on(Instant now, ConnectionId id, const liblock::protocol::Keepalive& keepalive);
  void on(Instant now, ConnectionId id, const liblock::protocol::Close& close);
  void on(Instant now, ConnectionId id, const liblock::protocol::Capabilities& capabilities);
  void on(Instant now, ConnectionId id, const liblock::protocol::LocksLost& lost);
  void on(Instant now, ConnectionId id, const liblock::protocol::OnlyBackground& notice);
  void on(Instant now, ConnectionId id, const liblock::protocol::StatusQuery& query);
  void on(Instant now, ConnectionId id, const liblock::protocol::LastCallQuery& query);
  void on(Instant now, ConnectionId id, const liblock::protocol::OldClientsQuery& query);
  void on(Instant now, ConnectionId id, const liblock::protocol::MetersQuery& query);
  void on(Instant now, ConnectionId id, const liblock::protocol::ClusterQuery& query);
  void on(Instant now, ConnectionId id, const liblock::protocol::CallersQuery& query);

  template <typename Outcome>
  void on(Instant now, const Outcome& outcome);
  void on(Instant now, const Resumed& resumed);
  void on(Instant now, const Replied& replied);
  void on(Instant now, const Unsearched& unsearched);
  void on(Instant now, const HttpApplied& applied) { http_calls_.on(now, applied); }
  bool is_for_house(SessionId session) const;
  void tell_rights(Instant now);
  void recheck_waiting(Instant now);

  SessionsConfig config_;
  SessionsStatistics statistics_;
  base::Processor self_;
  Replica& replica_;
  Queries& queries_;
  MemberRequests& members_;
  Instances& instances_;
  Watchers& watchers_;

  // In dependency order: each member uses only those declared before it.
  AccessRules access_;
  LockTimes times_;
  Outbox outbox_;
  Rights rights_;
  Waits waits_;
  Slots slots_;
  Connections connections_;
  Notes notes_;
  Vouching vouching_;
  Answers answers_;
  News news_;
  Requests requests_;
  BarrierOutcomes barriers_;
  SessionLeases leases_;
  EarlyRenewals early_renewals_;
  Losses losses_;
  HttpCalls http_calls_;
  Sessions sessions_;
  WatcherClients watcher_clients_;
  InstanceClients instance_clients_;
  CopyClients copy_clients_;
  NodeRequests node_requests_;
  CallerQueries caller_queries_;
  CorosyncClients corosync_clients_;

  std::uint64_t reviewed_version_ = 0;
  std::uint64_t reviewed_replacements_ = 0;
  std::uint64_t reviewed_restrictions_ = 0;
  std::optional<SessionId> last_rechecked_;  // It is set while recheck_waiting() has work left.
  MemberSetPtr rules_of_;                    // The member set from which the rules were last read.
  bool new_rules_ = false;  // The rules changed since cached locks were last returned.
  bool told_serving_ = false;
  std::optional<base::Duration> next_sweep_;
  bool has_swept_connections_ = false;
};

}  // namespace lockd
