// The replica behind lockd/replica/replica.h. It owns the table, the lease and the active epoch,
// and passes events on to the parts that own the rest.
#pragma once

#include <optional>

#include "base/steps.h"
#include "lockd/replica/activation.h"
#include "lockd/replica/digest_watch.h"
#include "lockd/replica/expiry.h"
#include "lockd/replica/held_effects.h"
#include "lockd/replica/hold_keeper.h"
#include "lockd/replica/hold_restoration.h"
#include "lockd/replica/hold_timers.h"
#include "lockd/replica/orderly_stop.h"
#include "lockd/replica/own_commands.h"
#include "lockd/replica/ring_members.h"
#include "lockd/replica/session_checks.h"
#include "lockd/replica/stop_announcements.h"
#include "lockd/replica/table_reports.h"
#include "lockd/replica/table_transfer.h"
#include "lockd/replica/token_ceiling.h"

namespace lockd {

class Replica::Impl {
 public:
  Impl(const ReplicaConfig& config, Processor self, std::optional<Record> record);

  // impl.cc
  void handle_event(Instant now, evs::Event&& event, Instant delivered);
  void handle_evidence(Instant now, const evs::TokenEvidence* evidence);
  void handle_record_written(Instant now, std::uint64_t id, bool ok);
  std::optional<HoldWrite> poll_hold_write();
  void handle_holds_written(Instant now);
  void handle_timeout(Instant now);
  std::optional<Duration> next_timeout() const;
  base::Result<void, SubmitError> submit(Instant now, const Command::Body& body);
  std::optional<base::Buffer> poll_multicast(std::size_t room);
  void prepare_stop(Instant now);
  void on_format_hold_changed() { keep_house(ring_.now()); }
  bool end_cold_start(Instant now, const RingId& ring);

  // restart.cc
  bool must_finish() const;
  void finish();
  std::optional<base::Buffer> save(bool with_table) const;
  base::Result<void, std::string> restore(base::Bytes file);

  // table.cc
  std::optional<Effect> poll_effect();
  bool tokens_reserved() const;
  Duration lease_left(Instant now, SessionId session, Generation generation) const;

  // status.cc
  ReplicaPhase phase() const;
  ReplicaStatus status(Instant now) const;
  LeaseStatus leases() const;
  std::optional<ColdStart> cold_start(Instant now) const;
  void check_invariants() const;

 private:
  friend class Replica;  // It passes simple calls straight to the parts.

  // impl.cc
  void on_configuration(evs::ConfigurationChange&& change);
  void on_delivery(Instant now, const evs::Delivery& delivery);
  template <typename Message>
  void dispatch(Instant now, const Processor& origin, Message&& message);
  void confirm_epoch();
  bool renews_early() const;
  void after_written();
  void test_disks(Instant now);
  void keep_house(Instant now);
  void begin_work(base::Steps steps);

  // restart.cc
  bool may_save() const;

  // table.cc
  void on(Instant now, const Processor& origin, Activate&& activate);
  void on(Instant now, const Processor& origin, Ordered&& m);
  void on(Instant now, const Processor& origin, Snapshot&& m);
  void on(Instant now, const Processor& origin, Ready&& m);
  void on(Instant now, const Processor& origin, DigestVote&& m);
  base::Steps continue_table(Instant now, evs::Delivery delivery, Activate activate);
  base::Steps apply_presence(Instant now, evs::Delivery delivery, Command command);
  void adopt_staging(Instant now);
  base::Steps start_timers(Instant now, HoldEnds hold_ends);
  void step(bool digest_due);
  void take_effects(Instant now, Effects&& effects, std::uint64_t command);
  bool take_effect(Instant now, Effect&& effect, std::uint64_t command);
  void discard_effects();
  void note_applied(const evs::Delivery& delivery, const State& state,
                    const Effects& effects) const;
#ifdef RINGLOCK_MUTABLE
  void plant_early_marks();
#endif

  const ReplicaConfig config_;
  const Processor self_;
  const MachineId machine_;
  ReplicaStatistics statistics_;
  Discards discards_;
  RecordKeeper keeper_;
  RingChannel ring_{config_};
  EpochState epoch_{ring_};

  // Each part reads only those above it.
  const ReplicaContext context_{config_, self_, ring_, epoch_, statistics_, discards_};
  Activation activation_{context_, keeper_};
  RingMembers members_{context_, activation_, keeper_};
  TokenCeiling ceiling_{context_, activation_, keeper_};
  StopAnnouncements announcements_{context_, activation_, members_};
  std::optional<OrderlyStop> stopping_;
  Expiry expiry_{context_};
  HoldTimers hold_timers_{context_};
  HoldKeeper hold_keeper_{context_, keeper_, hold_timers_};
  HoldRestoration restoration_{context_, hold_keeper_.log()};
  TableReports reports_{context_};
  SessionChecks checks_{context_};
  TableTransfer transfer_;

  ReplicaObserver* observer_ = nullptr;
  TableWatcher* watcher_ = nullptr;
  const evs::Delivery* delivering_ = nullptr;  // During its handler.
  bool ring_ended_ = false;
  std::uint64_t table_version_ = 0;
  DigestWatch digest_watch_;

  Lease lease_{config_};
  bool clocks_agree_ = true;
  bool finished_ = false;  // The ring member has left, and has delivered all that it held.
  OwnCommands own_{config_.commands_max, config_.command_bytes_max};
  HeldEffects held_;
  std::vector<SessionId> changed_http_sessions_;
  bool may_tell_ = false;  // Decided at each evidence, until the next event.
  base::StepRunner work_;  // What is left of the last event.
};

}  // namespace lockd
