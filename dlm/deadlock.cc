// Deadlocks across resources, found at the request that closes them (locks.md, "Deadlock").
//
// An owner does nothing while a request of his waits. What waits needs two things: the turn of
// everybody before it in the queue, and that whoever of them and of the holders has an incompatible
// mode is done with it, so has nothing left to wait for himself. All of that at once: so a wait
// never ends exactly if by such needs it comes back to itself, or to its owner. A request for
// several locks is one wait with the needs of all its parts, since none is granted without the
// others. Of a semaphore all slots have to be kept: dlm/lasting_waits.h.
// A wait for a range needs only the waiters and holders that overlap it.
//
// Left out is what may go by itself: waits of owner 0, those that asked not to be counted, and
// those content with another mode; and what owner 0 holds, or somebody as nobody's obstacle.
//
// No deadlock is there before a request, so a new one goes through what the request added: a wait
// that begins, or a lock granted to somebody who waits for something else.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "dlm/conversions.h"
#include "dlm/lasting_waits.h"
#include "dlm/looks.h"
#include "dlm/table.h"

namespace dlm {
namespace {

using namespace base::lock_flag;

// A new conversion with a range is compared with at most this many others (limits.md).
constexpr std::size_t kRivalsMax = 64;

// Whether `mode` conflicts with every mode that `other` conflicts with.
bool excludes_as_much(Mode mode, Mode other) {
  return mode >= other && !(mode == Mode::pr && other == Mode::cw);
}

// A conversion can have moved either lock since a search found that one waits for the other.
bool still_overlaps(const Store& store, const LockRecord& waiter, const LockRecord& blocker) {
  const Range wanted = store.ranges_of(waiter).wanted;
  const LockRanges other = store.ranges_of(blocker);
  return (blocker.granted() && other.held.overlaps(wanted)) ||
         (blocker.wait != kNoSlot && other.wanted.overlaps(wanted));
}

bool names_victim(const Deadlock& deadlock) {
  return std::ranges::any_of(deadlock.steps, [&](const DeadlockStep& step) {
    return step.waits == deadlock.victim || step.blocker == deadlock.victim;
  });
}

// What a search has come by, under the numbers of the slots: found and added at once, however many
// there are.
template <typename Value>
class Marks {
 public:
  // The value of this key, until the next call, and whether it is the one given here. No key has
  // all bits set.
  std::pair<Value*, bool> add(std::uint64_t key, const Value& value) {
    if (2 * (size_ + 1) > entries_.size()) grow();
    Entry& entry = entries_[place_of(key)];
    const bool fresh = entry.key == kNone;
    if (fresh) {
      entry = {key, value};
      ++size_;
    }
    return {&entry.value, fresh};
  }

  bool has(std::uint64_t key) const { return size_ > 0 && entries_[place_of(key)].key == key; }

  // Only of a key that was added.
  const Value& at(std::uint64_t key) const { return entries_[place_of(key)].value; }

 private:
  static constexpr std::uint64_t kNone = std::numeric_limits<std::uint64_t>::max();

  struct Entry {
    std::uint64_t key = kNone;
    Value value{};
  };

  // Where it is, or would be put.
  std::size_t place_of(std::uint64_t key) const {
    const std::size_t mask = entries_.size() - 1;
    std::size_t at = static_cast<std::size_t>(key * 0x9e3779b97f4a7c15u >> 32) & mask;
    while (entries_[at].key != key && entries_[at].key != kNone) at = (at + 1) & mask;
    return at;
  }

  void grow() {
    std::vector<Entry> before = std::exchange(entries_, {});
    entries_.resize(before.empty() ? 16 : 2 * before.size());
    for (Entry& entry : before) {
      if (entry.key != kNone) entries_[place_of(entry.key)] = std::move(entry);
    }
  }

  std::vector<Entry> entries_;  // A power of two of them, at most half in use.
  std::size_t size_ = 0;
};

// Of modes.
class ModeSet {
 public:
  void add(Mode mode) { bits_ |= 1u << index_of(mode); }

  bool conflicts_with(Mode other) const {
    for (std::size_t mode = 0; mode < kModes; ++mode) {
      if ((bits_ >> mode & 1) != 0 && !compatible(static_cast<Mode>(mode), other)) return true;
    }
    return false;
  }

 private:
  unsigned bits_ = 0;
};

}  // namespace

// Goes from wait to wait, each time to all that it needs. Each place of a queue and each holder is
// looked at once for each mode, however many wait.
class Table::DeadlockSearch {
 public:
  DeadlockSearch(const Store& store, Slot wait, Looks looks)
      : store_(store), looks_(looks), begin_(wait) {
    owner_ = store_.locks()[store_.waits()[wait].lock].owner;
    reach(wait, {kNoSlot, kNoSlot});
  }

  // Whether the wait needs itself or its owner; nobody knows if it had to end before.
  Searched run() {
    const Searched ring = find_ring();
    if (ring != Searched::deadlock || !semaphores_ || MUTANT("dlm_one_slot_is_all")) return ring;
    if (LastingWaits(store_, looks_).lasts(begin_)) return Searched::deadlock;
    found_.reset();
    return looks_.left() ? Searched::none : Searched::unknown;
  }

  // Looks only for a cycle that ends at this lock of the wait's owner.
  bool find_cycle_to(Slot lock) {
    target_ = lock;
    return find_ring() == Searched::deadlock;
  }

  // The ring that was found, from the first wait on.
  std::vector<DeadlockStep> steps(const Table& table) const {
    std::vector<DeadlockStep> steps;
    for (From at = *found_; at.wait != kNoSlot; at = reached_.at(at.wait)) {
      steps.push_back(table.step_of(at.wait, at.blocker));
    }
    std::reverse(steps.begin(), steps.end());
    return steps;
  }

 private:
  // That wait needs this lock to go, or to be granted.
  struct From {
    Slot wait = kNoSlot;
    Slot blocker = kNoSlot;
  };

  Searched find_ring() {
    while (!open_.empty() && goes_on()) {
      const Slot wait = open_.back();
      open_.pop_back();
      explore(wait);
    }
    if (found_) return Searched::deadlock;
    return looks_.left() ? Searched::none : Searched::unknown;
  }

  // With all parts of the request.
  void reach(Slot wait, From from) {
    const WaitRecord& record = store_.waits()[wait];
    if (record.parts > 1) {
      if (reached_.has(wait) && reached_.at(wait).wait != kNoSlot) return;
      looks_.take(record.parts - 1U);
    }
    const LockName name = store_.name_of(store_.locks()[record.lock]);
    const std::uint64_t first = base::value(name.acquired_by) - record.part;
    for (std::size_t i = 0; i < record.parts; ++i) {
      const Slot at =
          record.parts == 1
              ? wait
              : store_.locks()[store_.find_lock({name.session, RequestId{first + i}})].wait;
      const auto [before, first_time] = reached_.add(at, from);
      if (first_time) {
        open_.push_back(at);
      } else if (before->wait == kNoSlot && !found_ && target_ == kNoSlot) {
        found_ = from;
      }
    }
  }

  void need_turn(Slot wait, Slot before) {
    const LockRecord& lock = store_.locks()[store_.waits()[before].lock];
    if (goes_by_itself(lock) || lock.has(no_deadlock_block) || MUTANT("dlm_queue_is_no_obstacle")) {
      return;
    }
    reach(before, {wait, store_.waits()[before].lock});
  }

  void need_gone(Slot wait, Slot blocker) {
    const LockRecord& lock = store_.locks()[blocker];
    if (lock.owner == kNoSlot || lock.has(no_deadlock_block) || found_) return;
    if (lock.owner == owner_) {
      if (target_ == kNoSlot || blocker == target_) found_ = From{wait, blocker};
      return;
    }
    if (!owners_.add(lock.owner, true).second) return;
    const Slot first = store_.owners()[lock.owner].waits.first;
    for (Slot at = first; at != kNoSlot; at = store_.waits()[at].in_owner.next) {
      if (at != first && !looks_.take()) return;
      if (!goes_by_itself(store_.locks()[store_.waits()[at].lock])) reach(at, {wait, blocker});
    }
  }

  // The wait is behind `at`.
  void follow(Slot wait, Mode mode, Slot at) {
    need_turn(wait, at);
    const WaitRecord& before = store_.waits()[at];
    const LockRecord& lock = store_.locks()[before.lock];
    if (!goes_by_itself(lock) && !compatible(mode, before.mode) &&
        !MUTANT("dlm_queue_is_no_obstacle")) {
      need_gone(wait, before.lock);
    }
  }

  // Those of a queue up to `last`.
  void pass(Slot wait, Slot last) {
    if (last == kNoSlot) return;
    const Mode mode = store_.waits()[wait].mode;
    const LockRecord& behind = store_.locks()[store_.waits()[last].lock];
    std::int64_t& passed =
        *passed_.add(2 * key_of(behind.resource, mode) + (behind.granted() ? 1 : 0), kNowhere)
             .first;
    const std::int64_t until = passed;
    passed = std::max(passed, store_.waits()[last].place);
    for (Slot at = last; at != kNoSlot && store_.waits()[at].place > until && goes_on();
         at = store_.waits()[at].in_queue.previous) {
      follow(wait, mode, at);
    }
  }

  void pass_holders(Slot wait) {
    const Slot own = store_.waits()[wait].lock;
    const Mode mode = store_.waits()[wait].mode;
    const LockRecord& lock = store_.locks()[own];
    const ResourceRecord& resource = store_.resources()[lock.resource];
    const auto stands_against = [&](Slot holder) {
      return holder != own && !compatible(mode, store_.locks()[holder].mode);
    };
    const auto [seen, first_time] =
        holders_.add(key_of(lock.resource, mode), lock.granted() ? own : kNoSlot);
    if (!first_time) {
      // All but that one were looked at for it.
      const Slot left_out = std::exchange(*seen, kNoSlot);
      if (left_out == own) *seen = own;
      if (left_out != kNoSlot && stands_against(left_out)) need_gone(wait, left_out);
      return;
    }
    for (Slot at = resource.granted.first; at != kNoSlot && goes_on();
         at = store_.locks()[at].in_granted.next) {
      if (stands_against(at)) need_gone(wait, at);
    }
  }

  // One more look, unless all is said or there were too many.
  bool goes_on() { return looks_.take() && !found_; }

  // An earlier wait that wants no more than this request has no further needs. Skipping it keeps
  // the search of a long queue for one range linear.
  void explore_range(Slot slot) {
    if (covered_.has(slot)) return;
    const WaitRecord& wait = store_.waits()[slot];
    const LockRecord& lock = store_.locks()[wait.lock];
    const Range range = store_.ranges_of(lock).wanted;
    const auto follow_and_cover = [&](Slot at) {
      follow(slot, wait.mode, at);
      const WaitRecord& before = store_.waits()[at];
      if (!lock.granted() && excludes_as_much(wait.mode, before.mode) &&
          range.contains(store_.ranges_of(store_.locks()[before.lock]).wanted)) {
        covered_.add(at, true);
      }
    };
    visit_needs_of_range(
        store_, wait, [&] { return goes_on(); }, follow_and_cover,
        [&](Slot holder) { need_gone(slot, holder); });
  }

  void explore(Slot slot) {
    const WaitRecord& wait = store_.waits()[slot];
    const LockRecord& lock = store_.locks()[wait.lock];
    semaphores_ = semaphores_ || lock.slots != 0;
    if (lock.wants_range && !MUTANT("range_false_deadlock")) return explore_range(slot);
    if (!lock.has(no_order)) {
      pass(slot, wait.in_queue.previous);
      const QueuesRecord* queues = store_.queues_of(store_.resources()[lock.resource]);
      if (!lock.granted()) pass(slot, queues->converting.last);
    }
    pass_holders(slot);
  }

  static std::uint64_t key_of(Slot resource, Mode mode) {
    return std::uint64_t{resource} * kModes + index_of(mode);
  }

  static constexpr std::int64_t kNowhere = std::numeric_limits<std::int64_t>::min();

  const Store& store_;
  Looks looks_;
  Slot begin_;
  Slot owner_ = kNoSlot;
  Slot target_ = kNoSlot;
  bool semaphores_ = false;  // One is among what was looked at.
  Marks<From> reached_;
  std::vector<Slot> open_;
  Marks<bool> owners_;
  Marks<bool> covered_;         // Waits for ranges whose needs are among those of an explored wait.
  Marks<std::int64_t> passed_;  // By queue and mode: up to that place.
  Marks<Slot> holders_;         // By resource and mode: but for this one.
  std::optional<From> found_;
};

DeadlockStep Table::step_of(Slot waiting, Slot blocking) const {
  const WaitRecord& wait = store_.waits()[waiting];
  const LockRecord& waits = store_.locks()[wait.lock];
  const LockRecord& blocker = store_.locks()[blocking];
  const ResourceName on = store_.name_of(store_.resources()[waits.resource]);
  return {
      store_.name_of(waits),       wait.mode,
      store_.name_of(blocker),     blocker.granted() ? blocker.mode : store_.wait_of(blocker).mode,
      base::text_of(on.lockspace), base::text_of(on.resource)};
}

// Whether a wait comes back to itself, or to its owner; that would be the end of `victim`.
bool Table::find_deadlock(Slot wait, Slot victim) {
  Looks looks(store_, looks_);
  if (goes_by_itself(store_.locks()[store_.waits()[wait].lock])) {
    looks.take();
    return false;
  }
  DeadlockSearch search(store_, wait, looks);
  if (search.run() != Searched::deadlock) return false;
  const RequestId request = store_.wait_of(store_.locks()[victim]).request;
  Deadlock deadlock{store_.name_of(store_.locks()[victim]), request, search.steps(*this)};

  // The first cycle through a semaphore can be a harmless one that existed before the request. The
  // search for a better report has its own budget, so that it cannot affect any decision.
  if (wait != store_.locks()[victim].wait && !names_victim(deadlock)) {
    std::size_t budget = kLooksForEnd;
    DeadlockSearch again(store_, wait, Looks(store_, budget));
    if (again.find_cycle_to(victim)) deadlock.steps = again.steps(*this);
  }
  deadlocks_.push_back(std::move(deadlock));
  return true;
}

// Whether what has just begun to wait does so for ever.
bool Table::waits_for_itself(Slot slot) {
  const Slot wait = store_.locks()[slot].wait;
  if (find_deadlock(wait, slot)) return true;
  if (looks_ == 0) leave_unsearched(wait);
  return false;
}

// Whether what has just begun to wait closes a ring: by what it waits for, or since somebody stands
// behind it now and waits for its owner, who waits for something else.
bool Table::closes_deadlock(Slot slot) {
  const LockRecord& lock = store_.locks()[slot];
  if (goes_by_itself(lock)) return false;
  if (MUTANT("dlm_deadlock_unseen")) return false;
  const OwnerRecord& owner = store_.owners()[lock.owner];
  const WaitRecord& wait = store_.wait_of(lock);
  const bool is_last = !lock.granted() && wait.place > 0;
  if (is_last && owner.locks == wait.parts) return false;  // He is in nobody's way.
  if (is_last) return waits_for_itself(slot);
  for (Slot at = owner.waits.last; at != kNoSlot; at = store_.waits()[at].in_owner.previous) {
    if (find_deadlock(at, slot)) return true;
    if (looks_ == 0) {
      leave_unsearched(lock.wait);
      break;
    }
  }
  return false;
}

// The search is too long for now; who takes unsearched_ goes on.
void Table::leave_unsearched(Slot wait) {
  if (MUTANT("dlm_long_search_forgotten")) return;
  const WaitRecord& record = store_.waits()[wait];
  unsearched_.push_back({store_.name_of(store_.locks()[record.lock]), record.request});
}

Slot Table::find_wait(const Wait& wait) const {
  const Slot lock = store_.find_lock(wait.lock);
  const Slot slot = lock == kNoSlot ? kNoSlot : store_.locks()[lock].wait;
  return slot != kNoSlot && store_.waits()[slot].request == wait.request ? slot : kNoSlot;
}

Searched Table::search(const Wait& wait, std::size_t& looks, Deadlock& found) const {
  const Slot waits = find_wait(wait);
  if (waits == kNoSlot) return Searched::none;
  const Slot owner = store_.locks()[store_.waits()[waits].lock].owner;
  if (owner == kNoSlot) return Searched::none;
  for (Slot at = store_.owners()[owner].waits.last; at != kNoSlot;
       at = store_.waits()[at].in_owner.previous) {
    const LockRecord& lock = store_.locks()[store_.waits()[at].lock];
    if (goes_by_itself(lock)) continue;
    DeadlockSearch search(store_, at, Looks(store_, looks));
    const Searched searched = search.run();
    if (searched == Searched::deadlock) {
      found = {store_.name_of(lock), store_.waits()[at].request, search.steps(*this)};
    }
    if (searched != Searched::none) return searched;
  }
  return Searched::none;
}

void Table::end_deadlock(const Wait& wait, std::span<const RingLink> ring, Effects& effects) {
  const Slot waits = find_wait(wait);
  if (waits == kNoSlot) return;
  Deadlock deadlock{wait.lock, wait.request, {}};
  for (const RingLink& link : ring) {
    const Slot lock = store_.find_lock(link.waits);
    const Slot blocker = store_.find_lock(link.blocker);
    const bool there = lock != kNoSlot && store_.locks()[lock].wait != kNoSlot &&
                       blocker != kNoSlot &&
                       store_.locks()[lock].resource == store_.locks()[blocker].resource &&
                       still_overlaps(store_, store_.locks()[lock], store_.locks()[blocker]);
    if (!there && !MUTANT("dlm_ended_ring_ends_again")) return;
    if (there) deadlock.steps.push_back(step_of(store_.locks()[lock].wait, blocker));
  }
  // Its links may be there, and a slot free or about to be all the same.
  const auto of_semaphore = [&](const RingLink& link) {
    const Slot lock = store_.find_lock(link.waits);
    return lock != kNoSlot && store_.locks()[lock].slots != 0;
  };
  if (std::any_of(ring.begin(), ring.end(), of_semaphore)) {
    std::size_t looks = kLooksForEnd;
    if (!LastingWaits(store_, Looks(store_, looks)).lasts(waits)) return;
  }
  deadlocks_.push_back(std::move(deadlock));
  stop_waiting(store_.waits()[waits].lock, Status::deadlock, effects);
  settle(effects);
}

// Returns a waiting conversion that the lock blocks, and that its own conversion would wait for.
Slot Table::find_rival_conversion(Slot slot, Mode mode, const Range& range) const {
  const LockRecord& lock = store_.locks()[slot];
  const Conversions conversions(store_, lock.resource);
  if (!lock.holds_range && range.whole()) return conversions.first_blocked_by(lock.mode)->first;
  const auto is_rival = [&](Slot other) {
    return (!lock.has(no_order) && wanted_range(other).overlaps(range)) ||
           conflicts(store_, store_.locks()[other], mode, range);
  };
  for (const Conversions::Group& group : conversions.groups()) {
    if (group.ranged || compatible(lock.mode, group.wanted)) continue;
    if (is_rival(group.first)) return group.first;
  }
  Slot rival = kNoSlot;
  std::size_t compared = 0;
  const RangeIndex index(store_, lock.resource);
  index.visit_conversions_against(lock.mode, store_.ranges_of(lock).held, [&](Slot other) {
    store_.count_searched();
    if (is_rival(other)) rival = other;
    return rival == kNoSlot && ++compared < kRivalsMax;
  });
  return rival;
}

// A conversion that was refused because its lock and another that converts keep each other.
void Table::report_conversion_deadlock(Slot slot, RequestId request, Mode mode,
                                       const Range& range) {
  const LockRecord& lock = store_.locks()[slot];
  const ResourceRecord& resource = store_.resources()[lock.resource];
  const ResourceName on = store_.name_of(resource);
  const LockRecord& other = store_.locks()[find_rival_conversion(slot, mode, range)];
  const LockName own = store_.name_of(lock);
  const LockName others = store_.name_of(other);
  const std::string lockspace = base::text_of(on.lockspace);
  const std::string name = base::text_of(on.resource);
  deadlocks_.push_back({own,
                        request,
                        {{own, mode, others, other.mode, lockspace, name},
                         {others, store_.wait_of(other).mode, own, lock.mode, lockspace, name}}});
}

// Whoever was granted something while he waits for something else may have closed a ring by that:
// the youngest wait in it ends, and what follows from that comes before another is looked at.
void Table::break_deadlocks_of(Slot owner, Effects& effects) {
  for (Slot at = store_.owners()[owner].waits.last; at != kNoSlot;
       at = store_.waits()[at].in_owner.previous) {
    const Slot lock = store_.waits()[at].lock;
    const bool found = find_deadlock(at, lock);
    if (!found && looks_ == 0) return leave_unsearched(store_.owners()[owner].waits.last);
    if (!found) continue;
    to_check_.push_back(owner);
    stop_waiting(lock, Status::deadlock, effects);
    return;
  }
}

std::vector<Deadlock> Table::take_deadlocks() {
  return std::exchange(deadlocks_, {});
}

}  // namespace dlm
