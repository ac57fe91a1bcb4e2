// The part of dlm/store.h that decides which locks are in the index, and finds them there.
#include <array>
#include <bit>
#include <initializer_list>

#include "dlm/store.h"

namespace dlm {
namespace {

constexpr std::uint64_t kLocksPerSample = 32;
constexpr Slot kBitsPerWord = 64;

constexpr std::array kRolesOfHolders = {Role::listener, Role::right, Role::slot_holder,
                                        Role::orphan};
constexpr std::array kRolesOfWaits = {Role::conversion,           Role::unordered_conversion,
                                      Role::demotable_conversion, Role::yielding_conversion,
                                      Role::unordered_request,    Role::waiting_try};
constexpr std::array kRolesOfRangedWaits = {Role::conversion, Role::ranged_try};

// Most holders have none of kRolesOfHolders.
bool may_have_role_of_holder(const LockRecord& lock) {
  return lock.has(base::lock_flag::notify | base::lock_flag::right) || lock.slots != 0 ||
         lock.orphan;
}

template <typename Visit>
void visit_roles_of_wait(const LockRecord& lock, const WaitRecord& wait, const Visit& visit) {
  if (lock.ranged()) {
    for (const Role role : kRolesOfRangedWaits) visit(role);
    return;
  }
  for (const Role role : kRolesOfWaits) visit(role);
  if (!wait.behind_range) return;
  visit(lock.granted() ? Role::conversion_behind_range : Role::request_behind_range);
}

// The number of a group, from the values that its locks have in common.
std::uint64_t group_number(std::initializer_list<std::uint64_t> values) {
  std::uint64_t number = 0;
  for (const std::uint64_t value : values) number = number << 8 | value;
  return number;
}

// Places can be negative.
std::uint64_t order_of_place(std::int64_t place) {
  return static_cast<std::uint64_t>(place) ^ (std::uint64_t{1} << 63);
}

// The choice depends on the slot, so it differs between nodes. It affects only the speed.
bool is_sample(Slot lock) {
  return mix(lock + std::uint64_t{1}) % kLocksPerSample == 0;
}

}  // namespace

bool Store::has_role(Slot slot, Role role) const {
  namespace flag = base::lock_flag;
  const LockRecord& lock = locks_[slot];
  const bool converts = lock.granted() && lock.wait != kNoSlot;
  switch (role) {
    case Role::listener:
      return lock.granted() && lock.has(flag::notify) && !lock.holds_range;
    case Role::right:
      return lock.granted() && lock.has(flag::right);
    case Role::slot_holder:
      return lock.granted() && lock.slots != 0;
    case Role::orphan:
    case Role::orphan_in_lockspace:
      return lock.orphan;
    case Role::conversion:
      return converts;
    case Role::unordered_conversion:
      return converts && lock.has(flag::no_order);
    case Role::demotable_conversion:
      return converts && lock.has(flag::demote_on_deadlock) && lock.mode != Mode::nl;
    case Role::yielding_conversion:
      return converts && lock.has(flag::no_deadlock_wait) && lock.has(flag::notify) &&
             lock.notified < wait_of(lock).mode;
    case Role::unordered_request:
      return !lock.granted() && lock.wait != kNoSlot && lock.has(flag::no_order);
    case Role::conversion_behind_range:
    case Role::request_behind_range:
      return lock.wait != kNoSlot && wait_of(lock).behind_range;
    case Role::waiting_try:
    case Role::ranged_try:
      return lock.wait != kNoSlot && lock.has(flag::no_queue);
    case Role::sample:
      return lock.granted() && !lock.orphan && is_sample(slot);
  }
  return false;
}

Index::Entry Store::entry_of(Slot slot, Role role) const {
  namespace flag = base::lock_flag;
  const LockRecord& lock = locks_[slot];
  const auto entry = [&](Slot of, std::uint64_t group, std::uint64_t order) {
    return Index::Entry{{of, role, group}, order, name_of(lock), slot};
  };
  const auto bit = [](bool set) { return std::uint64_t{set ? 1U : 0U}; };
  const std::uint64_t held = index_of(lock.mode);
  const std::uint64_t told = index_of(lock.notified);
  const std::uint64_t wanted = lock.wait == kNoSlot ? 0 : index_of(wait_of(lock).mode);
  const std::uint64_t place = lock.wait == kNoSlot ? 0 : order_of_place(wait_of(lock).place);
  switch (role) {
    case Role::listener:
      return entry(lock.resource, group_number({held, told, bit(lock.wait != kNoSlot)}),
                   lock.token);
    case Role::right:
      return entry(lock.resource, group_number({held, told}), lock.token);
    case Role::slot_holder:
      return entry(lock.resource, 0, lock.slots);
    case Role::orphan:
      return entry(lock.resource, group_number({lock.session, held}), lock.token);
    case Role::conversion:
    case Role::demotable_conversion:
    case Role::yielding_conversion:
      return entry(lock.resource, group_number({held, wanted, bit(lock.ranged())}), place);
    case Role::unordered_conversion:
    case Role::unordered_request:
      return entry(lock.resource,
                   group_number({held, wanted, index_of(other_mode(lock).value_or(Mode::nl)),
                                 bit(lock.has(flag::no_queue))}),
                   place);
    case Role::waiting_try:
      return entry(lock.resource, group_number({bit(lock.granted()), wanted}), place);
    case Role::ranged_try:
    case Role::conversion_behind_range:
    case Role::request_behind_range:
      return entry(lock.resource, 0, place);
    case Role::orphan_in_lockspace:
      return entry(lock.session, resources_[lock.resource].lockspace, lock.token);
    case Role::sample:
      break;
  }
  return entry(lock.session, 0, lock.token);
}

std::optional<Mode> Store::other_mode(const LockRecord& lock) const {
  return dlm::other_mode(wait_of(lock).mode, lock.flags);
}

// Most resources have one holder, which is found without the index. It enters the index when a
// second holder comes.
void Store::add_to_index(Slot slot) {
  const auto add = [this](Slot lock, Role role) {
    if (has_role(lock, role)) index_.add(entry_of(lock, role));
  };
  const LockRecord& lock = locks()[slot];
  if (lock.wait != kNoSlot) {
    visit_roles_of_wait(lock, wait_of(lock), [&](Role role) { add(slot, role); });
  }
  if (!lock.granted()) return;
  add(slot, lock.orphan ? Role::orphan_in_lockspace : Role::sample);
  const ResourceRecord& resource = resources()[lock.resource];
  const std::uint32_t holders = count_held(resource);
  if (holders == 1) return;
  for (const Role role : kRolesOfHolders) {
    add(slot, role);
    if (holders == 2) add(resource.granted.first, role);
  }
}

void Store::remove_from_index(Slot slot) {
  const auto remove = [this, slot](Role role) {
    if (has_role(slot, role)) index_.remove(entry_of(slot, role));
  };
  const LockRecord& lock = locks()[slot];
  if (lock.wait != kNoSlot) visit_roles_of_wait(lock, wait_of(lock), remove);
  if (!lock.granted()) return;
  remove(lock.orphan ? Role::orphan_in_lockspace : Role::sample);
  if (!may_have_role_of_holder(lock)) return;
  for (const Role role : kRolesOfHolders) remove(role);
}

std::vector<Slot> Store::first_of_groups(Slot resource, Role role) const {
  std::vector<Slot> firsts;
  const List& granted = resources_[resource].granted;
  if (role <= kRolesOfHolders.back() && granted.first == granted.last) {
    if (!granted.empty() && has_role(granted.first, role)) firsts.push_back(granted.first);
  } else {
    index_.visit_groups(resource, role, [&](Slot lock) { firsts.push_back(lock); });
  }
  return firsts;
}

Slot Store::next_in_group(Slot lock, Role role) const {
  return index_.next(entry_of(lock, role));
}

Slot Store::first_in_group_behind(Slot lock, Role role, std::int64_t place) const {
  return index_.first_from(entry_of(lock, role).group, order_of_place(place) + 1);
}

Slot Store::first_behind(Slot resource, Role role, std::int64_t place) const {
  return index_.first_from({resource, role, 0}, order_of_place(place) + 1);
}

void Store::count_notified(Slot lock, std::uint32_t one) {
  sessions_[locks()[lock].session].notified += one;
  notified_ += one;
  const std::size_t word = lock / kBitsPerWord;
  if (word >= notified_bits_.size()) notified_bits_.resize(word + 1);
  notified_bits_[word] ^= std::uint64_t{1} << lock % kBitsPerWord;
}

std::vector<Slot> Store::notified_locks(Slot slot) const {
  const SessionRecord& session = sessions_[slot];
  std::vector<Slot> found;
  if (session.locks <= notified_ + notified_bits_.size()) {
    for (Slot at = session.granted.first; found.size() < session.notified;
         at = next_of_session(at)) {
      if (locks_[at].notified != Mode::nl) found.push_back(at);
    }
    return found;
  }
  for (Slot word = 0; word < notified_bits_.size() && found.size() < session.notified; ++word) {
    for (std::uint64_t bits = notified_bits_[word]; bits != 0; bits &= bits - 1) {
      const Slot at = walked(word * kBitsPerWord + static_cast<Slot>(std::countr_zero(bits)));
      if (locks_[at].session == slot) found.push_back(at);
    }
  }
  return found;
}

Slot Store::last_orphan_in(Slot session, Slot lockspace) const {
  Slot last = index_.last({session, Role::orphan_in_lockspace, lockspace});
  // Among equal tokens the order of the session's list decides.
  for (Slot at = last; at != kNoSlot && locks_[at].token == locks_[last].token;
       at = locks_[at].in_session.next) {
    if (at != last) count_searched();
    if (resources_[locks_[at].resource].lockspace == lockspace) last = at;
  }
  return last;
}

}  // namespace dlm
