// What the checkers of the workload `groups` learn from the lock table. read_copies.h translates
// the daemon's types into these.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <tuple>
#include <vector>

#include "base/group_ids.h"
#include "base/time.h"

namespace sim {

inline constexpr base::GroupKey kSimulatedGroup{{std::byte{'g'}}};

// After a cold start, copies have this long to return. They try to connect at least once a second.
inline constexpr base::Duration kReturnWindow = std::chrono::milliseconds(1500);

// A group without a record has no entries.
struct CopyRecord {
  struct Entry {
    std::uint64_t copy = 0;
    base::MemberId member;
    std::uint64_t generation = 0;
    std::uint64_t complete_in = 0;
    bool has_host = false;
  };

  std::uint64_t generation = 0;
  base::ViewId view;
  std::vector<Entry> entries;

  bool lists(std::uint64_t copy) const {
    return std::ranges::count(entries, copy, &Entry::copy) > 0;
  }
};

// A command about the group's copies, and the record after it.
struct OrderedCopies {
  enum class Cause : std::uint8_t { exited, given_up, node_removed };

  std::uint64_t epoch = 0;
  std::tuple<base::RingId, std::uint64_t, std::uint32_t> place;
  CopyRecord record;

  std::optional<base::ViewId> claim;
  std::vector<std::uint64_t> ends;
  Cause cause = Cause::exited;
};

}  // namespace sim
