// Maps the wall clock to fencing tokens. A cluster keeps its tokens below the clock's ceiling, so a
// cluster that has lost its records can safely continue from there [safety rules 78 to 80].
#pragma once

#include <chrono>
#include <cstdint>

namespace base {

using WallTime = std::chrono::milliseconds;  // Counted from 1970.

// No clock takes the tokens this far, which leaves as many again below 2^53.
inline constexpr std::uint64_t kClockTokensMax = std::uint64_t{1} << 52U;

// The highest lower bound that an administrator can set.
inline constexpr std::uint64_t kTokenFloorMax = std::uint64_t{1} << 62U;

struct TokenClock {
  static constexpr WallTime kOrigin = std::chrono::seconds(1'767'225'600);   // The start of 2026.
  static constexpr WallTime kEnd = kOrigin + std::chrono::hours(1U << 20U);  // In the year 2145.

  std::uint64_t per_second = (std::uint64_t{1} << 32U) / 3600;  // Only tests lower this.

  // Returns 0 for a time that cannot be correct.
  constexpr std::uint64_t ceiling(WallTime time) const {
    if (time < kOrigin || time >= kEnd) return 0;
    return static_cast<std::uint64_t>((time - kOrigin).count()) * per_second / 1000;
  }
};

static_assert(TokenClock().ceiling(TokenClock::kEnd - WallTime(1)) < kClockTokensMax);

}  // namespace base
