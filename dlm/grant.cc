// The rules of granting, those of the kernel's lock manager (concepts/locks.md, "Grant order").
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dlm/conversions.h"
#include "dlm/range_index.h"
#include "dlm/range_scan.h"
#include "dlm/table.h"

namespace dlm {
namespace {

using namespace base::lock_flag;

// Of two locks that wait in one queue, the one in front. Either may be kNoSlot.
Slot earlier(const Store& store, Slot a, Slot b) {
  if (a == kNoSlot || b == kNoSlot) return a == kNoSlot ? b : a;
  return store.wait_of(store.locks()[a]).place < store.wait_of(store.locks()[b]).place ? a : b;
}

// A queue of many conversions with special flags has many groups, and each scan and each grant has
// to look at all of them. So they count as several changes.
constexpr std::uint32_t kManyConversions = 8;
constexpr std::size_t kCostOfManyGroups = 4;

bool has_many_groups(const Store& store, Slot resource) {
  const QueuesRecord& queues = *store.queues_of(store.resources()[resource]);
  return queues.special > 0 && queues.converters > kManyConversions;
}

}  // namespace

// Beside what all others hold on the resource, converting ones too.
bool Table::fits(const LockRecord& lock, Mode mode) const {
  if (lock.has(gate) && !MUTANT("dlm_gate_granted")) return false;
  if (lock.wants_range) {
    return RangeIndex(store_, lock.resource).fits(mode, store_.ranges_of(lock).wanted, &lock);
  }
  const ResourceRecord& resource = store_.resources()[lock.resource];
  if (store_.has_free_slot(lock.resource, lock.slots)) return true;
  ModeCounts held = store_.held_on(resource);
  if (lock.granted() && MUTANT("dlm_conversion_beside_conflict")) return true;
  if (lock.granted()) --held[index_of(lock.mode)];
  return fits_beside(held, mode);
}

// The mode that a request which is not in the table yet would be granted at once. Only by a flag it
// overtakes those who wait, so nobody starves. With head_of_queue it would stand before all of
// them: if it fits and had to wait there, nobody might ever look at it again.
std::optional<Mode> Table::grantable_to_newcomer(Slot slot, Mode mode, LockFlags flags,
                                                 std::uint16_t slots, const Range& range) const {
  if (flags & gate) return std::nullopt;
  if (slot == kNoSlot || (flags & expedite)) return mode;
  if (MUTANT("right_is_no_obstacle") && is_yielded(slot, mode)) return mode;
  if (!range.whole()) {
    const RangeIndex index(store_, slot);
    const bool overtakes = (flags & no_order) || MUTANT("range_overtakes_waiter");
    const bool now = index.fits(mode, range) && (overtakes || index.first_waiter(range) == kNoSlot);
    return now ? std::optional(mode) : std::nullopt;
  }
  const ResourceRecord& resource = store_.resources()[slot];
  const QueuesRecord* queues = store_.queues_of(resource);
  const bool at_head = (flags & head_of_queue) && queues && queues->converting.empty() &&
                       !MUTANT("dlm_head_that_fits_waits");
  const bool nobody_before = !queues || at_head || MUTANT("dlm_overtakes_waiter");
  if (!nobody_before && !(flags & no_order)) return std::nullopt;
  const ModeCounts held = store_.held_on(resource);
  if (fits_beside(held, mode) || store_.has_free_slot(slot, slots)) return mode;
  const std::optional<Mode> other = other_mode(mode, flags);
  if (other && fits_beside(held, *other)) return other;
  return std::nullopt;
}

// Whether a lock that fits may also go now.
bool Table::turn_has_come(const LockRecord& lock, When when) const {
  const QueuesRecord* queues = store_.queues_of(store_.resources()[lock.resource]);
  if (when == When::asked) {
    const bool behind = lock.has(queue_convert) && !lock.has(head_of_queue | no_order);
    return !behind || !queues || queues->converting.empty() || MUTANT("dlm_queue_convert_ignored");
  }
  if (lock.has(no_order) && !MUTANT("dlm_no_order_ignored")) return true;
  if (lock.wants_range) {
    const List& front = queues->converting.empty() ? queues->waiting : queues->converting;
    if (front.first == lock.wait) return true;
    return RangeIndex(store_, lock.resource).first_waiter(store_.ranges_of(lock).wanted) ==
           store_.wait_of(lock).lock;
  }
  if (lock.granted()) {
    return queues->converting.first == lock.wait || MUTANT("dlm_conversion_overtakes");
  }
  return (queues->converting.empty() || MUTANT("dlm_request_overtakes_conversion")) &&
         queues->waiting.first == lock.wait;
}

// Of a conversion that is asked for, and of whatever waits. `mode` becomes the one to grant. A
// caller that judges several conversions passes their summary.
Table::Verdict Table::judge(Slot slot, Mode& mode, When when, const Conversions* known) const {
  const LockRecord& lock = store_.locks()[slot];
  const bool turn = turn_has_come(lock, when);
  if (turn && fits(lock, mode)) return Verdict::grant;
  if (lock.granted() && !lock.has(no_queue) && !lock.ranged() &&
      (known ? known->in_deadlock(lock, mode)
             : Conversions(store_, lock.resource).in_deadlock(lock, mode))) {
    return lock.has(demote_on_deadlock) ? Verdict::demote : Verdict::deadlock;
  }
  const std::optional<Mode> other = other_mode(mode, lock.flags);
  if (!other || !turn || !fits(lock, *other)) return Verdict::wait;
  mode = *other;
  return Verdict::grant;
}

// It judges a new conversion of a lock that holds or wants a range.
Table::Verdict Table::judge_range_conversion(Slot slot, Mode mode, const Range& range) const {
  const LockRecord& lock = store_.locks()[slot];
  if (RangeIndex(store_, lock.resource).fits(mode, range, &lock)) return Verdict::grant;
  const bool stuck = !lock.has(no_queue) && find_rival_conversion(slot, mode, range) != kNoSlot;
  return stuck ? Verdict::deadlock : Verdict::wait;
}

void Table::demote(Slot slot) {
  const Slot resource = store_.locks()[slot].resource;
  if (store_.is_ranged(resource)) RangeScan(*this, resource).before_hold_ends(slot);
  store_.demote(slot);
}

void Table::grant(Slot slot, Mode mode, const Range& range, RequestId request, GrantNotes notes,
                  const std::optional<ValueBlock>& value, Effects& effects) {
  const LockRecord& lock = store_.locks()[slot];
  const Slot resource = lock.resource;
  const Transfer transfer =
      lock.granted() ? dlm::transfer(lock.mode, mode) : dlm::transfer(Mode::nl, mode);
  const bool keeps_token = lock.granted() && MUTANT("dlm_conversion_keeps_token");
  const Token token = keeps_token                   ? Token{lock.token}
                      : MUTANT("dlm_token_repeats") ? Token{next_token_ - 1}
                                                    : draw_token();
  if (store_.is_ranged(resource) || !range.whole()) {
    RangeScan(*this, resource).before_grant(slot, mode, range);
  }
  const bool ends_passing = !range.whole() && has_absent_front(resource);  // See enqueue().
  store_.grant(slot, mode, base::value(token), second_, range);
  if (ends_passing && !MUTANT("range_strands_passed_waiter")) postpone(resource);

  Effect granted{
      Effect::Kind::granted, Status::ok, mode, notes, store_.name_of(lock), request, token,
      std::nullopt,          range};
  if (transfer == Transfer::write && !MUTANT("dlm_value_lost_on_conversion")) {
    write_or_invalidate(resource, lock.flags, value);
  }
  const ValueRecord* stored = store_.value_of(store_.resources()[resource]);
  if (transfer == Transfer::read && lock.has(value_block)) {
    granted.value = stored ? stored->bytes : ValueBlock{};
  }
  const bool tells = transfer == Transfer::none || lock.has(value_block);
  const bool just_marked = transfer == Transfer::write && lock.has(invalidate_value);
  if (stored && stored->invalid && tells && !just_marked && range.whole()) {
    granted.notes |= base::grant_note::value_invalid;
  }
  effects.push_back(granted);
  if (lock.owner != kNoSlot && !store_.owners()[lock.owner].waits.empty() &&
      !MUTANT("dlm_deadlock_by_grant_unseen")) {
    to_check_.push_back(lock.owner);
  }
}

// Whether a conversion that has to wait may write the value block when it is granted: one to a mode
// that excludes more does not, but the other one that it is content with may.
bool Table::writes_late(const LockRecord& lock, Mode mode) const {
  const std::optional<Mode> other = other_mode(mode, lock.flags);
  return lock.has(value_block) && other && transfer(lock.mode, *other) == Transfer::write;
}

void Table::enqueue(WaitRecord wait, const Range& range, const std::optional<ValueBlock>& value) {
  wait.place = static_cast<std::int64_t>(base::value(draw_token()));
  const bool at_head = store_.locks()[wait.lock].has(head_of_queue) && !MUTANT("dlm_head_at_tail");
  if (at_head) wait.place = -wait.place;
  // No request is passed on a resource with ranges, so the first range can make the front due.
  const Slot resource = store_.locks()[wait.lock].resource;
  const bool ends_passing = !range.whole() && has_absent_front(resource);
  store_.enqueue(wait, value, second_, range);
  if (ends_passing && !MUTANT("range_strands_passed_waiter")) postpone(resource);
}

// After something has gone: grants what can go now, and lets the holders know of what can not.
void Table::scan(Slot resource, Effects& effects) {
  if (store_.resources()[resource].queues == kNoSlot) return;
  std::size_t cost = has_many_groups(store_, resource) ? kCostOfManyGroups : 0;
  // Each scan examines all parts of the first request, and those with a range need a search.
  const Slot front = store_.queues_of(store_.resources()[resource])->waiting.first;
  if (front != kNoSlot && store_.waits()[front].parts > 1 && store_.ranges().resources.size() > 0) {
    for (const Slot part : parts_of(store_.waits()[front])) {
      if (store_.locks()[part].ranged()) ++cost;
    }
  }
  if (cost > 0 && changes_left_ == 0) return postpone(resource);
  const bool finished = grant_converting(resource, effects) && grant_waiting(resource, effects) &&
                        refuse_tries(resource, effects) &&
                        (MUTANT("dlm_scan_tells_nobody") || notify_of_waiting(resource, effects));
  spend(cost);
  if (!finished) return postpone(resource);
  if (store_.resources()[resource].queues == kNoSlot || store_.sweep_of(resource).pending()) return;
  store_.set_postponed(resource, 0);
}

// A resource that is postponed already keeps its turn.
void Table::postpone(Slot resource) {
  if (MUTANT("dlm_postponed_scan_forgotten")) return;
  if (store_.queues_of(store_.resources()[resource])->postponed != 0) return;
  store_.set_postponed(resource, base::value(draw_token()));
}

void Table::spend(std::size_t changes) {
  if (!MUTANT("dlm_step_without_bound")) changes_left_ -= std::min(changes_left_, changes);
}

// A scan that is cut short again goes behind the others, so a long queue delays no other one for
// more than a step.
void Table::continue_postponed(Effects& effects) {
  while (changes_left_ > 0 && has_postponed()) {
    const Slot resource = store_.postponed().begin()->second;
    const std::size_t before = changes_left_;
    store_.set_postponed(resource, 0);
    to_scan_.push_back(resource);
    settle(effects);
    if (store_.sweep_of(resource).pending()) RangeScan(*this, resource).continue_sweep(effects);
    if (changes_left_ == before) spend(1);
  }
}

// The first conversion of the queue that is to be granted or demoted, or kNoSlot.
Slot Table::next_conversion(Slot resource) const {
  const QueuesRecord* queues = store_.queues_of(store_.resources()[resource]);
  if (!queues || queues->converting.empty()) return kNoSlot;
  const Conversions conversions(store_, resource);
  const auto is_due = [&](Slot lock) {
    Mode mode = store_.wait_of(store_.locks()[lock]).mode;
    const Verdict verdict = judge(lock, mode, When::queued, &conversions);
    return verdict == Verdict::grant || verdict == Verdict::demote;
  };
  const Slot front = store_.waits()[queues->converting.first].lock;
  if (is_due(front)) return front;
  if (queues->special == 0) return kNoSlot;  // Nobody else's turn can have come.
  const Role unordered =
      MUTANT("dlm_conversion_overtakes") ? Role::conversion : Role::unordered_conversion;
  Slot next = kNoSlot;
  for (const std::vector<Slot>& candidates :
       {store_.first_of_groups(resource, unordered),
        conversions.first_in_deadlock(resource, Role::demotable_conversion)}) {
    for (const Slot lock : candidates) {
      if (is_due(lock)) next = earlier(store_, next, lock);
    }
  }
  return next;
}

// From the front, and from the front again after each that was granted or demoted.
bool Table::grant_converting(Slot resource, Effects& effects) {
  for (Slot lock = next_conversion(resource); lock != kNoSlot; lock = next_conversion(resource)) {
    if (changes_left_ == 0) return false;
    spend(has_many_groups(store_, resource) ? kCostOfManyGroups : 1);
    const WaitRecord wait = store_.wait_of(store_.locks()[lock]);
    Mode mode = wait.mode;
    if (judge(lock, mode, When::queued) == Verdict::demote) {
      demote(lock);
      continue;
    }
    GrantNotes notes = wait.demoted ? base::grant_note::demoted : GrantNotes{0};
    if (mode != wait.mode) notes |= base::grant_note::other_mode;
    grant(lock, mode, wanted_range(lock), wait.request, notes,
          MUTANT("dlm_late_value_lost") ? std::nullopt : store_.value_of(wait), effects);
  }
  return true;
}

// The first request of the queue that can be granted, or kNoSlot. What stands behind an
// incompatible request waits with it, unless it has no_order. If `passing` is a lock, it takes the
// turn of the queue's front.
Slot Table::next_request(Slot resource, Slot passing) const {
  const QueuesRecord* queues = store_.queues_of(store_.resources()[resource]);
  if (!queues || queues->waiting.empty()) return kNoSlot;
  const auto is_due = [&](Slot lock) {
    Mode mode = store_.wait_of(store_.locks()[lock]).mode;
    return judge(lock, mode, When::queued) == Verdict::grant;
  };
  const WaitRecord& front = store_.waits()[queues->waiting.first];
  // Behind conversions, the turn of a range needs a search, which dlm/range_scan.cc accounts for.
  const bool searches = !queues->converting.empty() && store_.locks()[front.lock].wants_range;
  if (passing != kNoSlot) {
    const LockRecord& lock = store_.locks()[passing];
    if (fits(lock, store_.wait_of(lock).mode)) return passing;
  } else if (!searches && is_due(front.lock) &&
             (front.parts == 1 || MUTANT("dlm_part_granted_alone") ||
              std::ranges::all_of(parts_of(front), is_due))) {
    return front.lock;
  }
  if (queues->special == 0) return kNoSlot;
  Slot next = kNoSlot;
  for (const Slot lock : store_.first_of_groups(resource, Role::unordered_request)) {
    if (is_due(lock)) next = earlier(store_, next, lock);
  }
  return next;
}

bool Table::grant_waiting(Slot resource, Effects& effects) {
  for (;;) {
    const bool has_budget = changes_left_ > 0;
    const bool may_pass = has_absent_front(resource);
    if (may_pass && !has_budget) return false;
    const Slot lock = next_request(resource, may_pass ? passing_request(resource) : kNoSlot);
    if (lock == kNoSlot) return true;
    if (!has_budget) return false;
    grant_request(lock, effects);
  }
}

// The locks of a request for several.
std::vector<Slot> Table::parts_of(const WaitRecord& wait) const {
  const LockName name = store_.name_of(store_.locks()[wait.lock]);
  const std::uint64_t first = base::value(name.acquired_by) - wait.part;
  std::vector<Slot> parts;
  for (std::size_t i = 0; i < wait.parts; ++i) {
    parts.push_back(store_.find_lock({name.session, RequestId{first + i}}));
    CHECK(parts.back() != kNoSlot);
  }
  return parts;
}

// With all its parts.
void Table::grant_request(Slot lock, Effects& effects) {
  const WaitRecord wait = store_.wait_of(store_.locks()[lock]);
  spend(wait.parts);
  if (wait.parts > 1 && !MUTANT("dlm_part_granted_alone")) {
    for (const Slot part : parts_of(wait)) {
      const WaitRecord own = store_.wait_of(store_.locks()[part]);
      grant(part, own.mode, wanted_range(part), own.request, 0, std::nullopt, effects);
      if (part != lock) to_scan_.push_back(store_.locks()[part].resource);
    }
    return;
  }
  if (MUTANT("dlm_state_diverges") && wait.in_queue.next != kNoSlot) {
    static unsigned of_this_process = 0;
    if (of_this_process++ % 2 != 0) draw_token();
  }
  Mode mode = wait.mode;
  if (store_.locks()[lock].has(or_pr | or_cw)) judge(lock, mode, When::queued);
  const GrantNotes notes = mode == wait.mode ? 0 : base::grant_note::other_mode;
  grant(lock, mode, wanted_range(lock), wait.request, notes, std::nullopt, effects);
}

}  // namespace dlm
