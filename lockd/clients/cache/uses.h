// Estimates which locks this daemon's clients reuse often enough to be worth caching. Two names may
// share an entry, which affects only performance.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/hash.h"
#include "base/time.h"

namespace lockd {

struct UsesConfig {
  // A lock is cached at its second consecutive release. Each recall by another node raises this
  // threshold, up to a maximum, and a period without recalls resets it.
  unsigned least = 2;
  unsigned most = 64;
  base::Duration in_a_row = std::chrono::seconds(5);
  base::Duration peace = std::chrono::seconds(10);

  // A lock that is repeatedly held for longer than this gains nothing from caching.
  base::Duration held_max = std::chrono::milliseconds(20);
  unsigned lasting = 3;
};

class Uses {
 public:
  explicit Uses(const UsesConfig& config) : config_(config) {}

  // Records an ordered release and the time for which the lock was held. Returns true if the lock
  // is worth caching.
  bool add(base::Duration now, std::string_view name, base::Duration held);

  // Records a recall by another node.
  void taken(base::Duration now, std::string_view name);

  // Records that the cached lock ran out of fencing tokens, so that it gets more next time.
  void ran_out(std::string_view name) { past_of(name).busy = true; }
  bool is_busy(std::string_view name) { return past_of(name).busy; }

 private:
  struct Past {
    base::Duration used{0};
    base::Duration taken{0};
    std::uint8_t in_a_row = 0;
    std::uint8_t needed = 0;  // 0: the least.
    std::uint8_t lasting = 0;
    bool busy = false;
    std::uint32_t name = 0;  // The upper half of its hash.
  };

  // Evicts the entry's previous name, so that names used only once cannot add up to the threshold.
  Past& past_of(std::string_view name) {
    const std::uint64_t hash = base::hash_bytes(0, base::bytes_of(name));
    Past& past = past_[hash % past_.size()];
    const auto upper = static_cast<std::uint32_t>(hash >> 32);
    if (past.name != upper) past = {};
    past.name = upper;
    return past;
  }

  UsesConfig config_;
  std::array<Past, 4096> past_{};
};

inline bool Uses::add(base::Duration now, std::string_view name, base::Duration held) {
  Past& past = past_of(name);
  if (now - past.used > config_.in_a_row) {
    past.in_a_row = 0;
    past.busy = false;
  }
  if (now - past.taken > config_.peace) past.needed = 0;
  past.used = now;
  const auto grow = [](std::uint8_t& count) {
    if (count < 255) ++count;
  };
  grow(past.in_a_row);
  if (held > config_.held_max) {
    grow(past.lasting);
  } else {
    past.lasting = 0;
  }
  return past.in_a_row >= std::max<unsigned>(past.needed, config_.least) &&
         past.lasting < config_.lasting;
}

inline void Uses::taken(base::Duration now, std::string_view name) {
  Past& past = past_of(name);
  const unsigned before = std::max<unsigned>(past.needed, config_.least);
  past.needed = static_cast<std::uint8_t>(std::min(2 * before, config_.most));
  past.in_a_row = 0;
  past.taken = now;
  past.busy = false;
}

}  // namespace lockd
