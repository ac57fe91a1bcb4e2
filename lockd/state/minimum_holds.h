// The minimum holds of the replicated state (docs/concepts/locks.md, "Minimum holds").
//
// In the lock table a hold is an exclusive request at the head of the queue, so it is granted as
// soon as the program's own lock ends, in whatever way. Its session id belongs to no session. This
// table says who asked for the hold and how much time is left.
//
// That time is an upper bound, which falls in ordered steps. Each node measures the exact time
// itself (lockd/replica/hold_timers.h).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/steps.h"

namespace lockd {

struct MinimumHold {
  static constexpr std::uint32_t kIntervalMillisecondsMax = 5 * 60 * 1000;

  // The id of a hold is its own session id, and this is that session's only request.
  static constexpr base::RequestId kRequest{1};

  base::NodeId node{};
  std::uint32_t uid = 0;
  std::uint32_t pid = 0;
  std::uint32_t milliseconds_left = 0;

  std::uint32_t interval_milliseconds() const {
    return std::min(milliseconds_left, kIntervalMillisecondsMax);
  }
};

class MinimumHolds {
 public:
  static constexpr std::size_t kHoldsMax = 65536;

  // The id must be new for add(), and known for remove().
  void add(base::SessionId id, const MinimumHold& hold);
  MinimumHold remove(base::SessionId id);

  const MinimumHold* find(base::SessionId id) const;
  const std::map<base::SessionId, MinimumHold>& all() const { return holds_; }
  std::size_t count_of(base::NodeId node, std::uint32_t uid) const;

  std::uint64_t digest() const { return digest_; }

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in);

 private:
  std::map<base::SessionId, MinimumHold> holds_;
  std::map<std::pair<base::NodeId, std::uint32_t>, std::size_t> counts_by_user_;
  std::uint64_t digest_ = 0;
};

}  // namespace lockd
