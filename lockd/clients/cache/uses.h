// Which locks the clients of this daemon use again and again, so that a right to them is worth its
// price. A guess: two names may share a place, and nothing but speed depends on it.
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
  // A right is worth it at the second release in a row. Each time that another node takes it back
  // it takes more of them, up to the most, and the least again after a time of peace.
  unsigned least = 2;
  unsigned most = 64;
  base::Duration in_a_row = std::chrono::seconds(5);
  base::Duration peace = std::chrono::seconds(10);

  // A lock is held for longer than this, so often in a row: a right to it saves nothing.
  base::Duration held_max = std::chrono::milliseconds(20);
  unsigned lasting = 3;
};

class Uses {
 public:
  explicit Uses(const UsesConfig& config) : config_(config) {}

  // A client releases a lock of this name through the order, after so long. True if it is worth a
  // right.
  bool add(base::Duration now, std::string_view name, base::Duration held);

  // Another node has taken the right back.
  void taken(base::Duration now, std::string_view name);

  // All tokens of the right were used: the next one had better have more.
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

  // The one that was there before is forgotten: names that are used once must not earn a right
  // together.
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
