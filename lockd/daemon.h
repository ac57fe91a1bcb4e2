// A whole daemon but for its sockets, files, clocks and ring member: the replica, the sessions and
// the EVS instances, put together. It decides nothing itself beyond the order in which they are
// asked, and whose message is whose. The rules are
// docs/internals/safety.md.
//
// The driver, one thread, does this after every input to the ring member `node` (datagram,
// timeout), to the daemon (bytes of a client, a written record, a timeout) or to both, with one
// reading `now` of the clocks:
//
//   for (;;) {
//     while (auto event = node.poll_event()) daemon.handle_event(now, std::move(*event));
//     daemon.handle_evidence(now, node.state() == operational ? &node.evidence() : nullptr);
//     bool sent = false;
//     while (auto message = daemon.poll_multicast(node.send_room())) {
//       node.queue(message->service, message->payload);  // And after all: node.send_queued(now).
//       sent = true;
//     }
//     if (!sent) break;                  // A ring of one delivers at once.
//   }
//   if (daemon.poll_new_ring()) node.form_anew(now);
//   node.set_nodes(now, daemon.replica().ring_nodes());
//   while (auto datagram = node.poll_transmit()) send it;
//   if (auto write = daemon.poll_record_write()) start it; later handle_record_written();
//   if (auto write = daemon.poll_hold_write()) start it; later handle_holds_written();
//   while (auto output = daemon.poll_output()) write it, handle_written(), hang up if
//   output->close;
//   if (daemon.waits_for_readers()) once more from the loop on;
//   while (auto event = daemon.poll_event()) log it;
//   if (daemon.failure()) stop the process at once, loudly;
//   wait until the earlier of node.next_timeout() and daemon.next_timeout(), or the next input.
//
// A driver that limits its time per turn passes events and evidence through lockd/backlog.h.
//
// Reading the ring's datagrams comes before reading clients. Nothing here blocks, calls out or
// reads a clock.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "evs/event.h"
#include "lockd/clients/admin/member_requests.h"
#include "lockd/clients/clients.h"
#include "lockd/clients/connections/daemon_event.h"
#include "lockd/clients/groups/instances.h"
#include "lockd/clients/queries/queries.h"
#include "lockd/clients/queries/watchers.h"
#include "lockd/record/record.h"
#include "lockd/replica/replica.h"
#include "lockd/replica/ring_policy.h"

namespace lockd {

// Whose message a payload of the ring is: its last byte, so that taking it off moves nothing. Locks
// and groups share the one ring, and see only what is their own.
enum class PayloadKind : std::uint8_t {
  replica = 1,  // lockd/replica/ring_message.h
  group = 2,    // evs/group_message.h
  flow = 3,     // lockd/clients/groups/group_flow.h
  process = 4,  // evs/process_word.h
  admin = 5,    // lockd/admin/tunnels.h. The driver handles these itself.
  votes = 6,    // lockd/clients/corosync/vote_quorum.h
  member = 7,   // evs/group_message.h
};

inline bool is_of_kind(const evs::Event& event, PayloadKind kind) {
  const auto* delivery = std::get_if<evs::Delivery>(&event);
  return delivery != nullptr && !delivery->payload.empty() &&
         delivery->payload.back() == static_cast<std::byte>(kind);
}

struct DaemonConfig {
  ReplicaConfig replica;
  SessionsConfig sessions;
  InstancesConfig instances;
  QueriesConfig queries;
  MemberRequestsConfig members;
  WatchersConfig watchers;

  // A daemon that leaves waits this long at most for another member to have loaded the table that
  // it holds alone [safety rule 57].
  base::Duration last_holder_wait = std::chrono::seconds(10);

  // And this long at most for its rights to be given back, which the ring does in a turn.
  base::Duration rights_wait = std::chrono::milliseconds(200);

  // One call reports about this many results. A resumed session counts once for each of its
  // requests. The replica also sends only this many messages before the next call.
  std::size_t results_per_turn = 2048;

  // The parts of the others that follow from these: the lease that clients see, names, votes. What
  // is shown of addresses, cluster and version is set by the caller.
  static DaemonConfig from(const ReplicaConfig& replica);
};

// What is to be multicast.
struct Outgoing {
  evs::Service service = evs::Service::safe;
  base::Buffer payload;
};

class Daemon {
 public:
  // `self` is the ring member's name. `record` is its voting record. `draw_secret` gives
  // 128 bits that nobody can guess.
  Daemon(const DaemonConfig& config, base::Processor self, std::optional<Record> record,
         std::function<Secret()> draw_secret);

  // The ring. See lockd/backlog.h for `delivered` and set_ring_ended().
  void handle_event(Instant now, evs::Event&& event, std::optional<Instant> delivered = {});
  void set_ring_ended(bool ended) { replica_.set_ring_ended(ended); }
  void handle_evidence(Instant now, const evs::TokenEvidence* evidence);

  // See Replica::set_clocks_agree() and set_wall_clock().
  void set_clocks_agree(bool agree) { replica_.set_clocks_agree(agree); }
  void set_wall_clock(Instant now, base::WallTime time) { replica_.set_wall_clock(now, time); }

  // Outside the order; see Replica::notice() and poll_new_ring().
  void handle_notice(Instant now, const Notice& notice) { replica_.handle_notice(now, notice); }
  void handle_relative(Instant now, const Notice& notice) { replica_.handle_relative(now, notice); }
  bool poll_new_ring() { return replica_.poll_new_ring(); }
  void set_lease_limit(base::Duration limit) { replica_.set_lease_limit(limit); }
  void set_format_hold(bool held) { replica_.set_format_hold(held); }
  void confirm_update() { replica_.confirm_update(); }

  // The simulator's administrators use these without a connection.
  MemberRequests& member_requests() { return members_; }
  liblock::protocol::CallerList list_callers(Instant now) const {
    return lockd::list_callers(now, replica_, config_.sessions);
  }

  // Groups and watchers are always waiting for deliveries.
  bool may_be_passive() const {
    return replica_.table() != nullptr && instances_.size() == 0 && watchers_.size() == 0;
  }

  // It changes only with Replica::member_set().
  RingPolicy ring_policy() const {
    return lockd::ring_policy(replica_.member_set(), config_.replica.nodes);
  }

  // Locks come first; groups use what they leave. `room` is Node::send_room().
  std::optional<Outgoing> poll_multicast(std::size_t room);

  // The record: at most one write is under way.
  std::optional<RecordWrite> poll_record_write() { return replica_.poll_record_write(); }
  void handle_record_written(Instant now, std::uint64_t id, bool ok);

  // The files of the minimum holds; see Replica::read_holds().
  DamagedHoldFiles read_holds(Instant now, const HoldFileContents& files) {
    return replica_.read_holds(now, files);
  }
  std::optional<HoldWrite> poll_hold_write() { return replica_.poll_hold_write(); }
  void handle_holds_written(Instant now) { replica_.handle_holds_written(now); }

  // The clients. A connection begins with handle_connect() and ends with handle_hang_up(), or with
  // an output that says close; bytes may come in any portions up to a few KiB.
  void handle_connect(Instant now, ConnectionId connection, const Peer& peer);
  void handle_bytes(Instant now, ConnectionId connection, base::Bytes bytes);
  void handle_hang_up(Instant now, ConnectionId connection, HangUp how);

  // Like handle_bytes(), but stops after the first request. Returns the number of bytes consumed.
  std::size_t handle_request(Instant now, ConnectionId connection, base::Bytes bytes) {
    return clients_.receive_one(now, connection, bytes);
  }

  // A word about readers may be due once they have read: poll_multicast() is wanted after writing.
  bool waits_for_readers() const { return instances_.waits_for_readers(); }

  // What is to be written now. What a socket did not take is offered again after handle_writable().
  // A driver that is short of time clears `with_bulk`, and does not sleep while bulk output
  // remains.
  std::optional<ClientOutput> poll_output(bool with_bulk = true);
  bool has_bulk_output() const { return clients_.has_bulk_output(); }
  void handle_written(ConnectionId connection, std::size_t bytes) {
    clients_.wrote(connection, bytes);
  }
  void handle_writable(ConnectionId connection) { clients_.writable(connection); }
  void handle_broken_pipe(ConnectionId connection) { clients_.drop_queries(connection); }

  // Whether this connection should be read in large portions.
  bool reads_much(ConnectionId connection) const { return clients_.reads_much(connection); }

  // To be called when next_timeout() is reached; calling it early is harmless.
  void handle_timeout(Instant now);
  std::optional<base::Duration> next_timeout() const;

  // The first step of an orderly stop; see Replica::prepare_stop(). Clients are served as before.
  // The driver calls stop() when may_stop() is true.
  void prepare_stop(Instant now) { replica_.prepare_stop(now); }
  bool may_stop(Instant now) const { return replica_.may_stop(now); }

  // A clean shutdown: clients are told and hung up on. When may_leave() says so the driver writes
  // what is left to write, calls Node::leave() and sends what that gives. What clients hold stays
  // theirs until the last duration that they were told has run out: the others wait for it.
  void stop(Instant now);
  bool may_leave(Instant now) const;

  // See Replica::must_finish() and Replica::restore().
  void finish() { replica_.finish(); }
  base::Result<void, std::string> restore(base::Bytes file) { return replica_.restore(file); }

  // Whether stop() has got as far as to hang up on all clients.
  bool has_dismissed_clients() const { return shut_down_; }

  std::optional<DaemonEvent> poll_event();

  // Set once and for ever when only stopping is safe.
  const std::optional<std::string>& failure() const { return replica_.stop_reason(); }

  // Why somebody wants this daemon to end, if so. The driver then does what it does on SIGTERM.
  const std::optional<std::string>& stop_order() const {
    return instances_.processes().stop_order();
  }

  ReplicaStatus status(Instant now) const { return replica_.status(now); }
  const Replica& replica() const { return replica_; }
  const Queries& queries() const { return queries_; }
  const Clients& clients() const { return clients_; }
  const Instances& instances() const { return instances_; }

  // Payloads of the ring that were nobody's: each is a bug somewhere.
  std::uint64_t foreign_payloads() const { return foreign_payloads_; }

  // Frees what a table that was larger has left behind. Nobody can see a difference.
  void shed_memory() {
    replica_.shed_memory();
    clients_.shed_memory();
  }

  // See Replica::take_discards().
  Discards::Objects take_discards() { return replica_.take_discards(); }

  // For tests and simulation. `body` is ordered as if a client had asked for it.
  void order(Instant now, const Command::Body& body) {
    static_cast<void>(replica_.submit(now, body));
  }
  void set_observer(ReplicaObserver* observer) { replica_.set_observer(observer); }
  void check_invariants() const;
  const RightsStatistics& rights() const { return clients_.rights(); }

 private:
  base::Duration rights_wait() const;
  void shut_down(Instant now);
  void note_phase(Instant now);
  void pass_on_quorum();
  void tell_instances();
  void handle_delivery(Instant now, evs::Delivery&& delivery, Instant delivered);
  void report_results(Instant now);

  DaemonConfig config_;
  Replica replica_;
  Queries queries_;
  MemberRequests members_;
  Instances instances_;
  Watchers watchers_;
  Clients clients_;
  std::uint64_t foreign_payloads_ = 0;
  ReplicaPhase phase_ = ReplicaPhase::inactive;
  bool cold_ = false;  // As watchers know it.
  bool failure_noted_ = false;
  std::optional<Instant> stopping_;
  bool shut_down_ = false;
  std::optional<base::Duration> results_left_at_;  // Set while results wait for the next turn.
  base::Duration turn_began_{0};
  std::size_t sent_in_turn_ = 0;
  std::deque<DaemonEvent> events_;
};

}  // namespace lockd
