// This node's part in making an epoch active: what it claims in its EXCHANGE, what it writes to its
// record, and when it sends PERSISTED and ACTIVATE [safety rules 15 to 22]. lockd/replica/round.h
// counts the messages.
#pragma once

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "base/minimum_wait.h"
#include "lockd/replica/epoch_state.h"
#include "lockd/replica/format1/format1.h"
#include "lockd/replica/round.h"

namespace lockd {

class Activation : private ReplicaContext {
 public:
  Activation(const ReplicaContext& context, RecordKeeper& keeper)
      : ReplicaContext(context), keeper_(keeper) {}

  // The steps of a round, in their order.
  void begin_ring();
  Exchange exchange() const;
  ClockClaim clock_claim() const;
  void on(const Processor& origin, ClockClaim&& m);
  void on(const Processor& origin, ExchangeWithSets&& m);
  bool on(const Processor& origin, Exchange&& m);  // Returns true when all members have spoken.
  void begin_persisting(Instant now);
  void after_written();
  void on(const Processor& origin, Persisted&& m);
  bool accept(const Activate& activate);  // Returns true if it makes the chosen epoch active.
  void confirm(std::uint64_t token_ceiling);

  // Lowers the record's longest lease to what the table still needs. The node must be serving.
  void lower_recorded_lease();

  // A new limit takes effect in the next ring. Returns true once in a ring that began with another.
  void set_lease_limit(Duration limit) { lease_limit_ = std::max(limit, config_.lease); }
  bool poll_limit_changed();
  Duration lease_limit() const { return lease_limit_; }

  void handle_timeout(Instant now);
  std::optional<Duration> next_timeout() const;

  const std::optional<Round>& round() const { return round_; }
  const Choice* choice() const { return round_->choice(); }
  const Attempt& last_attempt() const { return delivered_.back().attempt; }
  const UpgradeBackoff& upgrade_backoff() const { return upgrade_backoff_; }
  bool may_write() const;
  std::vector<base::NodeId> disks_delaying_epoch(Instant now) const;
  void check_invariants() const;

  // These need a choice.
  Format format() const;
  std::uint64_t token_range() const;
  std::uint64_t first_token_ceiling() const;
  bool is_observer(Instant now) const;
  std::vector<base::NodeId> voters_without(const std::set<Processor>& written) const;

 private:
  void compare_claims();
  void propose();
  bool may_be_missing_table() const;

  RecordKeeper& keeper_;
  std::optional<Round> round_;
  std::optional<Instant> chosen_at_;
  std::optional<base::MinimumWait> table_wait_;  // It spans ring changes, until an epoch begins.
  bool table_wait_over_ = false;
  bool patience_ = true;
  bool persisted_sent_ = false;
  bool activate_sent_ = false;
  std::vector<Delivered> delivered_;
  std::uint64_t forgotten_ = 0;
  UpgradeBackoff upgrade_backoff_;
  Duration lease_limit_ = std::max(config_.lease_limit, config_.lease);
  Duration limit_of_ring_ = lease_limit_;
};

}  // namespace lockd
