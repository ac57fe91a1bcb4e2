// This node's part in making an epoch active: what it claims in its EXCHANGE, what it writes to its
// record, and when it sends PERSISTED and ACTIVATE [safety rules 15 to 22]. lockd/replica/round.h
// counts the messages.
#pragma once

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "lockd/replica/epoch_state.h"
#include "lockd/replica/round.h"
#include "lockd/replica/table_wait.h"

namespace lockd {

class Activation : private ReplicaContext {
 public:
  Activation(const ReplicaContext& context, RecordKeeper& keeper)
      : ReplicaContext(context), keeper_(keeper), table_wait_(context) {}

  // The steps of a round, in their order.
  void begin_ring();
  Exchange exchange() const;
  ClockClaim clock_claim() const;
  void on(const Processor& origin, ClockClaim&& m);
  OriginClaim origin_claim() const;
  void on(const Processor& origin, OriginClaim&& m);
  void on(const Processor& origin, ExchangeWithSets&& m);
  bool on(const Processor& origin, Exchange&& m);  // Returns true when all members have spoken.
  void on_exchanges(Instant now);
  void on(const Processor& origin, EndTableWait&& m);
  void after_written();
  void on(const Processor& origin, Persisted&& m);
  bool accept(const Activate& activate);  // Returns true if it makes the chosen epoch active.
  void confirm(std::uint64_t token_ceiling);

  // The last write before the table is saved. It refutes the attempts that this incarnation could
  // have refuted in its next EXCHANGE [safety rule 110].
  void write_last_record();

  // The origin of the last active epoch. A successor gets it from the saved table.
  std::uint64_t vouches_for() const { return vouches_for_; }
  void vouch_for(std::uint64_t origin) { vouches_for_ = origin; }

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
  const TableWait& table_wait() const { return table_wait_; }
  bool awaits_table() const { return awaits_table_ && !epoch_.active && !ring_.in_transition(); }
  bool may_write() const;
  std::vector<base::NodeId> disks_delaying_epoch(Instant now) const;
  void check_invariants() const;

  // These need a choice.
  std::uint64_t first_token_ceiling() const;
  bool is_observer(Instant now) const;
  std::vector<base::NodeId> voters_without(const std::set<Processor>& written) const;

 private:
  RecordRole claimed_role(const Record& record) const;
  void compare_claims();
  void begin_persisting(Instant now);
  void propose();
  void end_round();

  RecordKeeper& keeper_;
  std::optional<Round> round_;
  std::optional<Instant> chosen_at_;
  TableWait table_wait_;
  bool awaits_table_ = false;  // This node has not begun to write the attempt yet.
  bool persisted_sent_ = false;
  bool activate_sent_ = false;
  std::vector<Delivered> delivered_;
  std::uint64_t forgotten_ = 0;
  std::vector<Overruled> undelivered_;  // The last attempts of its rings without an ACTIVATE.
  std::uint64_t vouches_for_ = 0;
  Duration lease_limit_ = std::max(config_.lease_limit, config_.lease);
  Duration limit_of_ring_ = lease_limit_;
};

}  // namespace lockd
