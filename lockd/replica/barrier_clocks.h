// Until when steps of barriers may wait, by this node's boot clock, since it saw them open or
// loaded the table that has them open. What a time-out does is ordered: docs/concepts/barriers.md,
// "Time-out".
#pragma once

#include "barrier/table.h"
#include "base/time.h"
#include "lockd/replica/timers.h"

namespace lockd {

using base::Duration;
using base::Instant;

class BarrierClocks : public Timers<barrier::OutcomeKey> {
 public:
  // Starts the clock of a step that has opened; none if its patience is without end.
  void start(Instant now, const barrier::OpenStep& step);
};

inline void BarrierClocks::start(Instant now, const barrier::OpenStep& step) {
  if (step.patience == 0) return;
  set(step.key, now.boot + std::chrono::milliseconds(step.patience));
}

}  // namespace lockd
