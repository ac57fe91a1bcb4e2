// Finishes deadlock searches that are too long for one ordered command. Only the daemon that serves
// the session runs them, one bounded search at a time with a much longer pause after each, so long
// chains of waits do not slow other clients. Users take turns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/time.h"
#include "dlm/table.h"

namespace lockd {

using base::Instant;

class DeadlockPatrol {
 public:
  // A deadlock that involves more queue entries and holders than this is resolved only by
  // time-outs.
  static constexpr std::size_t kLooksMax = 100'000;

  // The limit on one user's pending searches. Further waits are not searched.
  static constexpr std::size_t kWaitsMax = 4096;

  void add(Instant now, const dlm::Wait& wait, std::uint32_t uid);

  // When search() has something to do, on the boot clock.
  std::optional<base::Duration> due() const;

  // Searches for the next wait, if it is time.
  std::optional<dlm::Deadlock> search(Instant now, const dlm::Table& table);

 private:
  std::map<std::uint32_t, std::deque<dlm::Wait>> waits_;  // By user. No queue is empty.
  std::uint32_t last_user_ = 0;
  std::set<std::pair<base::SessionId, base::RequestId>> pending_;  // It is an index of waits_.
  base::Duration next_{0};
};

}  // namespace lockd
