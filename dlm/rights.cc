// Cached locks ("rights" in identifiers): a session keeps a lock after its release, and grants it
// locally until another session requests it (docs/concepts/locks.md).
#include <algorithm>

#include "base/mutant.h"
#include "dlm/range_scan.h"
#include "dlm/table.h"

namespace dlm {
namespace {

// The mode of the right that a lock of this mode leaves: what readers need, or everything.
Mode mode_of_right(Mode held) {
  return held == Mode::cr || held == Mode::pr ? Mode::pr : Mode::ex;
}

Effect granted(const Hold& hold) {
  Effect effect;
  effect.kind = Effect::Kind::granted;
  effect.mode = hold.mode;
  effect.lock = hold.lock;
  effect.request = hold.lock.acquired_by;
  effect.token = hold.token;
  return effect;
}

}  // namespace

// To be called before the lock ends: a resource without locks would be forgotten. Nobody who waits
// ever finds a right in his way that came after him.
std::optional<Effect> Table::leave_right(Slot slot, SessionId keeper, bool busy) {
  const LockRecord& lock = store_.locks()[slot];
  const Slot resource = lock.resource;
  const bool waited_for = store_.queues_of(store_.resources()[resource]) != nullptr;
  const Mode mode = mode_of_right(lock.mode);
  if (!lock.granted() || lock.mode == Mode::nl || lock.slots != 0 || !fits(lock, mode)) {
    return std::nullopt;
  }
  if (lock.ranged() && !MUTANT("range_leaves_right")) return std::nullopt;
  if (waited_for && !MUTANT("right_given_past_waiter")) return std::nullopt;

  const LockFlags flags =
      base::lock_flag::right | base::lock_flag::notify | (busy ? base::lock_flag::busy : 0);
  const Token token = draw_token();
  if (!MUTANT("right_reserves_no_tokens")) next_token_ += tokens_of_right(flags) - 1;
  const LockName name{keeper, RequestId{base::value(token)}};
  const Slot right = store_.add_lock({name, resource, flags, Owner{}});
  store_.grant(right, mode, base::value(token), second_);
  return granted({name, token, mode});
}

bool Table::may_hold(const Hold& hold, const LockRecord& right) const {
  if (is_placeholder(right.flags)) return false;  // It has no tokens to give.
  const std::uint64_t token = base::value(hold.token);
  return hold.mode != Mode::nl && covers(right.mode, hold.mode) && token > right.token &&
         token - right.token < tokens_of_right(right.flags) &&
         store_.find_lock(hold.lock) == kNoSlot &&
         fits_beside(store_.held_on(store_.resources()[right.resource]), hold.mode);
}

bool Table::has_room_for_hold(std::size_t reserved) const {
  return locks() + reserved < limits_.locks || MUTANT("publish_ignores_session_limit");
}

void Table::leave_placeholder(LockName right, Slot resource, Mode mode, Effects& effects) {
  if (!fits_beside(store_.held_on(store_.resources()[resource]), mode)) return;
  const Hold placeholder{placeholder_of(right), draw_token(), mode};
  if (store_.find_lock(placeholder.lock) != kNoSlot) return;
  const Slot slot =
      store_.add_lock({placeholder.lock, resource, base::lock_flag::stranded, Owner{}});
  store_.grant(slot, mode, base::value(placeholder.token), second_);
  effects.push_back(granted(placeholder));
}

void Table::publish(LockName name, std::span<const Hold> holds, Effects& effects) {
  const Slot slot = store_.find_lock(name);
  if (slot == kNoSlot) return;
  const LockRecord right = store_.locks()[slot];
  tell_released(slot, effects);
  if (store_.is_ranged(right.resource)) RangeScan(*this, right.resource).before_hold_ends(slot);
  take_out(slot);
  // The holders are compatible with each other, so the strongest mode covers all that are left out.
  Mode left_out = Mode::nl;
  const std::size_t room_for_placeholder = holds.size() > 1 ? 1 : 0;
  for (const Hold& hold : holds) {
    if (!may_hold(hold, right) || MUTANT("publish_forgets_holder")) continue;
    if (hold.absent || !has_room_for_hold(room_for_placeholder)) {
      left_out = std::max(left_out, hold.mode);
      continue;
    }
    const Slot held = store_.add_lock({hold.lock, right.resource, 0, hold.owner});
    store_.restore(held, hold.mode, base::value(hold.token), second_, right.in_granted.next);
    effects.push_back(granted(hold));
    // It may wait for others itself, and close a ring by what it holds.
    const Slot owner = store_.locks()[held].owner;
    if (owner != kNoSlot && !MUTANT("publish_closes_deadlock_unseen")) to_check_.push_back(owner);
  }
  if (left_out != Mode::nl && !MUTANT("publish_drops_moved_holder")) {
    leave_placeholder(name, right.resource, left_out, effects);
  }
  const ResourceRecord& resource = store_.resources()[right.resource];
  if (resource.granted.empty() && resource.queues == kNoSlot) {
    store_.drop_if_unused(right.resource);
  } else {
    forget_value_of_rights(right.resource);
    to_scan_.push_back(right.resource);
  }
  settle(effects);
}

void Table::strand_rights(SessionId id, Effects& effects) {
  const Slot session = store_.find_session(id);
  Slot at = session == kNoSlot ? kNoSlot : store_.sessions()[session].granted.first;
  for (; at != kNoSlot; at = store_.locks()[at].in_session.next) {
    const LockRecord& lock = store_.locks()[at];
    store_.count_searched();
    const LockFlags others = lock.flags & ~(base::lock_flag::right | base::lock_flag::busy);
    store_.set_flags(at, others | base::lock_flag::stranded);
    if (store_.is_ranged(lock.resource)) RangeScan(*this, lock.resource).note_obstacle(at);
    if (lock.notified != Mode::nl) to_scan_.push_back(lock.resource);
  }
  settle(effects);
}

// Whether a right is on its way back that is, or may be, all that keeps somebody from this mode.
bool Table::is_yielded(Slot resource, Mode mode) const {
  if (store_.resources()[resource].rights == 0 || MUTANT("try_refused_for_right")) return false;
  return std::ranges::any_of(store_.first_of_groups(resource, Role::right), [&](Slot slot) {
    const LockRecord& right = store_.locks()[slot];
    return right.notified != Mode::nl || !compatible(right.mode, mode);
  });
}

// A try waits for rights alone: if anything else is in its way, it is refused. Conversions come
// first, and each queue is taken from its front.
Slot Table::next_refused_try(Slot resource) const {
  const QueuesRecord* queues = store_.queues_of(store_.resources()[resource]);
  if (queues == nullptr || queues->tries == 0) return kNoSlot;
  const auto rank = [&](Slot slot) {
    const LockRecord& lock = store_.locks()[slot];
    return std::pair(!lock.granted(), store_.wait_of(lock).place);
  };
  Slot next = kNoSlot;
  for (Slot slot : store_.first_of_groups(resource, Role::waiting_try)) {
    const LockRecord& lock = store_.locks()[slot];
    const Mode mode = store_.wait_of(lock).mode;
    if (is_yielded(resource, mode)) continue;
    // The scan has granted all tries that could go, so this can only be the front of a queue.
    if (turn_has_come(lock, When::queued) && fits(lock, mode)) {
      slot = store_.next_in_group(slot, Role::waiting_try);
    }
    if (slot != kNoSlot && (next == kNoSlot || rank(slot) < rank(next))) next = slot;
  }
  return next;
}

bool Table::refuse_tries(Slot resource, Effects& effects) {
  for (Slot lock = next_refused_try(resource); lock != kNoSlot; lock = next_refused_try(resource)) {
    if (changes_left_ == 0) return false;
    spend(store_.wait_of(store_.locks()[lock]).parts);
    stop_waiting(lock, Status::would_block, effects);
  }
  return true;
}

// The value block lives as long as anybody has a lock on the resource. A right is nobody's.
void Table::forget_value_of_rights(Slot slot) {
  const ResourceRecord& resource = store_.resources()[slot];
  if (resource.value == kNoSlot || resource.queues != kNoSlot) return;
  if (resource.rights + resource.stranded == store_.count_held(resource)) store_.forget_value(slot);
}

}  // namespace dlm
