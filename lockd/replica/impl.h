// The replica's insides: what it knows and what its inputs do. Its parts are replica.cc
// (configurations, sending), replica_round.cc (from EXCHANGE to ACTIVATE), replica_table.cc (the
// table and its transfer), replica_duties.cc (lease, telling, waits and other work of a holder) and
// replica_members.cc (who belongs to the cluster, and its changes).
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lockd/members/neighbours.h"
#include "lockd/replica/round.h"
#include "lockd/replica/barrier_clocks.h"
#include "lockd/replica/digest_watch.h"
#include "lockd/replica/held_effects.h"
#include "lockd/replica/lease.h"
#include "lockd/replica/lineage.h"
#include "lockd/replica/own_commands.h"
#include "lockd/replica/replica.h"
#include "lockd/replica/ring_message.h"
#include "lockd/replica/snapshot_transfer.h"
#include "lockd/replica/stop_check.h"

namespace lockd {

using base::Duration;
using base::Processor;

class Replica::Impl {
 public:
  Impl(const ReplicaConfig& config, Processor self, std::optional<Record> record)
      : config_(config),
        self_(self),
        keeper_(std::move(record)),
        lease_(config_),
        own_(config_.commands_max, config_.command_bytes_max) {}

  void handle_event(Instant now, evs::Event&& event);
  void handle_evidence(Instant now, const evs::TokenEvidence* evidence);
  void set_clocks_agree(bool agree) { clocks_agree_ = agree; }
  void handle_record_written(Instant now, std::uint64_t id, bool ok);
  void handle_timeout(Instant now);
  base::Result<void, SubmitError> submit(const Command::Body& body);
  bool awaits_change() const { return own_.has_unapplied_change(); }
  std::optional<base::Buffer> poll_multicast(std::size_t room);
  std::optional<RecordWrite> poll_record_write();
  std::optional<Effect> poll_effect();
  bool tokens_reserved() const;
  std::optional<Duration> next_timeout() const;

  void set_watcher(TableWatcher* watcher) { watcher_ = watcher; }
  void set_observer(ReplicaObserver* observer) { observer_ = observer; }
  const Lease& lease() const { return lease_; }
  const State* table() const { return serving() ? &table_->state : nullptr; }
  Duration promises_last() const;
  const State* last_table() const { return table_ ? &table_->state : nullptr; }
  Duration lease_left(Instant now, SessionId session, Generation generation) const;
  std::uint64_t table_version() const { return table_version_; }
  ReplicaPhase phase() const;
  ReplicaStatus status(Instant now) const;
  const ReplicaStatistics& statistics() const { return statistics_; }
  const std::vector<base::NodeId>& ring_nodes() const { return ring_nodes_; }
  bool poll_new_ring();
  void prepare_stop(Instant now);
  bool may_stop(Instant now) const;
  std::vector<base::NodeId> disks_delaying_stop() const;
  std::vector<base::NodeId> disks_delaying_epoch(Instant now) const;
  MemberSetPtr member_set() const;
  MembersStatus members() const;
  Notice notice() const;
  const Neighbours& neighbours() const { return neighbours_; }
  OwnCluster own_cluster() const;
  void handle_notice(Instant now, const Notice& notice);
  const std::optional<std::string>& stop_reason() const { return stop_reason_; }
  void shed_memory() {
    if (table_) table_->state.shed_memory();
  }
  void check_invariants() const;

 private:
  struct Table {
    State state;
    Lineage lineage;
    std::uint64_t position = 0;  // Steps of its epoch that it stands for.
    Attempt attempt{};           // That made its epoch.
  };

  // An epoch whose ACTIVATE was delivered in the ring that stands, or in its transitional
  // configuration.
  struct Active {
    Epoch epoch;
    std::vector<Processor> voters;
    std::set<Processor> holders;
    Processor server;  // Of snapshots: the lowest of the first holders.

    // Seen Operational in this ring after the delivery: it was no delivery of an install step
    // [safety rule 25].
    bool confirmed = false;

    std::uint64_t steps = 0;  // Commands, SNAPSHOTs and READYs ordered in it.
    std::uint64_t digest_step = 0;

    std::uint64_t token_ceiling = 0;  // Covered by the records of a majority.
    std::uint64_t raise_to = 0;
    std::set<Processor> raised;
    bool raise_sent = false;
    bool raised_sent = false;

    // Whose records say that the epoch was active, and whether these are a majority of its votes
    // [safety rule 36].
    std::set<Processor> confirmed_by;
    bool confirmed_sent = false;
    bool done = false;
    bool change_sent = false;  // One that nobody asked for.

    bool snapshot_wanted = false;
    bool snapshot_sent = false;
    bool purge_sent = false;
    bool cold_end_sent = false;
  };

  struct ColdWait {
    RingId ring;
    Instant since;
    Duration lease{0};
  };

  // An orderly stop that has been asked for.
  struct Stopping {
    StopCheck check;
    Instant last_in_epoch;  // It is the time of the request at first.
    std::vector<base::NodeId> late_disks;
  };

  // Configurations.
  void on_transitional(evs::ConfigurationChange&& change);
  void on_regular(evs::ConfigurationChange&& change);
  void on_delivery(Instant now, const evs::Delivery& delivery);

  // Messages.
  void on(Instant now, const Processor& origin, Exchange&& m);
  void on(Instant now, const Processor& origin, Persisted&& m);
  void on(Instant now, const Processor& origin, Activate&& m);
  void on(Instant now, const Processor& origin, Ordered&& m);
  void on(Instant now, const Processor& origin, Want&& m);
  void on(Instant now, const Processor& origin, Snapshot&& m);
  void on(Instant now, const Processor& origin, Chunk&& m);
  void on(Instant now, const Processor& origin, Ready&& m);
  void on(Instant now, const Processor& origin, DigestVote&& m);
  void on(Instant now, const Processor& origin, Raise&& m);
  void on(Instant now, const Processor& origin, Raised&& m);
  void on(Instant now, const Processor& origin, ExchangeWithSets&& m);
  void on(Instant now, const Processor& origin, Confirmed&& m);

  // The members.
  bool knows_sets() const;
  bool may_write() const;
  RecordRole claimed_role() const;
  SetsClaim sets_claim() const;
  Exchange exchange_for_old() const;
  void tell_confirmed();
  void end_change();
  void record_removal();
  void find_ring_nodes();
  void add_ring_nodes(std::set<base::NodeId>& nodes) const;
  bool is_removed() const;
  void change_by_itself();
  bool wants_another_ring() const;
  bool holds_off() const;
  bool listens_first() const;
  bool must_yield_to(const Notice& other) const;

  // The round.
  Exchange exchange() const;
  void compare_claims();
  std::uint64_t token_range(const Choice& choice) const;
  void begin_persisting();
  void after_written();
  void propose();
  bool is_observer(Instant now) const;
  std::vector<base::NodeId> voters_without(const std::set<Processor>& written) const;
  void begin_epoch(Instant now, const Activate& activate);
  void confirm_epoch();
  void remember_delivered(Attempt attempt);
  void note_applied(const evs::Delivery& delivery, const State& state,
                    const Effects& effects) const;
  bool log_in_staging();
  void replay_some();
  void tell_ready(bool was_complete);
  Staging::Replayed replayed() const;

  // An orderly stop.
  bool in_epoch() const { return operational_ && active_ && active_->confirmed; }
  bool stop_may_cost_locks() const;
  void test_disks(Instant now);

  // The table.
  bool follows() const;

  // That the active epoch uses.
  Format format() const;
  bool serving() const {
    return active_ && active_->confirmed && !in_transition_ && follows() && !stop_reason_;
  }
  void discard_effects();
  void take_effects(Instant now, Effects&& effects, std::uint64_t command);
  void freeze(Instant now, const Mark& mark);
  void adopt_staging(Instant now);
  void step(bool digest_due);

  // Periodic work of a holder.
  void keep_house(Instant now);
  void expire_orphans(Instant now);
  void end_cold(Instant now);
  void time_out_barriers(Instant now);
  void reset_hold_timer(Instant now, SessionId id);
  void tick_holds(Instant now);
  void start_barrier_clock(Instant now, barrier::OutcomeKey key);
  void raise_ceiling();
  void start_snapshot();
  Duration orphan_wait() const;
  Duration stagger() const;

  void send(RingMessage::Body body);
  // Of 1970, for people.
  std::uint32_t second(Instant now) const;
  void send_command(Command::Body body);
  void stop(std::string reason);

  const ReplicaConfig config_;
  const Processor self_;

  ReplicaObserver* observer_ = nullptr;
  TableWatcher* watcher_ = nullptr;
  const evs::Delivery* delivering_ = nullptr;  // During its handler.
  std::optional<std::string> stop_reason_;
  ReplicaStatistics statistics_;

  Instant now_;
  evs::Configuration configuration_;  // The last one announced.
  evs::Configuration regular_;
  bool in_transition_ = true;
  bool operational_ = false;
  bool clocks_agree_ = true;
  RingStamps stamps_;

  RecordKeeper keeper_;
  std::vector<Delivered> delivered_;
  std::uint64_t forgotten_ = 0;

  // The last epoch that was active here, and its set; the record may not say so yet.
  struct LastJoined {
    std::uint64_t epoch = 0;
    MemberSetPtr set;
  };
  LastJoined last_joined_;

  bool removed_ = false;  // A change without this node is over.
  bool yielded_ = false;  // To another cluster. The node counts as removed.
  Neighbours neighbours_;
  std::vector<base::NodeId> ring_nodes_;  // Who may be in a ring with this node. Sorted.
  bool new_ring_asked_ = false;           // In this ring.
  std::optional<Instant> began_;          // Its first ring.
  bool told_to_listen_ = false;           // In this ring.
  std::optional<Instant> held_off_;       // A disk was missing then, and all are needed.
  Duration hold_off_{0};                  // For so long.

  std::optional<Round> round_;
  std::optional<Instant> chosen_at_;
  bool patience_ = true;
  bool persisted_sent_ = false;
  bool activate_sent_ = false;

  std::optional<Active> active_;
  std::optional<Table> table_;
  std::uint64_t table_version_ = 0;
  DigestWatch digest_watch_;

  std::optional<Staging> staging_;
  std::optional<SnapshotServer> server_;
  std::uint64_t snapshots_ = 0;
  std::map<std::uint64_t, std::uint64_t> snapshot_digests_;  // Of this ring's SNAPSHOTs, by number.

  Lease lease_;
  BarrierClocks barrier_clocks_;
  Timers<SessionId> hold_timers_;
  OrphanWaits waits_;
  std::optional<ColdWait> cold_wait_;
  std::optional<Stopping> stopping_;

  std::deque<base::Buffer> control_;
  OwnCommands own_;
  HeldEffects held_;
  bool may_tell_ = false;  // Decided at each evidence, until the next event.
};

}  // namespace lockd
