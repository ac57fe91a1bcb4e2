// Finds the oldest holder and the oldest waiter of the cluster. The daemon reports them for one
// part of its table at a time, so a pass over a large table is spread over several scrapes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "liblock/protocol/messages.h"

namespace lockd::web {

// These are Unix times, or 0 if there is no such lock.
struct OldestLocks {
  std::uint32_t held_since = 0;
  std::uint32_t waiting_since = 0;
};

// It is not thread-safe.
template <typename Clock = std::chrono::steady_clock>
class AgeScan {
 public:
  // A part has about 1,000 locks.
  static constexpr std::size_t kPartsPerStep = 256;
  static constexpr std::chrono::milliseconds kStepDuration{500};

  // Continues the pass until it ends or one of the two limits is reached. Returns the result of the
  // last complete pass, if there is one. `ask` takes a cursor and returns an optional Ages. If that
  // is empty, the scan forgets everything, because the daemon may have been replaced.
  std::optional<OldestLocks> step(const auto& ask) {
    const auto until = Clock::now() + kStepDuration;
    for (std::size_t parts = 0; parts < kPartsPerStep; ++parts) {
      const std::optional<liblock::protocol::Ages> part = ask(cursor_);
      if (!part) {
        *this = {};
        break;
      }
      if (!take(*part) || Clock::now() >= until) break;
    }
    return complete_;
  }

 private:
  // Returns whether the pass has more parts.
  bool take(const liblock::protocol::Ages& part) {
    keep_earlier(partial_.held_since, part.held_since);
    keep_earlier(partial_.waiting_since, part.waiting_since);
    cursor_ = part.more ? part.cursor : 0;
    if (!part.more) complete_ = std::exchange(partial_, {});
    return part.more;
  }

  static void keep_earlier(std::uint32_t& earliest, std::uint32_t since) {
    if (since != 0 && (earliest == 0 || since < earliest)) earliest = since;
  }

  std::uint64_t cursor_ = 0;
  OldestLocks partial_;
  std::optional<OldestLocks> complete_;
};

}  // namespace lockd::web
