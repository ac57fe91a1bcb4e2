// The replica: what stands between the ring's events and the replicated state. It owns the life of
// the table across configurations (exchange, record, activation, snapshot), the lease, the waits,
// and who may be told what; sockets, files, the ring and the clients' connections belong to others.
// The rules are those of docs/internals/safety.md.
//
// After each input to the ring the driver (1) hands over every event that Node::poll_event()
// yields, (2) calls handle_evidence(), (3) drains poll_multicast(), poll_record_write(),
// poll_hold_write() and poll_effect(), and asks next_timeout() again. Not thread-safe; nothing
// blocks; nothing calls out.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "evs/event.h"
#include "lockd/members/neighbours.h"
#include "lockd/members/notice.h"
#include "lockd/members/relatives.h"
#include "lockd/record/epoch.h"
#include "lockd/record/record.h"
#include "lockd/record/record_keeper.h"
#include "lockd/replica/config.h"
#include "lockd/replica/discards.h"
#include "lockd/replica/hold_files.h"
#include "lockd/replica/ring_message.h"
#include "lockd/replica/table_report.h"
#include "lockd/state/command.h"
#include "lockd/state/state.h"
#include "lockd/state/table_watcher.h"

namespace lockd {

using base::Instant;

enum class SubmitError : std::uint8_t {
  try_again,  // Too many commands are under way, or too many effects are held. Later inputs make
              // room.
  too_long,   // The command does not fit into a message.
  stopped,    // The replica has stopped: see Replica::stop_reason().
};

// Where this node stands. `loading` and `active` are in an epoch whose ACTIVATE was delivered in
// this regular configuration; only `active` has the table.
enum class ReplicaPhase : std::uint8_t {
  inactive,    // No quorum, or a configuration is just changing.
  exchanging,  // A regular configuration stands; its members have not all spoken.
  activating,  // The choice is made; records are being written.
  loading,     // Active epoch, without a table yet: a snapshot comes.
  active,      // Active epoch, with the table.
  stopped,
};

std::string_view to_string(ReplicaPhase phase);

struct ReplicaStatus {
  ReplicaPhase phase = ReplicaPhase::inactive;
  evs::Configuration configuration;  // The last one announced.
  std::uint32_t votes_present = 0;   // Of its members; amnesiacs count 0.
  std::uint32_t votes_needed = 0;
  bool amnesiac = false;       // No valid record was found: this node has no vote.
  bool observer = false;       // Has no vote in this epoch, or is late in writing its record.
  bool record_full = false;    // Too many unrefuted attempts: this node attempts no more.
  bool not_founded = false;    // There is no cluster yet, and not all are here who are to found it.
  bool listens = false;        // Before it founds a cluster alone.
  bool lists_differ = false;   // The files of those in the ring name other nodes or votes.
  bool no_quorum = false;      // All have spoken, and have too few votes.
  bool declined = false;       // This version cannot run the ring's round [safety rule 143].
  bool two_clusters = false;   // Somebody in the ring is of another cluster.
  bool removed = false;        // This node was a member, and is none any more.
  std::optional<Epoch> epoch;  // The active one, or that of the table held.
  std::size_t holders = 0;     // Members with the table, in an active epoch.
  std::uint64_t bytes_loaded = 0;  // Of the snapshot, while a member is waiting for one.
  bool cold = false;  // The table began empty; nothing is granted before the wait is over.
  std::size_t orphans = 0;
  bool lease_live = false;
  std::uint64_t tokens_ahead_seconds = 0;  // Of the wall clock [safety rule 78].

  // The votes present would suffice, but an interrupted membership change waits for these nodes.
  std::vector<base::NodeId> awaited_by_change;
};

// liblock::protocol::Leases documents these.
struct LeaseStatus {
  base::Duration node_lease{0};
  base::Duration configured_limit{0};
  base::Duration limit{0};
  base::Duration failover_wait{0};
  base::Duration cold_start_wait{0};
};

// The cluster has lost its table, or is about to give it up, and grants nothing for a while.
struct ColdStart {
  base::RingId ring;  // It identifies this cold start.
  base::Duration left{0};

  // These members may still have the table, and are awaited for this long [safety rule 114].
  base::Duration table_wait_left{0};
  std::vector<base::NodeId> awaited;
};

// A holder of the table has found a session attached to this daemon after the token's `release`.
struct Confirmation {
  Generation generation{};
  Instant release;
  base::Duration lease{0};  // The session's, as the table has it.
};

// How often each rare thing happened: empty coverage must show.
struct ReplicaStatistics {
  std::uint64_t activations = 0;                // Delivered in a regular configuration.
  std::uint64_t activations_in_transition = 0;  // Delivered in a transitional one: label only.
  std::uint64_t cold_starts = 0;
  std::uint32_t table_lost_at = 0;  // The last cold start but a founding, in seconds since 1970.
  std::uint64_t saved_tables_used = 0;
  std::uint64_t snapshots_served = 0;
  std::uint64_t snapshots_loaded = 0;
  std::uint64_t snapshots_restarted = 0;  // The log overflowed, or the chain was not chosen.
  std::uint64_t stagings_kept = 0;        // Across a change of ring.
  std::uint64_t held_told = 0;            // Outcomes told later than they were applied.
  std::uint64_t held_discarded = 0;
  std::uint64_t applied = 0;
  std::uint64_t applied_in_transition = 0;
  std::uint64_t foreign_ring_ignored = 0;  // Tagged with another ring than they were ordered in.
  std::uint64_t before_activate_ignored = 0;
  std::uint64_t resent = 0;
  std::uint64_t orphans_marked = 0;
  std::uint64_t orphans_expired = 0;
  std::uint64_t orphans_resumed = 0;
  std::uint64_t locks_expired = 0;  // Only one node of the ring counts these two.
  std::uint64_t revocations = 0;
  std::uint64_t attempts_refuted = 0;
  std::uint64_t observers = 0;
  std::uint64_t amnesiacs_refused = 0;
  std::uint64_t digest_comparisons = 0;
  std::uint64_t renewals = 0;
  std::uint64_t ceilings_raised = 0;
  std::uint64_t cache_entries_limited = 0;  // To keep the fencing tokens below the clock.
  std::uint64_t changes_of_members = 0;     // That came into force.
  std::uint64_t malformed = 0;  // Messages of the ring that made no sense; each is a bug somewhere.
};

// Who belongs to the cluster, as this node knows it.
struct MembersStatus {
  MemberSetPtr in_force;  // Null before there is a cluster.
  MemberSetPtr wanted;    // The change under way; null if there is none.

  // The last change is over: a majority has it on disk, and what it removed is not needed any more
  // [safety rule 36].
  bool done = false;
  bool in_epoch = false;  // This node is in an active one; if not, members can not be changed here.

  // The disks of those in the ring.
  std::vector<Disk> disks;
  std::map<base::NodeId, std::string> programs;  // Their versions, for people.
};

// What a replica does to its table, told as it happens: for the simulator's judges and for nothing
// else. The observer must not call back.
class ReplicaObserver {
 public:
  virtual ~ReplicaObserver() = default;

  // ACTIVATE was delivered in `configuration` and taken; `epoch` is that of the regular one of
  // `members`.
  virtual void activated(const Epoch& epoch, const std::vector<base::Processor>& members,
                         const std::vector<base::Processor>& holders, const Activate& activate,
                         const evs::Configuration& configuration) = 0;

  // The command of `delivery` was applied to the table of `epoch`, which now is `state`; also the
  // departures of an ACTIVATE. A newcomer's table is
  // told of from the moment its snapshot is loaded.
  virtual void applied(const Epoch& epoch, const evs::Delivery& delivery,
                       const evs::Configuration& configuration, const State& state,
                       const Effects& effects) = 0;
};

class Replica {
 public:
  // `record` is this node's voting record; none makes this node an amnesiac. `config` must be
  // valid, and `self` be the ring member's name with its incarnation.
  Replica(const ReplicaConfig& config, base::Processor self, std::optional<Record> record);
  ~Replica();
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // `delivered` is the time at which the ring delivered the event, if that was before `now`.
  void handle_event(Instant now, evs::Event&& event, std::optional<Instant> delivered = {});

  // Whether the last event has left work, which handle_timeout() continues in steps. The next event
  // would finish it at once, so a driver that limits its turns holds events back [safety rule 145].
  bool is_busy() const;

  // The driver should call this after each time-out, and destroy the result in another thread.
  Discards::Objects take_discards();

  // While a configuration change waits behind other events, table() is null [safety rule 119].
  void set_ring_ended(bool ended);

  // What the ring proves now: Node::evidence() if the node is Operational, null if not. Whether
  // effects may be told is decided here, so that nothing is told out of an install step
  // [safety rules 3, 47].
  void handle_evidence(Instant now, const evs::TokenEvidence* evidence);

  // Whether the clocks that leases rest upon run alike (lockd/replica/clock_watch.h); true at
  // first. While not, the lease is not renewed, and so runs out.
  void set_clocks_agree(bool agree);

  // Only the choice of fencing tokens and stored holds depend on the wall clock. Call this before
  // the first event, and whenever the clock may have been set.
  void set_wall_clock(Instant now, base::WallTime time);

  // There is never more than one under way. The write with this id is durable, or has failed for
  // good.
  void handle_record_written(Instant now, std::uint64_t id, bool ok);

  // The driver passes the files of the minimum holds once, after set_wall_clock() and before the
  // first event. Their contents must be durable.
  DamagedHoldFiles read_holds(Instant now, const HoldFileContents& files);

  // At most one write is under way, beside that of the record.
  std::optional<HoldWrite> poll_hold_write();
  void handle_holds_written(Instant now);

  // To be called when next_timeout() is reached; calling it early is harmless.
  void handle_timeout(Instant now);

  // Takes a command of a local session and sees to it that it is applied in an active epoch,
  // sending it again as often as configurations change in between. It may be taken at any time,
  // also while inactive. It is forgotten once it was applied here or answered by a table that was
  // loaded.
  base::Result<void, SubmitError> submit(Instant now, const Command::Body& body);

  // A submitted command gets the next number, and is pending until its results have been reported.
  std::uint64_t last_command() const;
  bool is_pending(std::uint64_t command) const;
  std::size_t pending_commands() const;

  // Whether a change of the members that was submitted here is still to be applied.
  bool awaits_change() const;

  // Whether a release that was submitted here may still leave a cache entry.
  bool awaits_cache_entry() const;

  // The next message for Node::multicast() with Service::safe, if it has at most `room` bytes: pass
  // Node::send_room(). One that was taken and can not be queued is lost, which is not allowed.
  std::optional<base::Buffer> poll_multicast(std::size_t room);

  std::optional<RecordWrite> poll_record_write();

  // An effect for this daemon (`at` is its processor) that may be told now, in the order of
  // application. It was allowed at the last handle_evidence(), before any further event; the lease
  // must still be live at the send: lease_left(). What is not taken may be discarded by later
  // events.
  std::optional<Effect> poll_effect();

  // Call this after each delivery.
  std::vector<TableReport> take_reports();

  // The HTTP sessions that have changed since the last call. Call this after handle_evidence().
  std::vector<SessionId> take_changed_http_sessions();

  // Whether a majority has reserved all tokens that table() shows. It can be ahead of the outcomes,
  // so nobody may be answered from it until then.
  bool tokens_reserved() const;

  // When handle_timeout() is wanted, on the boot clock; none if nothing is awaited.
  std::optional<base::Duration> next_timeout() const;

  // E: until then, on both clocks, the clients of this node may rely on what the table shows
  // attached to it. Moves on by itself while an active ring lives; stands still otherwise, and then
  // runs out. None before the first.
  std::optional<Instant> lease_deadline() const;

  // How long until E; zero if it has passed.
  base::Duration lease_left(Instant now) const;

  // The same for a client of this session: zero as well if the table does not show it attached to
  // this processor with this generation [safety rule 6], or shows it as revoked. Replies and
  // keep-alives carry this time, plus the extension of a longer lease.
  base::Duration lease_left(Instant now, SessionId session, Generation generation) const;

  // While this node loads the table, a holder confirms its sessions [safety rules 122 to 125]. A
  // check follows the commands that were submitted before it. Its result is lost if the ring
  // changes.
  bool checks_sessions() const;
  bool has_room_for_check() const;
  void check_sessions(std::vector<SessionId> sessions);
  std::vector<CheckedSession> take_checked_sessions();
  std::optional<Confirmation> confirmation_of(SessionId session, Generation generation) const;

  // After so long, nobody relies on what any daemon has told this session by now. Without a
  // session, it applies to the locks that this daemon has granted from its cache.
  base::Duration promises_last(std::optional<SessionId> session = std::nullopt) const;

  // Whether the client of this HTTP session may have reached the deadline of its last renewal. A
  // node that has loaded the table since that renewal notices it too late.
  bool is_overdue(Instant now, SessionId session) const;

  // The time until this minimum hold ends, or nothing without a quorum.
  std::optional<base::Duration> hold_left(Instant now, SessionId id) const;

  // The time until this session expires. Only an orphan, an HTTP session and a failure have one,
  // and only at a node that serves.
  std::optional<base::Duration> wait_left(Instant now, SessionId session) const;

  std::optional<ColdStart> cold_start(Instant now) const;

  // Ends both waits of the cold start that `ring` identifies, on the word of an administrator
  // [safety rule 117]. Returns false if that is not the current one.
  bool end_cold_start(Instant now, const base::RingId& ring);

  // W for this lease, with the largest clock drift in the cluster.
  base::Duration wait_for(base::Duration lease) const;

  // While any member holds the cluster format, it does not rise [safety rule 107]. The others learn
  // of a change in the next ring, for which poll_new_ring() asks. The node also
  // stores its hold in the member set, and only confirm_update() removes it there.
  void set_format_hold(bool held);
  void confirm_update();

  // Whether this node has a hold, or obeys that of the member set.
  bool holds_format() const;

  // The highest format that the cluster uses or is changing to, or 0 if this node knows no cluster.
  Format known_format() const;

  // Replaces ReplicaConfig::lease_limit. If it differs, poll_new_ring() asks for a new ring.
  void set_lease_limit(base::Duration limit);
  LeaseStatus leases() const;

  // What must be added to this node's margin because another node has a larger clock drift.
  base::Duration extra_margin() const;

  // The table, if this node holds it in an active epoch whose ring still stands; null otherwise.
  // What it shows may be told while the lease is live. Borrowed until the next input.
  const State* table() const;

  // The table that this node has, even if it is of an epoch that has ended; null if it has none. To
  // be shown as what was known last, and for nothing else. Borrowed until the next input.
  const State* last_table() const;

  // Grows whenever table() begins to be a different one: with each activation that gives this node
  // a table, and when a snapshot has been loaded. Effects that were not told yet may have been
  // discarded, so the sessions part then looks up each of its sessions: one that is not attached
  // here with its generation is lost or must RESUME; a lock whose client still waits may meanwhile
  // be held [find_lock]; and what the table shows attached here but has no client gets DETACHED
  // ("no ghost sessions", rule 8). Commands that were submitted and whose effect has not been told
  // are sent again by the replica itself, so an effect can come twice.
  std::uint64_t table_version() const;

  // Counts the loads and cold starts, which are the only events that discard effects.
  std::uint64_t tables_replaced() const;

  // Who may be in a ring with this node now: for Node::set_nodes(). Sorted; borrowed until the next
  // input.
  const std::vector<base::NodeId>& ring_nodes() const;

  // True once when the ring is to form anew, so that a change of members or of the lease limit
  // comes into force: for Node::form_anew().
  bool poll_new_ring();

  // Begins to find out whether this node can stop without costing other nodes their locks
  // (lockd/replica/stop_check.h). The node goes on working as before.
  void prepare_stop(Instant now);

  // Whether it can, after prepare_stop(). This stays false for as long as programs have sessions
  // and the other nodes need a slow disk for their majority.
  bool may_stop(Instant now) const;

  // Orders NODE_STOPPING now and in every later epoch, so that the node is not fenced for its
  // absence. prepare_stop() includes this.
  void announce_stop();

  // Whether that announcement is still on its way, and an epoch or a retaining lockspace needs it.
  bool is_announcing_stop() const;

  // After Node::leave(), the driver saves the table in these steps [safety rules 109 to 112]:
  //   1. If must_finish(), it hands over the events of Node::finish(), calls finish(), and carries
  //      out every poll_record_write() once.
  //   2. It stores the result of save(), if there is one. Without `with_table` that is a few bytes.
  bool must_finish() const;
  void finish();
  std::optional<base::Buffer> save(bool with_table = true) const;

  // Takes over what the predecessor has saved. The driver calls this before the first event, and
  // only after it has removed the file. The error says why the file was ignored.
  base::Result<void, std::string> restore(base::Bytes file);

  // The nodes whose disks were too slow in the last test of prepare_stop().
  std::vector<base::NodeId> disks_delaying_stop() const;

  // The nodes that have not written the attempt of this ring, once it has waited for them for
  // longer than ReplicaConfig::disk_limit().
  std::vector<base::NodeId> disks_delaying_epoch(Instant now) const;

  MembersStatus members() const;

  // The set in force alone, as members() has it.
  MemberSetPtr member_set() const;

  // Returns the number of the epoch that this ring attempts, or 0 if it attempts none. All members
  // learn the same number from the ring's last EXCHANGE, and have none before.
  std::optional<std::uint64_t> attempt_of_ring() const;

  // What others outside the ring should be told now and then, without their addresses; and what was
  // heard of them, which may change ring_nodes().
  Notice notice() const;
  void handle_notice(Instant now, const Notice& notice);
  const Neighbours& neighbours() const;
  OwnCluster own_cluster() const;

  // Notices from clusters that `lockctl recover` has separated from this one.
  void handle_relative(Instant now, const Notice& notice);
  const Relatives& relatives() const;

  ReplicaPhase phase() const;
  ReplicaStatus status(Instant now) const;
  const ReplicaStatistics& statistics() const;

  // Set once and for ever when the state was found to differ from the others', or reasoning failed
  // in a way that only stopping makes safe: the daemon must stop loudly.
  const std::optional<std::string>& stop_reason() const;

  // Borrowed; null while nobody watches, which costs nothing.
  void set_watcher(TableWatcher* watcher);

  // See dlm::Table::shed_memory().
  void shed_memory();

  // For tests and simulation. The observer is borrowed; null for none.
  void set_observer(ReplicaObserver* observer);
  void check_invariants() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lockd
