// The tokens that a fence has seen, and the choice of the record that stores a new one. The tokens
// of a byte are the highest in any record that covers it, so one record is enough for each change.
// The table is pure, and its caller makes a record durable between prepare() and put().
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/range.h"
#include "liblock/fence/fence_record.h"
#include "liblock/fence/token_map.h"

namespace liblock {

using FenceName = std::pair<std::string, std::string>;  // The lockspace and the resource.

struct FenceAccess {
  FenceName lock;
  base::Range range;
  FenceUse use{};
  std::uint64_t token = 0;
};

class FenceTable {
 public:
  explicit FenceTable(std::uint32_t capacity) : capacity_(capacity) {}

  std::uint32_t capacity() const { return capacity_; }

  // Returns the highest tokens of any byte in the range.
  FenceTokens seen(const FenceName& name, base::Range range) const;

  // Returns whether the access would leave the tokens of all its bytes as they are.
  bool has_recorded(const FenceAccess& access) const;

  // Returns the record that stores the access, or nothing if the table is full. It replaces only
  // a record whose tokens are also covered by itself or by other records.
  std::optional<FenceRecord> prepare(const FenceAccess& access) const;

  // Returns a record that makes room, by covering the oldest quarter of one lock's ranges and the
  // gaps between them with the highest of their tokens. It returns nothing if no lock has two
  // ranges.
  std::optional<FenceRecord> prepare_summary() const;

  // Takes a prepared record, or the next record of a file.
  void put(const FenceRecord& record);

 private:
  struct Lock {
    TokenMap any;
    TokenMap written;
    std::optional<std::uint32_t> whole;  // Its record without a range, which is never reused.
  };

  struct Entry {
    FenceRecord record;
    int references = 0;  // The number of pieces that have their token from this record.
  };

  std::optional<FenceRecord> merge(const Lock& lock, const FenceRecord& added) const;
  void add_references(std::uint32_t index, int change);
  std::vector<const FenceRecord*> most_ranges_of_one_lock() const;

  std::uint32_t capacity_;
  std::vector<Entry> entries_;         // There are at most `capacity_`.
  std::set<std::uint32_t> redundant_;  // These range records have no references.
  std::map<FenceName, Lock> locks_;    // Each has at least one entry.
};

}  // namespace liblock
