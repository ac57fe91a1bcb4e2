// The time on this node's boot clock at which each minimum hold ends. Whatever a node learns about
// a hold is an upper bound, so the earliest one counts [safety rule 149].
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "base/time.h"
#include "lockd/state/state.h"

namespace lockd {

// Rounds the time that a hold has left up to what messages and commands can carry.
inline std::uint32_t hold_milliseconds(base::Duration left) {
  return static_cast<std::uint32_t>(std::clamp<std::int64_t>(
      std::chrono::ceil<std::chrono::milliseconds>(left).count(), 0, KeepLock::kMillisecondsMax));
}

class HoldEnds {
 public:
  // At the time `at`, the hold had no more than this left. Returns its end.
  base::Duration limit(SessionId id, base::Duration at, std::uint32_t milliseconds_left) {
    const base::Duration end = at + std::chrono::milliseconds(milliseconds_left);
    base::Duration& known = ends_.try_emplace(id, end).first->second;
    return known = std::min(known, end);
  }

  // A command that was delivered at this time has changed the hold. Returns its end, if it remains.
  std::optional<base::Duration> follow(const State& table, SessionId id, base::Duration at) {
    if (const MinimumHold* hold = table.minimum_holds().find(id))
      return limit(id, at, hold->milliseconds_left);
    ends_.erase(id);
    return std::nullopt;
  }

  void set(SessionId id, base::Duration end) { ends_[id] = end; }
  std::optional<base::Duration> find(SessionId id) const {
    const auto found = ends_.find(id);
    return found == ends_.end() ? std::nullopt : std::optional(found->second);
  }
  const std::map<SessionId, base::Duration>& all() const { return ends_; }

 private:
  std::map<SessionId, base::Duration> ends_;
};

}  // namespace lockd
