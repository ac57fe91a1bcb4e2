// Finishes the searches for deadlocks that are too long for one ordered command. Only the daemon
// that serves the session does so, a bounded search at a time, and then rests for many times as
// long: nobody else notices how long the chains of waits are.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>

#include "base/time.h"
#include "dlm/table.h"

namespace lockd {

using base::Instant;

class DeadlockPatrol {
 public:
  // What more than so many places in queues and holders take part in is ended by patience alone.
  static constexpr std::size_t kLooksMax = 100'000;

  // So many waits can be due; the next ones are not searched.
  static constexpr std::size_t kWaitsMax = 4096;

  void add(Instant now, const dlm::Wait& wait);

  // When search() has something to do, on the boot clock.
  std::optional<base::Duration> due() const;

  // Searches for the next wait, if it is time.
  std::optional<dlm::Deadlock> search(Instant now, const dlm::Table& table);

 private:
  std::deque<dlm::Wait> waits_;
  base::Duration next_{0};
};

}  // namespace lockd
