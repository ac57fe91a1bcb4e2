// Decides which holders are notified that they block a request (locks.md, "Notifications").
#include <algorithm>
#include <tuple>
#include <vector>

#include "base/mutant.h"
#include "dlm/conversions.h"
#include "dlm/range_scan.h"
#include "dlm/table.h"

namespace dlm {

// Whether a holder is to hear that a request has come and waits for `wanted`. PR and CW do not
// cover each other, so the kernel repeats these notifications. The table does not, because a
// notification that is always due again could never be finished in steps.
bool Table::is_to_hear_of(const LockRecord& holder, Mode wanted) const {
  return holder.notified < wanted && !compatible(holder.mode, wanted);
}

// The mode that a holder is to hear of after a scan, if any.
std::optional<Mode> Table::news_for(const LockRecord& holder, const Wanted& wanted) const {
  if (holder.wait != kNoSlot) return std::nullopt;
  const bool beside_cw = holder.mode == Mode::pr && wanted.cw;
  if (!beside_cw && compatible(holder.mode, wanted.highest)) return std::nullopt;
  if (holder.notified >= wanted.highest) return std::nullopt;
  return beside_cw && wanted.highest == Mode::pr ? Mode::cw : wanted.highest;
}

// The modes that holders are to hear of: the highest, and CW, which PR does not cover. Conversions
// that are in a deadlock do not count, and waits with a range are left to dlm/range_scan.cc.
Table::Wanted Table::wanted(const QueuesRecord& queues, const Conversions& conversions) const {
  ModeCounts counts = queues.requested;
  for (const Conversions::Group& group : conversions.groups()) {
    if (group.ranged) continue;
    const bool hopeless =
        queues.special > 0 && conversions.in_deadlock(store_.locks()[group.first], group.wanted);
    if (!hopeless) ++counts[index_of(group.wanted)];
  }
  Wanted wanted{Mode::nl, counts[index_of(Mode::cw)] > 0};
  for (std::size_t mode = 0; mode < kModes; ++mode) {
    if (counts[mode] > 0) wanted.highest = static_cast<Mode>(mode);
  }
  return wanted;
}

// Calls `tell` for the given locks and for those that follow them in their groups: holders in the
// order of their tokens, conversions in the order of their queue. Returns false if the command has
// used up its changes before the last one.
template <typename Tell>
bool Table::notify_groups(std::vector<Slot> next, Role role, Tell tell) {
  const auto rank = [&](Slot slot) {
    const LockRecord& lock = store_.locks()[slot];
    const bool by_token = role == Role::listener;
    return std::tuple(by_token ? lock.token : 0, by_token ? 0 : store_.wait_of(lock).place,
                      store_.name_of(lock));
  };
  while (!next.empty()) {
    if (changes_left_ == 0) return false;
    const auto first = std::ranges::min_element(next, {}, rank);
    const Slot lock = *first;
    *first = store_.next_in_group(lock, role);
    if (*first == kNoSlot) next.erase(first);
    tell(lock);
  }
  return true;
}

// After a scan, holders hear of the requests that still wait. A conversion in a deadlock is itself
// asked to give way if it has no_deadlock_wait.
bool Table::notify_of_waiting(Slot resource, Effects& effects) {
  const QueuesRecord* queues = store_.queues_of(store_.resources()[resource]);
  if (queues == nullptr) return true;
  if (MUTANT("blockers_searched_after_each_release")) {
    Slot at = store_.resources()[resource].granted.first;
    while (at != kNoSlot) at = store_.next_holder(at);
  }
  std::vector<Slot> listeners = store_.first_of_groups(resource, Role::listener);
  if (listeners.empty()) return true;
  const Conversions conversions(store_, resource);
  const Wanted wanted = this->wanted(*queues, conversions);
  std::erase_if(listeners, [&](Slot lock) { return !news_for(store_.locks()[lock], wanted); });
  const auto ask_to_give_way = [&](Slot lock) {
    const Mode mode = store_.wait_of(store_.locks()[lock]).mode;
    notify(lock, mode, mode, effects);
  };
  return notify_groups(conversions.first_in_deadlock(resource, Role::yielding_conversion),
                       Role::yielding_conversion, ask_to_give_way) &&
         notify_groups(std::move(listeners), Role::listener, [&](Slot lock) {
           notify(lock, *news_for(store_.locks()[lock], wanted), wanted.highest, effects);
         });
}

// A lock that was granted past the queue hears of it here, because no scan follows.
void Table::notify_newcomer(Slot slot, Effects& effects) {
  const LockRecord& lock = store_.locks()[slot];
  const QueuesRecord* queues = store_.queues_of(store_.resources()[lock.resource]);
  if (queues == nullptr || !lock.has(base::lock_flag::notify) || lock.holds_range) return;
  if (MUTANT("dlm_newcomer_hears_nothing")) return;
  const Wanted wanted = this->wanted(*queues, Conversions(store_, lock.resource));
  if (const auto mode = news_for(lock, wanted)) notify(slot, *mode, wanted.highest, effects);
}

// Holders hear that `blocked` cannot have `mode`. A refused try may have no lock, and holders that
// convert hear only of refused tries. It leaves nothing in the queue that a later step could tell
// the remaining holders of.
void Table::notify_holders(Slot resource, Slot blocked, Mode mode, const Range& range, bool refused,
                           Effects& effects) {
  RangeScan ranges(*this, resource);
  const bool whole = notify_whole_holders(resource, blocked, mode, range, refused, effects);
  const bool others =
      !store_.is_ranged(resource) || ranges.notify_holders(blocked, mode, range, effects);
  if (refused || (whole && others)) return;
  postpone(resource);
  if (!others || store_.locks()[blocked].ranged()) ranges.request_sweep();
}

// It notifies the holders of the whole resource, and returns false if the step ends before the
// last.
bool Table::notify_whole_holders(Slot resource, Slot blocked, Mode mode, const Range& range,
                                 bool refused, Effects& effects) {
  std::vector<Slot> listeners = store_.first_of_groups(resource, Role::listener);
  std::erase_if(listeners, [&](Slot slot) {
    const LockRecord& holder = store_.locks()[slot];
    return (holder.wait != kNoSlot && !refused) || !is_to_hear_of(holder, mode);
  });
  return notify_groups(std::move(listeners), Role::listener, [&](Slot lock) {
    if (lock != blocked) notify(lock, mode, mode, effects, range);
  });
}

void Table::notify(Slot slot, Mode mode, Mode remembered, Effects& effects, const Range& range) {
  const LockRecord& lock = store_.locks()[slot];
  spend(1);
  if (!MUTANT("dlm_notified_twice") || lock.holds_range) {
    store_.set_notified(slot, remembered, range);
  }
  Effect blocks;
  blocks.kind = Effect::Kind::blocks;
  blocks.mode = mode;
  if (!MUTANT("range_not_in_notification")) blocks.range = range;
  blocks.lock = store_.name_of(lock);
  blocks.token = Token{lock.token};
  effects.push_back(blocks);
}

}  // namespace dlm
