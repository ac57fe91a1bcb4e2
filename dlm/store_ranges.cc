// The part of dlm/store.h that keeps the records of dlm/range_records.h up to date.
#include <bit>

#include "dlm/range_records.h"
#include "dlm/store.h"

namespace dlm {
namespace {

constexpr std::uint64_t kSweepSeed = 4;

std::uint64_t pivot_of(const Range& range) {
  if (range.start == 0) return 0;
  const std::uint64_t last = range.end - 1;
  return last & ~(std::bit_floor((range.start - 1) ^ last) - 1);
}

}  // namespace

Store::Store() : ranges_(std::make_unique<RangeRecords>()) {}
Store::Store(Store&&) noexcept = default;
Store& Store::operator=(Store&&) noexcept = default;
Store::~Store() = default;

const LockRanges& Store::stored_ranges(const LockRecord& lock) const {
  return ranges().locks[ranges().find(lock)].ranges;
}

// The lock must not be counted at this moment.
void Store::set_ranges(LockRecord& lock, const LockRanges& ranges) {
  const Slot slot = lock.has_ranges() ? ranges_->find(lock) : kNoSlot;
  lock.holds_range = !ranges.held.whole();
  lock.wants_range = !ranges.wanted.whole();
  lock.notified_of_range = !ranges.notified.whole();
  if (slot == kNoSlot) {
    if (lock.has_ranges()) ranges_->locks.add({lock.acquired_by, lock.session, kNoSlot, ranges});
  } else if (lock.has_ranges()) {
    ranges_->locks[slot].ranges = ranges;
  } else {
    ranges_->locks.remove(slot);
  }
}

void Store::count_ranges(Slot slot, std::uint32_t one) {
  const LockRecord& lock = locks()[slot];
  if (!is_ranged(lock.resource)) {
    resources_[lock.resource].ranged = true;
    ranges_->resources.add({lock.resource});
  }
  RangedResourceRecord& on = ranges_->resources[ranges_->find(lock.resource)];
  const auto update = [&](RangedResourceRecord::Tree& tree, const IntervalTrees::Entry& entry) {
    if (one == 1) return ranges_->trees.add(tree.root, entry);
    ranges_->trees.remove(tree.root, entry);
  };
  const LockRanges& ranges = stored_ranges(lock);
  on.locks += one;
  if (lock.holds_range) {
    const bool listens = lock.has(base::lock_flag::notify) && lock.wait == kNoSlot;
    const Mode notified = listens ? lock.notified : Mode::ex;
    // The token only breaks ties, in the same way on every node.
    const auto rank = static_cast<std::int64_t>(lock.token % IntervalTrees::kLastRank);
    on.held[index_of(lock.mode)] += one;
    update(on.holders[index_of(lock.mode)][index_of(notified)],
           {ranges.held.start, ranges.held.end, rank, slot});
  }
  if (lock.wait == kNoSlot) return;
  const WaitRecord& wait = wait_of(lock);
  const Range& wanted = ranges.wanted;
  auto& waits = (lock.granted() ? on.conversions : on.requests)[index_of(wait.mode)];
  update(waits.below, {pivot_of(wanted), wanted.end, wait.place, slot});
  update(waits.above, {~pivot_of(wanted), ~wanted.start, wait.place, slot});
  if (lock.has(base::lock_flag::no_order)) {
    update(on.unordered, {wanted.start, wanted.end, wait.place, slot});
  }
}

void Store::drop_unused_ranges(Slot resource) {
  const Slot slot = ranges().find(resource);
  if (ranges().resources[slot].locks > 0) return;
  set_sweep(resource, {});
  ranges_->resources.remove(slot);
  resources_[resource].ranged = false;
}

Sweep Store::sweep_of(Slot resource) const {
  return is_ranged(resource) ? ranges().resources[ranges().find(resource)].sweep : Sweep{};
}

void Store::set_sweep(Slot resource, const Sweep& sweep) {
  const auto digest_of_sweep = [&](const Sweep& one) -> std::uint64_t {
    if (!one.pending()) return 0;
    const std::int64_t place = one.next == kNoSlot ? 0 : waits()[one.next].place;
    const std::uint64_t seed = mix(kSweepSeed, resources()[resource].name_hash);
    return mix(mix(seed, static_cast<std::uint64_t>(place)), one.again ? 1 : 0);
  };
  Sweep& stored = ranges_->resources[ranges_->find(resource)].sweep;
  digest_ += digest_of_sweep(sweep) - digest_of_sweep(stored);
  stored = sweep;
}

void Store::move_sweep_past(Slot wait) {
  const LockRecord& lock = locks()[waits()[wait].lock];
  Sweep sweep = sweep_of(lock.resource);
  if (sweep.next != wait) return;
  sweep.next = waits()[wait].in_queue.next;
  if (sweep.next == kNoSlot && lock.granted()) {
    sweep.next = queues_of(resources()[lock.resource])->waiting.first;
  }
  set_sweep(lock.resource, sweep);
}

}  // namespace dlm
