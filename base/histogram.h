// A histogram of durations, with buckets from half a millisecond to an hour. It has a fixed size of
// 160 bytes.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/time.h"

namespace base {

class Histogram {
 public:
  // The upper bound of each bucket, in microseconds. The last bucket is unbounded.
  static constexpr std::array<std::uint64_t, 17> kEnds = {
      500,       1'000,      2'500,      5'000,       10'000,       25'000,
      50'000,    100'000,    250'000,    500'000,     1'000'000,    2'500'000,
      5'000'000, 10'000'000, 60'000'000, 600'000'000, 3'600'000'000};

  void add(Duration took) {
    const auto us = static_cast<std::uint64_t>(std::max<std::int64_t>(
        0, std::chrono::duration_cast<std::chrono::microseconds>(took).count()));
    sum_ += us;
    ++steps_[static_cast<std::size_t>(std::ranges::lower_bound(kEnds, us) - kEnds.begin())];
  }

  // The sum of all samples, in microseconds.
  std::uint64_t sum() const { return sum_; }

  // The count in each bucket. The last one counts the samples above all bounds.
  const std::array<std::uint64_t, kEnds.size() + 1>& steps() const { return steps_; }

 private:
  std::uint64_t sum_ = 0;
  std::array<std::uint64_t, kEnds.size() + 1> steps_{};
};

}  // namespace base
