// Decides whether a wait that depends on semaphores can ever finish. A single queue entry or
// ordinary lock is enough to block a request, but a semaphore blocks it only if none of its holders
// can proceed. A cycle is therefore not always a deadlock, so the cycle search (dlm/deadlock.cc)
// checks here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "dlm/looks.h"
#include "dlm/range_index.h"
#include "dlm/store.h"

namespace dlm {

// Whether deadlock detection ignores this wait because it may finish by itself.
inline bool goes_by_itself(const LockRecord& lock) {
  using namespace base::lock_flag;
  return lock.owner == kNoSlot || lock.has(no_deadlock_wait | or_pr | or_cw);
}

// Whether what `holder` holds conflicts with this mode and range.
inline bool conflicts(const Store& store, const LockRecord& holder, Mode mode, const Range& range) {
  return !compatible(holder.mode, mode) && store.ranges_of(holder).held.overlaps(range);
}

// For a wait that wants a range, it calls `before` with each wait whose turn comes first, and
// `blocks` with each conflicting holder. It asks `goes_on` before each record.
template <typename GoesOn, typename Before, typename Blocks>
void visit_needs_of_range(const Store& store, const WaitRecord& wait, GoesOn goes_on, Before before,
                          Blocks blocks) {
  const LockRecord& lock = store.locks()[wait.lock];
  const Range range = store.ranges_of(lock).wanted;
  const RangeIndex index(store, lock.resource);
  if (!lock.has(base::lock_flag::no_order)) {
    index.visit_waiters_before(lock, [&](Slot other) {
      if (!goes_on()) return false;
      before(store.locks()[other].wait);
      return true;
    });
  }
  index.visit_holders(wait.mode, range, [&](Slot other) {
    if (!goes_on()) return false;
    if (other != wait.lock && conflicts(store, store.locks()[other], wait.mode, range)) {
      blocks(other);
    }
    return true;
  });
}

// Starts by assuming that all reachable waits are permanent, then removes those that can finish.
// The remaining ones are permanent.
class LastingWaits {
 public:
  LastingWaits(const Store& store, Looks looks) : store_(store), looks_(looks) {}

  // Also returns false if the search budget runs out.
  bool lasts(Slot wait) {
    reach(wait);
    while (!open_.empty() && looks_.left()) {
      const Slot next = open_.back();
      open_.pop_back();
      visit_needs(
          next, [&](Slot before) { reach(before); },
          [&](Slot blocker) { visit_waits_of(blocker, [&](Slot of_owner) { reach(of_owner); }); });
    }
    for (bool changed = true; changed && looks_.left();) {
      changed = false;
      for (const Slot at : reached_) {
        if (!looks_.left()) break;
        if (lasting_.count(at) == 0 || never_ends(at)) continue;
        lasting_.erase(at);
        changed = true;
      }
    }
    return looks_.left() && lasting_.count(wait) != 0;
  }

 private:
  void reach(Slot wait) {
    if (lasting_.count(wait) != 0) return;
    for (const Slot part : parts_of(wait)) {
      if (!lasting_.insert(part).second) continue;
      open_.push_back(part);
      reached_.push_back(part);
    }
  }

  std::vector<Slot> parts_of(Slot wait) {
    const WaitRecord& record = store_.waits()[wait];
    if (record.parts == 1) return {wait};
    looks_.take(record.parts - 1U);
    const LockName name = store_.name_of(store_.locks()[record.lock]);
    const std::uint64_t first = base::value(name.acquired_by) - record.part;
    std::vector<Slot> parts;
    for (std::size_t i = 0; i < record.parts; ++i) {
      const Slot lock = store_.find_lock({name.session, RequestId{first + i}});
      parts.push_back(store_.locks()[lock].wait);
    }
    return parts;
  }

  // Calls `turn` for each wait that must be granted first, and `gone` for each lock that blocks
  // this one or will block it.
  template <typename Turn, typename Gone>
  void visit_needs(Slot slot, Turn turn, Gone gone) {
    const WaitRecord& wait = store_.waits()[slot];
    const LockRecord& lock = store_.locks()[wait.lock];
    const ResourceRecord& resource = store_.resources()[lock.resource];
    const auto follow = [&](Slot at) {
      const WaitRecord& before = store_.waits()[at];
      const LockRecord& other = store_.locks()[before.lock];
      if (goes_by_itself(other)) return;
      if (!other.has(base::lock_flag::no_deadlock_block)) turn(at);
      if (!compatible(wait.mode, before.mode)) gone(before.lock);
    };
    if (lock.wants_range) {
      return visit_needs_of_range(
          store_, wait, [&] { return goes_on(); }, follow, gone);
    }
    const auto pass = [&](Slot last) {
      for (Slot at = last; at != kNoSlot && goes_on(); at = store_.waits()[at].in_queue.previous) {
        follow(at);
      }
    };
    if (!lock.has(base::lock_flag::no_order)) {
      pass(wait.in_queue.previous);
      if (!lock.granted()) pass(store_.queues_of(resource)->converting.last);
    }
    for (Slot at = resource.granted.first; at != kNoSlot && goes_on();
         at = store_.locks()[at].in_granted.next) {
      const Mode held = store_.locks()[at].mode;
      if (at != wait.lock && !compatible(wait.mode, held)) gone(at);
    }
  }

  // Visits the waits of a lock's owner, unless that owner cannot be an obstacle.
  template <typename Visit>
  void visit_waits_of(Slot slot, Visit visit) {
    const LockRecord& lock = store_.locks()[slot];
    if (lock.owner == kNoSlot || lock.has(base::lock_flag::no_deadlock_block)) return;
    for (Slot at = store_.owners()[lock.owner].waits.first; at != kNoSlot && goes_on();
         at = store_.waits()[at].in_owner.next) {
      if (!goes_by_itself(store_.locks()[store_.waits()[at].lock])) visit(at);
    }
  }

  bool never_ends(Slot wait) {
    const std::vector<Slot> parts = parts_of(wait);
    return std::any_of(parts.begin(), parts.end(), [&](Slot part) { return is_kept(part); });
  }

  bool is_kept(Slot wait) {
    const std::uint16_t slots = store_.locks()[store_.waits()[wait].lock].slots;
    std::size_t taken = 0;     // Permits that will never be released.
    std::size_t most = slots;  // The smallest limit among their holders.
    bool kept = false;
    visit_needs(
        wait, [&](Slot before) { kept = kept || lasting_.count(before) != 0; },
        [&](Slot blocker) {
          bool stays = false;
          visit_waits_of(blocker, [&](Slot at) { stays |= lasting_.count(at) != 0; });
          if (!stays) return;
          const std::uint16_t others = store_.locks()[blocker].slots;
          if (slots == 0 || others == 0) {
            kept = true;
          } else {
            ++taken;
            most = std::min<std::size_t>(most, others);
          }
        });
    return kept || (slots != 0 && taken >= most);
  }

  bool goes_on() { return looks_.take(); }

  const Store& store_;
  Looks looks_;
  std::set<Slot> lasting_;
  std::vector<Slot> open_;

  // Kept in queue order, because slot numbers differ between replicas and all replicas must stop at
  // the same point when the budget runs out.
  std::vector<Slot> reached_;
};

}  // namespace dlm
