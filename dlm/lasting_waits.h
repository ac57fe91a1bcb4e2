// Whether a wait can ever end where semaphores are among what it needs. A place in a queue or a
// usual lock is in the way alone; slots are only together: one holder that can go on is enough. So
// a ring of waits is not yet a deadlock there, and the search for rings (dlm/deadlock.cc) asks
// here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <vector>

#include "dlm/looks.h"
#include "dlm/store.h"

namespace dlm {

// Its wait is none for the detection of deadlocks: it may end by itself.
inline bool goes_by_itself(const LockRecord& lock) {
  using namespace base::lock_flag;
  return lock.owner == kNoSlot || lock.has(no_deadlock_wait | or_pr | or_cw);
}

// All waits that one may need are taken to last for ever, until it shows that some end; what is
// left then lasts.
class LastingWaits {
 public:
  LastingWaits(const Store& store, Looks looks) : store_(store), looks_(looks) {}

  // False also if the looks did not suffice.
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
    looks_.take_extra(record.parts - 1U);
    const LockName name = store_.name_of(store_.locks()[record.lock]);
    const std::uint64_t first = base::value(name.acquired_by) - record.part;
    std::vector<Slot> parts;
    for (std::size_t i = 0; i < record.parts; ++i) {
      const Slot lock = store_.find_lock({name.session, RequestId{first + i}});
      parts.push_back(store_.locks()[lock].wait);
    }
    return parts;
  }

  // `turn` hears of each wait that has to be granted first, `gone` of each lock that is in the way,
  // or will be.
  template <typename Turn, typename Gone>
  void visit_needs(Slot slot, Turn turn, Gone gone) {
    const WaitRecord& wait = store_.waits()[slot];
    const LockRecord& lock = store_.locks()[wait.lock];
    const ResourceRecord& resource = store_.resources()[lock.resource];
    const auto pass = [&](Slot last) {
      for (Slot at = last; at != kNoSlot && goes_on(); at = store_.waits()[at].in_queue.previous) {
        const WaitRecord& before = store_.waits()[at];
        const LockRecord& other = store_.locks()[before.lock];
        if (goes_by_itself(other)) continue;
        if (!other.has(base::lock_flag::no_deadlock_block)) turn(at);
        if (!compatible(wait.mode, before.mode)) gone(before.lock);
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

  // What the owner of a lock waits for; nothing if he is nobody's obstacle.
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
    std::size_t taken = 0;     // Slots that nobody gives back,
    std::size_t most = slots;  // of as many as there are for all who have them.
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

  // In the order of the queues: slots have other numbers in each replica, and all have to stop at
  // the same place when the looks are used up.
  std::vector<Slot> reached_;
};

}  // namespace dlm
