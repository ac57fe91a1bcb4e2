// A summary of the conversions that wait on one resource. It says whether a conversion is in a
// deadlock with the others, in a time that does not depend on their number. What happens to such a
// conversion is decided in dlm/grant.cc.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <vector>

#include "base/mutant.h"
#include "dlm/store.h"

namespace dlm {

// It is valid until the store changes.
class Conversions {
 public:
  Conversions(const Store& store, Slot resource) : store_(store) {
    const QueuesRecord* queues = store.queues_of(store.resources()[resource]);
    if (queues == nullptr || queues->converting.empty()) return;
    for (const Slot first : store.first_of_groups(resource, Role::conversion)) {
      const LockRecord& lock = store.locks()[first];
      const WaitRecord& wait = store.wait_of(lock);
      groups_.push_back({first, lock.mode, wait.mode, wait.place,
                         store.next_in_group(first, Role::conversion) != kNoSlot, lock.ranged()});
    }
  }

  // The conversions from one mode to one other mode.
  struct Group {
    Slot first;
    Mode held;
    Mode wanted;
    std::int64_t place;  // Of the first.
    bool several;
    bool ranged;  // Its locks hold or want a range.
  };
  const std::vector<Group>& groups() const { return groups_; }

  // The first conversion that a holder of this mode blocks, or null.
  const Group* first_blocked_by(Mode held) const {
    const Group* first = nullptr;
    for (const Group& group : groups_) {
      if (compatible(held, group.wanted)) continue;
      if (first == nullptr || group.place < first->place) first = &group;
    }
    return first;
  }

  // Whether the lock's mode blocks a conversion before it, or one behind it that also keeps the
  // lock from `mode`. A lock that does not wait yet counts as the last of the queue. The lock
  // must neither hold nor want a range.
  bool in_deadlock(const LockRecord& lock, Mode mode) const {
    if (MUTANT("dlm_conversion_deadlock_unseen")) return false;
    const std::int64_t place = lock.wait == kNoSlot ? std::numeric_limits<std::int64_t>::max()
                                                    : store_.wait_of(lock).place;
    return std::any_of(groups_.begin(), groups_.end(), [&](const Group& group) {
      if (compatible(lock.mode, group.wanted)) return false;
      if (group.place == place && !group.several) return false;  // The lock is all of the group.
      return group.place < place || !compatible(group.held, mode);
    });
  }

  // The locks of this role that are the first of their group to be in a deadlock. All later locks
  // of such a group are in a deadlock too.
  std::vector<Slot> first_in_deadlock(Slot resource, Role role) const {
    std::vector<Slot> found;
    if (groups_.empty()) return found;
    for (Slot slot : store_.first_of_groups(resource, role)) {
      const LockRecord& lock = store_.locks()[slot];
      if (!in_deadlock(lock, store_.wait_of(lock).mode)) {
        const Group* blocked = first_blocked_by(lock.mode);
        if (blocked == nullptr || MUTANT("dlm_conversion_deadlock_unseen")) continue;
        slot = store_.first_in_group_behind(slot, role, blocked->place);
      }
      if (slot != kNoSlot) found.push_back(slot);
    }
    return found;
  }

 private:
  const Store& store_;
  std::vector<Group> groups_;
};

}  // namespace dlm
