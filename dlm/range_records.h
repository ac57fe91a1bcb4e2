// The records that the store keeps only for ranges (dlm/store_ranges.cc). They are separate so that
// other locks do not pay for them.
#pragma once

#include <array>
#include <cstdint>

#include "dlm/interval_trees.h"
#include "dlm/store.h"

namespace dlm {

// A lock has one while any of its ranges is less than the whole.
struct LockRangesRecord {
  RequestId acquired_by{};
  Slot session = kNoSlot;
  Slot chain = kNoSlot;
  LockRanges ranges{};

  std::uint64_t hash() const { return LockRecord::hash_of(session, acquired_by); }
};

// A resource has one while any of its locks holds or wants a range. Only those locks are in its
// trees, so the first range costs the same however many other locks there are.
struct RangedResourceRecord {
  struct Tree {
    Slot root = kNoSlot;
  };

  // Each wait is in both trees, keyed by its pivot: the position in its range with the most
  // trailing zero bits. `below` finds the waits whose pivot is below the end of a given range, and
  // its mirror image `above` finds the others. The ranges around one position have at most 65
  // different pivots, so the matches form at most that many runs. The earliest of them is therefore
  // found without visiting them all, which an order by start would not guarantee.
  struct Waits {
    Tree below;
    Tree above;
  };

  Slot resource = kNoSlot;
  Slot chain = kNoSlot;
  std::uint32_t locks = 0;
  ModeCounts held = {};

  // The indices are the held mode and the notified one, which is EX if the lock does not listen.
  std::array<std::array<Tree, kModes>, kModes> holders{};

  // The index is the wanted mode.
  std::array<Waits, kModes> conversions{};
  std::array<Waits, kModes> requests{};

  Tree unordered{};  // It has the waits with no_order once more.
  Sweep sweep{};

  std::uint64_t hash() const { return mix(resource); }
};

struct RangeRecords {
  HashedSlots<LockRangesRecord> locks;
  HashedSlots<RangedResourceRecord> resources;
  IntervalTrees trees;  // They follow from the records, so a frozen copy has none.

  Slot find(const LockRecord& lock) const {
    return locks.find(lock.hash(), [&](const LockRangesRecord& record) {
      return record.session == lock.session && record.acquired_by == lock.acquired_by;
    });
  }

  Slot find(Slot resource) const {
    return resources.find(mix(resource), [&](const RangedResourceRecord& record) {
      return record.resource == resource;
    });
  }
};

}  // namespace dlm
