// Tracks the queued requests of local sessions: their time-outs ("patience") and their unfinished
// deadlock searches. It stays consistent with the waits recorded in each slot.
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

  // Starts the time-out of a request that has entered the queue.
  void begin(Instant now, SessionSlot& slot, RequestId request, WantedLock wanted);

  // False if it did not wait.
  bool end(SessionSlot& slot, RequestId request);
  void end_all(SessionSlot& slot);

  // Call this after a resume. Time-outs reported during the resume belong to the previous
  // attachment.
  void begin_again(const SessionSlot& slot);

  // The search for a deadlock with this wait was not finished.
  void search(Instant now, const SessionSlot& slot, const dlm::Wait& wait) {
    patrol_.add(now, wait, slot.uid);
  }

  // A wait that has timed out. Each is returned once.
  struct Due {
    SessionId session{};
    RequestId request{};
  };
  std::optional<Due> poll_due(Instant now);

  // Continues the searches if one is due.
  std::optional<dlm::Deadlock> poll_deadlock(Instant now);

  std::optional<base::Duration> next_timeout() const;

  std::size_t size() const { return patience_.size(); }

  // For tests and simulation: the number of time-outs registered for the slot.
  std::size_t count(const SessionSlot& slot) const;

 private:
  const Replica& replica_;
  std::set<std::tuple<base::Duration, SessionId, RequestId>>
      patience_;  // By end, on the boot clock.
  DeadlockPatrol patrol_;
};

}  // namespace lockd
