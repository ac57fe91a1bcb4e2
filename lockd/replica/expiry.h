// The waits that a holder of the table measures on its own clocks: for orphans, HTTP sessions, a
// cold start, barriers and minimum holds. When one is over, it orders the command that ends it
// [safety rules 4, 8, 52].
#pragma once

#include <optional>
#include <utility>

#include "base/steps.h"
#include "lockd/replica/barrier_clocks.h"
#include "lockd/replica/epoch_state.h"
#include "lockd/replica/lease.h"

namespace lockd {

class Expiry : private ReplicaContext {
 public:
  explicit Expiry(const ReplicaContext& context) : ReplicaContext(context) {}

  void begin_ring();
  void set_drift(std::uint32_t ppm) { is_drift_new_ |= std::exchange(drift_ppm_, ppm) != ppm; }
  void on_effect(Instant now, Instant delivered, const Effect& effect);

  // An ACTIVATE has been applied, and may have changed the drift.
  [[nodiscard]] base::Steps update_waits();

  // The table has been replaced.
  void on_cold_start(Instant now, Instant since, Duration lease);
  [[nodiscard]] base::Steps on_loaded(Instant now);

  // These need a node that serves.
  void order_due(Instant now);
  std::optional<Duration> next_timeout() const;

  // See Replica::promises_last().
  Duration promises_last(std::optional<SessionId> session) const;

  // See Replica::is_overdue().
  bool is_overdue(Instant now, SessionId session) const;

  // See Replica::wait_left().
  std::optional<Duration> wait_left(Instant now, SessionId session) const;

  // The time until the cold wait of the table ends, or nothing if the table is not cold.
  std::optional<Duration> cold_left(Instant now) const;

  // The cold start of this ring needs no wait [safety rule 117].
  void end_cold_wait(const RingId& ring) { ended_cold_start_ = ring; }

  // W for this lease, with the largest clock drift in the cluster [safety rule 81].
  Duration wait_for(Duration lease) const { return config_.wait_for(lease, drift_ppm_); }

#ifdef RINGLOCK_MUTABLE
  void plant_waits_from(Instant last_token);
  void plant_expired_waits();
#endif

 private:
  struct ColdWait {
    RingId ring;
    Instant since;
    Duration lease{0};
  };

  base::Steps restart(Instant now);
  void freeze(Instant now, const Mark& mark);
  void restart_wait(Instant now, const Mark& mark);
  void start_barrier_clock(Instant now, barrier::OutcomeKey key);
  void expire_orphans(Instant now);
  void time_out_barriers(Instant now);
  bool awaits_cold_end() const;
  void end_cold(Instant now);
  Duration orphan_wait(const Mark& mark) const;

  OrphanWaits waits_;
  BarrierClocks barrier_clocks_;
  std::optional<ColdWait> cold_wait_;
  bool cold_end_sent_ = false;
  std::optional<RingId> ended_cold_start_;
  std::uint32_t drift_ppm_ = 0;  // Of the last epoch.
  bool is_drift_new_ = false;    // The running waits have been computed with another one.
};

}  // namespace lockd
