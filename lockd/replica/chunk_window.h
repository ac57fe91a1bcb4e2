// The number of snapshot chunks that may be under way. It grows until the chunks begin to queue, so
// a distant link is filled while other commands wait at most twice as long as usual.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>

#include "base/time.h"

namespace lockd {

class ChunkWindow {
 public:
  ChunkWindow(std::size_t least, std::size_t most) : least_(least), most_(most), size_(least) {}

  std::size_t size() const { return size_; }
  void on_sent(base::Duration now) { sent_.push_back(now); }

  void on_delivered(base::Duration now) {
    if (sent_.empty()) return;
    const base::Duration delay = now - sent_.front();
    sent_.pop_front();

    // The shortest delay would not do: a chunk takes from one round trip to three rotations,
    // depending on where the token is.
    if (samples_ < kSamples) {
      ++samples_;
      usual_ += (delay - usual_) / samples_;
    }
    size_ =
        delay <= 2 * usual_ + kTolerance ? std::min(size_ + 1, most_) : std::max(size_ - 1, least_);
  }

 private:
  static constexpr base::Duration kTolerance = std::chrono::milliseconds(5);
  static constexpr int kSamples = 8;

  std::size_t least_;
  std::size_t most_;
  std::size_t size_;
  std::deque<base::Duration> sent_;
  int samples_ = 0;
  base::Duration usual_{};  // It is the mean delay of the first chunks.
};

}  // namespace lockd
