// Decides when this node may stop without costing the programs of other nodes their locks. Its
// departure ends the epoch, and no lease grows until a majority has written the next one [safety
// rules 4, 21]. So it first tests the other disks with a RAISE.
#pragma once

#include <optional>
#include <vector>

#include "lockd/replica/stop_check.h"
#include "lockd/replica/token_ceiling.h"

namespace lockd {

class OrderlyStop : private ReplicaContext {
 public:
  OrderlyStop(const ReplicaContext& context, const Activation& activation,
              const TokenCeiling& ceiling, Instant now)
      : ReplicaContext(context),
        activation_(activation),
        ceiling_(ceiling),
        check_(config_.disk_limit(), config_.lease),
        last_in_epoch_(now) {}

  void begin_ring();
  StopCheck& check() { return check_; }

  // These need an active epoch. After a failed test, this node must cast the vote that it has
  // delayed.
  bool poll_failed_test(Instant now);
  void start_test_if_due(Instant now);
  std::optional<Duration> next_timeout() const;

  bool may_stop(Instant now) const;
  const std::vector<base::NodeId>& late_disks() const { return late_disks_; }

 private:
  bool stop_may_cost_locks() const;

  const Activation& activation_;
  const TokenCeiling& ceiling_;
  StopCheck check_;
  Instant last_in_epoch_;  // It is the time of the request at first.
  std::vector<base::NodeId> late_disks_;
};

}  // namespace lockd
