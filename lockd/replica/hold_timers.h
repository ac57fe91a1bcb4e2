// Counts the minimum holds of the table down on this node's clock, and passes their times on to the
// members that load the table [safety rule 149].
#pragma once

#include <cstddef>
#include <optional>

#include "base/steps.h"
#include "lockd/replica/epoch_state.h"
#include "lockd/replica/hold_ends.h"
#include "lockd/replica/timers.h"

namespace lockd {

class HoldTimers : private ReplicaContext {
 public:
  explicit HoldTimers(const ReplicaContext& context) : ReplicaContext(context) {}

  // The table has been replaced. `known` has the ends that were learned while it was loaded.
  [[nodiscard]] base::Steps restart(Instant now, HoldEnds known = {});
  void on_change(Instant delivered, SessionId id);

  // These need a node that serves.
  void order_due(Instant now);
  std::optional<Duration> next_timeout() const;

  // This node serves a snapshot. All times must be sent before its next chunk.
  void begin_passing();
  void begin_ring() { passed_up_to_.reset(); }
  bool is_passing() const { return passed_up_to_.has_value(); }
  std::optional<base::Buffer> poll_message(std::size_t room);

  std::optional<Duration> end_of(SessionId id) const { return ends_.find(id); }

 private:
  HoldEnds ends_;
  Timers<SessionId> ticks_;
  std::optional<SessionId> passed_up_to_;
};

}  // namespace lockd
