// Decides how many fencing tokens may be reserved without passing the clock's ceiling
// [safety rule 78]. It never delays a grant.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/mutant.h"
#include "lockd/replica/config.h"

namespace lockd {

class TokenBudget {
 public:
  // `clock` is the clock's ceiling, or 0 if it is unknown. `next` is the next unused token.
  TokenBudget(const ReplicaConfig& config, std::uint64_t clock, std::uint64_t next)
      : full_range_(config.token_range),
        headroom_(clock > next ? clock - next : 0),
        applies_(clock != 0 && next < clock + kCatchUpSecondsMax * config.token_clock.per_second) {}

  // Returns how many of `wanted` tokens the records may reserve.
  std::uint64_t limit(std::uint64_t wanted) const {
    if (!applies_ || MUTANT("reservations_outrun_clock")) return wanted;
    return std::min(wanted, std::max(headroom_, kRangeMin));
  }

  // Cached locks leave half a range for other grants, which then need not wait for the disks.
  bool allows_caching(std::uint64_t tokens) const {
    return !applies_ || tokens + full_range_ / 2 <= headroom_ ||
           MUTANT("cached_locks_outrun_clock");
  }

 private:
  // Tokens that are further ahead were raised on purpose, or the clock is wrong. Saving tokens
  // could then disable the cache for years.
  static constexpr std::uint64_t kCatchUpSecondsMax = 60;

  // The clock's ceiling rises by this much in 27 ms.
  static constexpr std::uint64_t kRangeMin = std::uint64_t{1} << 15U;

  std::uint64_t full_range_;
  std::uint64_t headroom_;
  bool applies_;
};

}  // namespace lockd
