// What waits in a queue for the sessions served here: when its patience ends, and which searches
// for deadlocks are not finished. What a slot says of its waits and what stands here agree.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <tuple>

#include "base/time.h"
#include "lockd/clients/locks/deadlock_patrol.h"
#include "lockd/clients/sessions/session_slot.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Waits {
 public:
  explicit Waits(const Replica& replica) : replica_(replica) {}

  // The request stands in the queue for `lock`: from now on its patience counts.
  void begin(Instant now, SessionSlot& slot, RequestId request, RequestId lock);

  // False if it did not wait.
  bool end(SessionSlot& slot, RequestId request);
  void end_all(SessionSlot& slot);

  // What was said of patience while the session was resumed was said by the attachment before.
  void begin_again(const SessionSlot& slot);

  // The search for a deadlock with this wait was not finished.
  void search(Instant now, const dlm::Wait& wait) { patrol_.add(now, wait); }

  // A wait whose patience is at an end. Each is told once.
  struct Due {
    SessionId session{};
    RequestId request{};
  };
  std::optional<Due> poll_due(Instant now);

  // Searches on, if it is time.
  std::optional<dlm::Deadlock> poll_deadlock(Instant now);

  std::optional<base::Duration> next_timeout() const;

  std::size_t size() const { return patience_.size(); }

  // For tests and simulation: how much of the slot's patience stands here.
  std::size_t count(const SessionSlot& slot) const;

 private:
  const Replica& replica_;
  std::set<std::tuple<base::Duration, SessionId, RequestId>>
      patience_;  // By end, on the boot clock.
  DeadlockPatrol patrol_;
};

}  // namespace lockd
