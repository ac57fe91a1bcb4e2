// An ordered index of the locks that the rules must find without walking a list. The store keeps it
// up to date (dlm/store_index.cc). It is derived from the records, so neither the image nor the
// digest contains it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <memory_resource>
#include <set>
#include <tuple>

#include "dlm/lock.h"
#include "dlm/slots.h"

namespace dlm {

// What a lock is indexed as. The locks of one role are divided into groups that the rules treat
// alike, so the first lock of a group stands for all of it. Unless stated otherwise, a role belongs
// to a resource and has a small, fixed number of groups.
enum class Role : std::uint8_t {
  // Holders, ordered by token.
  listener,     // It asked for notifications, and holds the whole resource.
  right,        // It is a cached lock that is not stranded.
  slot_holder,  // It holds a semaphore permit. Ordered by the number of permits.
  orphan,       // There is a group for each session and mode.

  // Waits, ordered by their place in the queue.
  conversion,
  unordered_conversion,  // It has no_order.
  demotable_conversion,  // It has demote_on_deadlock, and a mode to lose.
  yielding_conversion,   // It has no_deadlock_wait, and can still be asked to give way.
  unordered_request,     // It has no_order.
  waiting_try,           // It has no_queue, and waits for a recall to finish.

  // Waits on a resource with ranges, in the same order and in one group. Of the wait roles above, a
  // lock that holds or wants a range has only `conversion`.
  ranged_try,
  conversion_behind_range,  // These two have WaitRecord::behind_range.
  request_behind_range,

  // Roles that belong to a session, ordered by token.
  orphan_in_lockspace,  // There is a group for each lockspace.
  sample,               // One of every 32 granted locks, as entry points into the session's list.
};

class Index {
 public:
  struct Group {
    Slot of = kNoSlot;  // The resource or the session.
    Role role{};
    std::uint64_t number = 0;

    // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
    friend auto operator<=>(const Group&, const Group&) = default;
  };

  struct Entry {
    Group group;
    std::uint64_t order = 0;
    LockName name;  // Breaks ties in the same way on every node.
    Slot lock = kNoSlot;

    friend bool operator<(const Entry& a, const Entry& b) {
      return std::tie(a.group, a.order, a.name) < std::tie(b.group, b.order, b.name);
    }
  };

  // Adding an entry twice, or removing one that is absent, does nothing.
  void add(const Entry& entry) { tree_->entries.insert(entry); }
  void remove(const Entry& entry) { tree_->entries.erase(entry); }

  // Each of these returns kNoSlot if the group has no such lock.
  Slot first_from(const Group& group, std::uint64_t order) const {
    return lock_at(tree_->entries.lower_bound({group, order, {}}), group);
  }
  Slot next(const Entry& entry) const {
    return lock_at(tree_->entries.upper_bound(entry), entry.group);
  }
  Slot last(const Group& group) const {
    const auto end = end_of(group);
    return end == tree_->entries.begin() ? kNoSlot : lock_at(std::prev(end), group);
  }

  // Visits the first lock of each group of a role. The visitor must not change the index.
  template <typename Visit>
  void visit_groups(Slot of, Role role, Visit visit) const {
    for (auto at = tree_->entries.lower_bound({{of, role, 0}, 0, {}});
         at != tree_->entries.end() && at->group.of == of && at->group.role == role;
         at = end_of(at->group)) {
      visit(at->lock);
    }
  }

  // An estimate: a node of the tree has four words besides its entry.
  std::size_t memory() const { return tree_->entries.size() * (sizeof(Entry) + 4 * sizeof(void*)); }

 private:
  using Iterator = std::pmr::set<Entry>::const_iterator;

  Iterator end_of(const Group& group) const {
    return tree_->entries.lower_bound({{group.of, group.role, group.number + 1}, 0, {}});
  }

  Slot lock_at(Iterator at, const Group& group) const {
    return at != tree_->entries.end() && at->group == group ? at->lock : kNoSlot;
  }

  // The nodes come from a pool. malloc would put off merging the freed ones, and then merge
  // millions of them in one step.
  struct Tree {
    std::pmr::unsynchronized_pool_resource pool;
    std::pmr::set<Entry> entries{&pool};
  };
  std::unique_ptr<Tree> tree_ = std::make_unique<Tree>();
};

}  // namespace dlm
