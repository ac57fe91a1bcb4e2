#include "dlm/range_index.h"

#include "base/mutant.h"

namespace dlm {
namespace {

constexpr RangedResourceRecord kWithoutRanges;

IntervalTrees::Query overlapping(const Range& range,
                                 std::int64_t before = IntervalTrees::kLastRank) {
  return {range.end - (MUTANT("range_last_byte_ignored") ? 1 : 0), range.start, before};
}

// In a mirrored tree, it matches the ranges that start below `range.end` although their pivot does
// not lie below it.
IntervalTrees::Query overlapping_from_above(const Range& range, std::int64_t before) {
  return {~(range.end - 1), ~range.end, before};
}

}  // namespace

RangeIndex::RangeIndex(const Store& store, Slot resource)
    : store_(store),
      resource_(resource),
      queues_(store.queues_of(store.resources()[resource])),
      trees_(store.ranges().trees),
      ranged_(store.is_ranged(resource) ? store.ranges().resources[store.ranges().find(resource)]
                                        : kWithoutRanges) {}

// ---- Holders ----

ModeCounts RangeIndex::held_whole() const {
  ModeCounts held = store_.held_on(store_.resources()[resource_]);
  for (std::size_t mode = 0; mode < kModes; ++mode) held[mode] -= ranged_.held[mode];
  return held;
}

template <typename Visit>
bool RangeIndex::visit_ranged_holders(Mode mode, const Range& range, std::size_t notified_below,
                                      const Visit& visit) const {
  for (std::size_t held = 0; held < kModes; ++held) {
    if (ranged_.held[held] == 0 || compatible(static_cast<Mode>(held), mode)) continue;
    for (std::size_t notified = 0; notified < notified_below; ++notified) {
      const Slot root = ranged_.holders[held][notified].root;
      if (!trees_.visit(root, overlapping(range), visit)) return false;
    }
  }
  return true;
}

bool RangeIndex::fits(Mode mode, const Range& range, const LockRecord* own) const {
  ModeCounts held = held_whole();
  if (own != nullptr && own->granted() && !own->holds_range) --held[index_of(own->mode)];
  if (!fits_beside(held, mode) && !MUTANT("range_ignores_plain_holder")) return false;
  return visit_ranged_holders(mode, range, kModes,
                              [&](Slot holder) { return &store_.locks()[holder] == own; });
}

// The holders of the whole resource are in no index, so the list is searched until all are found.
void RangeIndex::visit_holders(Mode mode, const Range& range, const Visitor& visit) const {
  if (!visit_ranged_holders(mode, range, kModes, visit)) return;
  ModeCounts left = held_whole();
  for (Slot at = store_.resources()[resource_].granted.first; !fits_beside(left, mode) && visit(at);
       at = store_.locks()[at].in_granted.next) {
    const LockRecord& holder = store_.locks()[at];
    if (!holder.holds_range) --left[index_of(holder.mode)];
  }
}

Slot RangeIndex::find_listener(Mode mode, const Range& range, Slot except) const {
  Slot found = kNoSlot;
  visit_ranged_holders(mode, range, index_of(mode), [&](Slot holder) {
    if (holder != except) found = holder;
    return found == kNoSlot;
  });
  return found;
}

// ---- Waiters ----

// It starts at the front of the queue if `after` is kNoSlot.
Slot RangeIndex::next_plain_waiter(bool converts, Slot after) const {
  const List& queue = converts ? queues_->converting : queues_->waiting;
  const Slot next =
      after == kNoSlot ? queue.first : store_.wait_of(store_.locks()[after]).in_queue.next;
  if (next == kNoSlot) return kNoSlot;
  const WaitRecord& wait = store_.waits()[next];
  if (!store_.locks()[wait.lock].ranged()) return wait.lock;
  if (MUTANT("range_overtakes_plain_waiter")) return kNoSlot;
  const Role role = converts ? Role::conversion_behind_range : Role::request_behind_range;
  return store_.first_behind(resource_, role, wait.place);
}

void RangeIndex::find_earliest(const Waits& waits, const Range& range, Earliest& earliest) const {
  if (waits.below.root == kNoSlot) return;
  IntervalTrees::Query query = overlapping(range, earliest.place);
  trees_.find_lowest(waits.below.root, query, earliest.lock);
  query = overlapping_from_above(range, query.rank_below);
  trees_.find_lowest(waits.above.root, query, earliest.lock);
  earliest.place = query.rank_below;
}

bool RangeIndex::visit_waits(const Waits& waits, const Range& range, std::int64_t before,
                             const Visitor& visit) const {
  return trees_.visit(waits.below.root, overlapping(range, before), visit) &&
         trees_.visit(waits.above.root, overlapping_from_above(range, before), visit);
}

Slot RangeIndex::first_waiter(const Range& range) const {
  if (queues_ == nullptr) return kNoSlot;
  for (const bool converts : {true, false}) {
    Earliest earliest{next_plain_waiter(converts, kNoSlot)};
    if (earliest.lock != kNoSlot) {
      earliest.place = store_.wait_of(store_.locks()[earliest.lock]).place;
    }
    for (const Waits& waits : converts ? ranged_.conversions : ranged_.requests) {
      find_earliest(waits, range, earliest);
    }
    if (earliest.lock != kNoSlot) return earliest.lock;
  }
  return kNoSlot;
}

Slot RangeIndex::first_waiter_for(Mode mode, const Range& range) const {
  Earliest earliest;
  find_earliest(ranged_.conversions[index_of(mode)], range, earliest);
  if (earliest.lock == kNoSlot) find_earliest(ranged_.requests[index_of(mode)], range, earliest);
  return earliest.lock;
}

void RangeIndex::visit_waiters_before(const LockRecord& lock, const Visitor& visit) const {
  const Range range = store_.ranges_of(lock).wanted;
  const auto visit_queue = [&](bool converts, std::int64_t before) {
    for (Slot at = next_plain_waiter(converts, kNoSlot);
         at != kNoSlot && store_.wait_of(store_.locks()[at]).place < before;
         at = next_plain_waiter(converts, at)) {
      if (!visit(at)) return false;
    }
    for (const Waits& waits : converts ? ranged_.conversions : ranged_.requests) {
      if (!visit_waits(waits, range, before, visit)) return false;
    }
    return true;
  };
  if (lock.granted() || visit_queue(true, IntervalTrees::kLastRank)) {
    visit_queue(lock.granted(), store_.wait_of(lock).place);
  }
}

bool RangeIndex::has_waiter_against(Mode held) const {
  for (std::size_t mode = 0; mode < kModes; ++mode) {
    const bool wanted = ranged_.conversions[mode].below.root != kNoSlot ||
                        ranged_.requests[mode].below.root != kNoSlot;
    if (wanted && !compatible(held, static_cast<Mode>(mode))) return true;
  }
  return false;
}

std::size_t RangeIndex::trees_of_waiters() const {
  std::size_t trees = 0;
  for (const auto* queue : {&ranged_.conversions, &ranged_.requests}) {
    for (const Waits& waits : *queue) trees += waits.below.root == kNoSlot ? 0 : 2;
  }
  return trees;
}

void RangeIndex::visit_conversions_against(Mode held, const Range& range,
                                           const Visitor& visit) const {
  for (std::size_t mode = 0; mode < kModes; ++mode) {
    if (compatible(held, static_cast<Mode>(mode))) continue;
    if (!visit_waits(ranged_.conversions[mode], range, IntervalTrees::kLastRank, visit)) return;
  }
}

std::vector<Slot> RangeIndex::unordered_waiters(const Range& range, std::size_t most) const {
  std::vector<Slot> found;
  trees_.visit(ranged_.unordered.root, overlapping(range), [&](Slot lock) {
    found.push_back(lock);
    return found.size() < most;
  });
  return found;
}

}  // namespace dlm
