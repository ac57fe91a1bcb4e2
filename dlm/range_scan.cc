#include "dlm/range_scan.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "dlm/conversions.h"
#include "dlm/range_index.h"

namespace dlm {
namespace {

// Visits what is left of `range` on either side of `hole`.
template <typename Visit>
void visit_rest(const Range& range, const Range& hole, const Visit& visit) {
  for (const Range& rest : {Range{std::max(range.start, hole.end), range.end},
                            Range{range.start, std::min(range.end, hole.start)}}) {
    if (rest.valid()) visit(rest);
  }
}

}  // namespace

// ---- Changes ----

void Table::RangeScan::before_grant(Slot slot, Mode mode, const Range& range) {
  if (queues() == nullptr) return;
  const LockRecord& lock = store_.locks()[slot];
  note_obstacle(slot);
  if (lock.wait != kNoSlot && lock.ranged()) count_searches(1);
  before_wait_ends(slot);
  if (!lock.granted() || MUTANT("range_conversion_wakes_nobody")) return;
  const Range held = store_.ranges_of(lock).held;
  if (mode != lock.mode) return note_free(lock.mode, held);
  visit_rest(held, range, [&](const Range& rest) { note_free(mode, rest); });
}

void Table::RangeScan::before_hold_ends(Slot slot) {
  const LockRecord& lock = store_.locks()[slot];
  if (queues() == nullptr || !lock.granted()) return;
  note_tries();
  note_free(lock.mode, store_.ranges_of(lock).held);
}

void Table::RangeScan::before_wait_ends(Slot slot) {
  const LockRecord& lock = store_.locks()[slot];
  if (lock.wait == kNoSlot || lock.wait == queues()->waiting.last) return;
  table_.freed_.push_back({RangeTask::Kind::in_order, resource_, store_.ranges_of(lock).wanted});
}

void Table::RangeScan::note_obstacle(Slot slot) {
  if (queues() == nullptr) return;
  const LockRecord& lock = store_.locks()[slot];
  if (lock.has(base::lock_flag::notify) && !MUTANT("range_new_holder_not_notified")) {
    table_.range_tasks_.push_back({RangeTask::Kind::notify, resource_, {}, store_.name_of(lock)});
  }
  note_tries();
}

void Table::RangeScan::note_free(Mode held, const Range& range) {
  if (!RangeIndex(store_, resource_).has_waiter_against(held)) return;
  table_.freed_.push_back({RangeTask::Kind::in_order, resource_, range});
  if (queues()->special == 0 || MUTANT("range_no_order_ignored")) return;
  table_.range_tasks_.push_back({RangeTask::Kind::unordered, resource_, range});
}

void Table::RangeScan::note_tries() {
  if (queues()->tries > 0) table_.range_tasks_.push_back({RangeTask::Kind::tries, resource_});
}

// ---- Tasks ----

void Table::RangeScan::run(const RangeTask& task, Effects& effects) {
  if (!store_.is_ranged(resource_) || queues() == nullptr) return;
  if (table_.changes_left_ == 0 && store_.sweep_of(resource_).again) return;
  switch (task.kind) {
    case RangeTask::Kind::in_order:
      return grant_in_order(task.range, effects);
    case RangeTask::Kind::unordered:
      return grant_unordered(task.range, effects);
    case RangeTask::Kind::tries:
      return refuse_tries(effects);
    case RangeTask::Kind::notify:
      return notify_of_waiters(task.holder, effects);
  }
}

// Examining a waiter can search every tree of waiters, and each of them counts as a change.
void Table::RangeScan::count_searches(std::size_t waiters) {
  store_.count_searched(waiters);
  table_.spend(waiters * RangeIndex(store_, resource_).trees_of_waiters());
}

bool Table::RangeScan::may_continue() {
  if (table_.changes_left_ == 0) request_sweep();
  return table_.changes_left_ > 0;
}

// The first waiter holds back all others that overlap it, so only the rest of the range can have
// more candidates. If it is granted, the end of its wait leaves a task for its own range.
void Table::RangeScan::grant_in_order(const Range& range, Effects& effects) {
  const Slot first = RangeIndex(store_, resource_).first_waiter(range);
  if (first == kNoSlot || !store_.locks()[first].ranged() || !may_continue()) return;
  visit_rest(range, store_.ranges_of(store_.locks()[first]).wanted, [&](const Range& rest) {
    if (MUTANT("range_waits_for_disjoint")) return;
    table_.freed_.push_back({RangeTask::Kind::in_order, resource_, rest});
  });
  grant_if_due(first, effects);
}

void Table::RangeScan::grant_unordered(const Range& range, Effects& effects) {
  // One more than the step allows shows that a sweep is needed.
  const std::size_t most = std::min<std::size_t>(table_.changes_left_, queues()->waiters) + 1;
  std::vector<Slot> waiters = RangeIndex(store_, resource_).unordered_waiters(range, most);
  std::ranges::sort(waiters, {}, [&](Slot slot) {
    const LockRecord& lock = store_.locks()[slot];
    return std::pair(!lock.granted(), store_.wait_of(lock).place);
  });
  for (const Slot lock : waiters) {
    if (!may_continue()) return;
    grant_if_due(lock, effects);
  }
}

// A refusal can clear the way for a later try, so those are left to a new task.
void Table::RangeScan::refuse_tries(Effects& effects) {
  for (Slot lock = store_.first_behind(resource_, Role::ranged_try, 0);
       lock != kNoSlot && may_continue(); lock = store_.next_in_group(lock, Role::ranged_try)) {
    count_searches(1);
    if (!refuse_if_blocked(lock, effects)) continue;
    table_.range_tasks_.push_back({RangeTask::Kind::tries, resource_});
    return;
  }
}

// The holder learns of the highest mode that it blocks. If both locks are plain, dlm/notify.cc does
// that.
void Table::RangeScan::notify_of_waiters(LockName name, Effects& effects) {
  const Slot slot = store_.find_lock(name);
  if (slot == kNoSlot) return;
  const LockRecord& holder = store_.locks()[slot];
  if (holder.wait != kNoSlot || !holder.has(base::lock_flag::notify)) return;
  const RangeIndex index(store_, resource_);
  for (std::size_t number = kModes - 1; number > index_of(holder.notified); --number) {
    const auto mode = static_cast<Mode>(number);
    if (compatible(holder.mode, mode)) continue;
    const Slot waiter = index.first_waiter_for(mode, store_.ranges_of(holder).held);
    if (waiter == kNoSlot && !(holder.holds_range && is_wanted_by_plain_lock(mode))) continue;
    const Range wanted =
        waiter == kNoSlot ? Range{} : store_.ranges_of(store_.locks()[waiter]).wanted;
    if (may_continue()) table_.notify(slot, mode, mode, effects, wanted);
    return;
  }
}

bool Table::RangeScan::is_wanted_by_plain_lock(Mode mode) const {
  if (queues()->requested[index_of(mode)] > 0) return true;
  const Conversions conversions(store_, resource_);
  return std::ranges::any_of(conversions.groups(), [&](const Conversions::Group& group) {
    return !group.ranged && group.wanted == mode;
  });
}

bool Table::RangeScan::notify_holders(Slot blocked, Mode mode, const Range& range,
                                      Effects& effects) {
  while (true) {
    const Slot holder = RangeIndex(store_, resource_).find_listener(mode, range, blocked);
    if (holder == kNoSlot) return true;
    if (table_.changes_left_ == 0) return false;
    table_.notify(holder, mode, mode, effects, range);
  }
}

// ---- One waiter ----

bool Table::RangeScan::is_due(Slot slot) const {
  const LockRecord& lock = store_.locks()[slot];
  return table_.fits(lock, store_.wait_of(lock).mode) && table_.turn_has_come(lock, When::queued);
}

bool Table::RangeScan::grant_if_due(Slot slot, Effects& effects) {
  const WaitRecord& wait = store_.wait_of(store_.locks()[slot]);
  count_searches(1);
  if (!is_due(slot)) return false;
  if (wait.parts > 1) count_searches(wait.parts - 1U);
  if (wait.parts > 1 &&
      !std::ranges::all_of(table_.parts_of(wait), [&](Slot part) { return is_due(part); })) {
    return false;
  }
  table_.grant_request(slot, effects);
  table_.to_scan_.push_back(resource_);
  return true;
}

// A try waits only while a cached lock is being recalled.
bool Table::RangeScan::refuse_if_blocked(Slot slot, Effects& effects) {
  const LockRecord& lock = store_.locks()[slot];
  if (!lock.has(base::lock_flag::no_queue) || MUTANT("range_try_keeps_waiting")) return false;
  if (table_.is_yielded(resource_, store_.wait_of(lock).mode) || is_due(slot)) return false;
  table_.spend(store_.wait_of(lock).parts - 1U);
  table_.stop_waiting(slot, Status::would_block, effects);
  return true;
}

// ---- Sweeps ----

// A sweep in progress continues to the end first, so that the last waiters do not starve.
void Table::RangeScan::request_sweep() {
  if (MUTANT("range_sweep_forgotten")) return;
  store_.set_sweep(resource_, {store_.sweep_of(resource_).next, true});
  table_.postpone(resource_);
}

void Table::RangeScan::continue_sweep(Effects& effects) {
  // The sweep must advance even if the scan before it has used up the step.
  table_.changes_left_ = std::max<std::size_t>(table_.changes_left_, 1);
  while (store_.sweep_of(resource_).pending()) {
    if (table_.changes_left_ == 0) return table_.postpone(resource_);
    if (store_.sweep_of(resource_).next == kNoSlot) {
      const List& front = queues()->converting.empty() ? queues()->waiting : queues()->converting;
      store_.set_sweep(resource_, {front.first, false});
    }
    const Slot next = store_.sweep_of(resource_).next;
    const Slot slot = store_.waits()[next].lock;
    const Mode mode = store_.waits()[next].mode;
    const bool ranged = store_.locks()[slot].ranged();
    const Range wanted = store_.ranges_of(store_.locks()[slot]).wanted;
    const bool notified =
        (!ranged || table_.notify_whole_holders(resource_, slot, mode, wanted, false, effects)) &&
        notify_holders(slot, mode, wanted, effects);
    if (!notified) continue;
    store_.move_sweep_past(next);
    if (!ranged) {
      store_.count_searched();
      table_.spend(1);
    } else if (grant_if_due(slot, effects) || refuse_if_blocked(slot, effects)) {
      table_.settle(effects);
    }
  }
}

}  // namespace dlm
