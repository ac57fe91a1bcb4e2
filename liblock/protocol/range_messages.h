// The query for the ranges of locks that are shown with lock_flag::ranged. It needs client
// protocol 11.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/range.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

struct LockId {
  SessionId session{};
  RequestId lock{};

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("lock", v.lock);
  }

  friend bool operator==(const LockId&, const LockId&) = default;
};

// The daemon answers with Ranges.
struct RangesQuery {
  std::uint32_t query = 0;
  std::vector<LockId> locks;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("locks", v.locks, kShowLocksMax);
  }

  friend bool operator==(const RangesQuery&, const RangesQuery&) = default;
};

struct LockRanges {
  bool found = false;
  base::Range range{};   // What the lock holds or, if it is not granted, waits for.
  base::Range wanted{};  // What it waits for.

  static void fields(auto& io, auto& v) {
    io("found", v.found);
    io("range", v.range);
    io("wanted", v.wanted);
  }

  friend bool operator==(const LockRanges&, const LockRanges&) = default;
};

struct Ranges {
  std::uint32_t query = 0;
  std::vector<LockRanges> locks{};  // They are in the order of the query.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("locks", v.locks, kShowLocksMax);
  }

  friend bool operator==(const Ranges&, const Ranges&) = default;
};

}  // namespace liblock::protocol
