#include "dlm/store.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dlm/range_records.h"

namespace dlm {
namespace {

constexpr std::uint64_t kLockspaceSeed = 1;
constexpr std::uint64_t kValueSeed = 2;
constexpr std::uint64_t kPostponedSeed = 3;

// Counters go by this.
constexpr std::uint32_t kMore = 1;
constexpr std::uint32_t kLess = static_cast<std::uint32_t>(-1);

std::uint64_t hash_of(const ResourceName& name) {
  return hash_bytes(hash_bytes(kLockspaceSeed, name.lockspace), name.resource);
}

// Its turn does not come by its place alone, or it does something while it waits.
bool special(const LockRecord& lock, const WaitRecord& wait) {
  using namespace base::lock_flag;
  return lock.has(no_order | demote_on_deadlock | no_deadlock_wait) || wait.place < 0;
}

}  // namespace

bool fits_beside(const ModeCounts& held, Mode mode) {
  for (std::size_t other = 0; other < kModes; ++other) {
    if (held[other] == 0) continue;
    if (compatible(static_cast<Mode>(other), mode) && !MUTANT("dlm_shared_is_exclusive")) continue;
    if (MUTANT("dlm_grant_incompatible") && mode == Mode::pr) continue;
    return false;
  }
  return true;
}

Holders::Ref Holders::ref_of(std::size_t kind, std::uint32_t number) {
  constexpr std::uint32_t kNumberMax = (1u << 29) - 1;
  CHECK(number <= kNumberMax);
  return {static_cast<std::uint32_t>(kind) & 7, number & kNumberMax};
}

ModeCounts Holders::operator[](Ref ref) const {
  if (ref.kind == kMixed) return mixed_[ref.number].counts;
  ModeCounts counts = {};
  counts[ref.kind] = ref.number;
  return counts;
}

void Holders::add(Ref& ref, Mode mode) {
  const std::size_t index = index_of(mode);
  if (ref.kind != kMixed && (ref.number == 0 || ref.kind == index)) {
    ref = ref_of(index, ref.number + 1u);
    return;
  }
  if (ref.kind != kMixed) ref = ref_of(kMixed, mixed_.add({(*this)[ref]}));
  ++mixed_[ref.number].counts[index];
}

void Holders::remove(Ref& ref, Mode mode) {
  if (ref.kind != kMixed) {
    CHECK(ref.kind == index_of(mode));
    ref = ref_of(ref.kind, ref.number - 1u);
    return;
  }
  const Slot slot = ref.number;
  ModeCounts& counts = mixed_[slot].counts;
  --counts[index_of(mode)];
  if (std::ranges::count(counts, 0u) + 1 < std::ssize(counts)) return;
  const auto only = std::ranges::max_element(counts);
  ref = ref_of(static_cast<std::size_t>(only - counts.begin()), *only);
  mixed_.remove(slot);
}

Holders Holders::freeze() {
  Holders frozen;
  frozen.mixed_ = mixed_.freeze();
  return frozen;
}

std::uint32_t Store::count_held(const ResourceRecord& resource) const {
  const ModeCounts held = held_on(resource);
  return std::accumulate(held.begin(), held.end(), std::uint32_t{0});
}

bool Store::has_free_slot(Slot resource, std::uint16_t slots) const {
  if (slots == 0) return false;
  const std::vector<Slot> strictest = first_of_groups(resource, Role::slot_holder);
  if (strictest.empty()) return false;
  const std::uint32_t held = held_on(resources_[resource])[index_of(Mode::ex)];
  return held < slots &&
         (held < locks_[strictest.front()].slots || MUTANT("dlm_strictest_slots_ignored"));
}

Slot Store::find_lockspace(Bytes name) const {
  return lockspaces_.find(hash_bytes(kLockspaceSeed, name), [&](const LockspaceRecord& lockspace) {
    return equal(name_of(lockspace), name);
  });
}

Slot Store::find_resource(const ResourceName& name) const {
  const std::uint64_t hash = hash_of(name);
  return resources_.find(hash, [&](const ResourceRecord& resource) {
    return resource.name_hash == hash && equal(names_[resource.name], name.resource) &&
           equal(name_of(lockspaces_[resource.lockspace]), name.lockspace);
  });
}

Slot Store::find_session(SessionId id) const {
  return sessions_.find(SessionRecord::hash_of(id),
                        [&](const SessionRecord& session) { return session.id == id; });
}

Slot Store::find_lock(LockName name) const {
  const Slot session = find_session(name.session);
  if (session == kNoSlot) return kNoSlot;
  return locks_.find(LockRecord::hash_of(session, name.acquired_by), [&](const LockRecord& lock) {
    return lock.session == session && lock.acquired_by == name.acquired_by;
  });
}

Slot Store::add_resource(const ResourceName& name) {
  Slot lockspace = find_lockspace(name.lockspace);
  if (lockspace == kNoSlot) {
    LockspaceRecord record;
    record.name_hash = hash_bytes(kLockspaceSeed, name.lockspace);
    record.name = names_.add(name.lockspace);
    lockspace = lockspaces_.add(record);
  }
  ++lockspaces_[lockspace].resources;
  ResourceRecord record;
  record.name_hash = hash_of(name);
  record.name = names_.add(name.resource);
  record.lockspace = lockspace;
  return resources_.add(record);
}

void Store::drop_if_unused(Slot slot) {
  const ResourceRecord& resource = resources_[slot];
  if (!resource.granted.empty() || resource.queues != kNoSlot) return;
  forget_value(slot);
  const Slot lockspace = resource.lockspace;
  names_.remove(resource.name);
  resources_.remove(slot);
  if (--lockspaces_[lockspace].resources > 0) return;
  names_.remove(lockspaces_[lockspace].name);
  lockspaces_.remove(lockspace);
}

Slot Store::session_of(SessionId id) {
  const Slot slot = find_session(id);
  if (slot != kNoSlot) return slot;
  SessionRecord record;
  record.id = id;
  return sessions_.add(record);
}

Slot Store::owner_of(Slot session, Owner number) {
  if (number == Owner{}) return kNoSlot;
  const Slot slot = owners_.find(
      OwnerRecord::hash_of(session, number),
      [&](const OwnerRecord& owner) { return owner.session == session && owner.number == number; });
  if (slot != kNoSlot) return slot;
  OwnerRecord record;
  record.number = number;
  record.session = session;
  return owners_.add(record);
}

Slot Store::add_loose_lock(const NewLock& lock) {
  LockRecord record;
  record.acquired_by = lock.name.acquired_by;
  record.session = session_of(lock.name.session);
  record.owner = owner_of(record.session, lock.owner);
  record.resource = lock.resource;
  record.flags = lock.flags;
  record.slots = lock.slots;
  ++sessions_[record.session].locks;
  if (record.owner != kNoSlot) ++owners_[record.owner].locks;
  return locks_.add(record);
}

Slot Store::add_lock(const NewLock& lock) {
  const Slot slot = add_loose_lock(lock);
  digest_ += digest_of(locks_[slot]);
  return slot;
}

Slot Store::load_lock(const NewLock& lock, Mode mode, std::uint64_t token, std::uint32_t since,
                      Mode notified, bool orphan, const LockRanges& ranges) {
  const Slot slot = add_loose_lock(lock);
  LockRecord& record = locks_[slot];
  record.mode = mode;
  record.token = token;
  record.since = since;
  record.notified = notified;
  record.orphan = orphan;
  set_ranges(record, ranges);
  if (record.granted()) {
    append<LockRecord, &LockRecord::in_granted>(locks_, resources_[record.resource].granted, slot);
    count(slot, kMore);
    count_holding(record, kMore);
  }
  digest_ += digest_of(record);
  return slot;
}

void Store::add_to_session(Slot slot) {
  SessionRecord& session = sessions_[locks_[slot].session];
  append<LockRecord, &LockRecord::in_session>(
      locks_, locks_[slot].granted() ? session.granted : session.waiting, slot);
  if (!locks_[slot].granted()) ++session.requests;
  if (locks_[slot].orphan && session.orphans++ == 0) session.first_orphan = slot;
}

// What a lock stands for in the index and in the counters: what it holds, and what it waits for.
void Store::count(Slot slot, std::uint32_t one) {
  const LockRecord& lock = locks()[slot];
  if (!lock.granted() && lock.wait == kNoSlot) return;
  ResourceRecord& resource = resources_[lock.resource];
  if (has_only_rights(resource)) --resources_of_rights_;
  if (lock.granted()) {
    if (one == kMore) {
      holders_.add(resource.held, lock.mode);
    } else {
      holders_.remove(resource.held, lock.mode);
    }
    if (lock.has(base::lock_flag::right)) {
      resource.rights += one;
    } else if (lock.has(base::lock_flag::stranded)) {
      resource.stranded = (resource.stranded + one) & 0x7fffffffU;
    }
    if (lock.notified != Mode::nl) count_notified(slot, one);
  }
  if (lock.wait != kNoSlot) {
    const WaitRecord& wait = waits_[lock.wait];
    QueuesRecord& queues = queues_[resource.queues];
    queues.waiters += one;
    if (lock.granted()) {
      queues.converters += one;
    } else if (!lock.wants_range) {
      queues.requested[index_of(wait.mode)] += one;
    }
    if (special(lock, wait)) queues.special += one;
    if (lock.has(base::lock_flag::no_queue)) queues.tries += one;
  }
  if (has_only_rights(resource)) ++resources_of_rights_;
  if (lock.ranged()) count_ranges(slot, one);
  if (one == kMore) {
    add_to_index(slot);
  } else {
    remove_from_index(slot);
  }
}

bool Store::has_only_rights(const ResourceRecord& resource) const {
  return resource.rights > 0 && resource.rights == count_held(resource) &&
         (resource.queues == kNoSlot || queues_[resource.queues].waiters == 0);
}

Slot Store::find_holding(Slot session, Slot lockspace) const {
  return holdings_.find(HoldingRecord::hash_of(session, lockspace), [&](const HoldingRecord& one) {
    return one.session == session && one.lockspace == lockspace;
  });
}

void Store::count_holding(const LockRecord& lock, std::uint32_t one) {
  const Slot lockspace = resources()[lock.resource].lockspace;
  Slot slot = find_holding(lock.session, lockspace);
  if (slot == kNoSlot) slot = holdings_.add({lock.session, lockspace});
  holdings_[slot].locks += one;
  if (holdings_[slot].locks == 0) holdings_.remove(slot);
}

template <typename Change>
void Store::edit(Slot slot, Change change) {
  LockRecord& lock = locks_[slot];
  digest_ -= digest_of(lock);
  count(slot, kLess);
  change(lock);
  count(slot, kMore);
  digest_ += digest_of(lock);
}

void Store::set_range(LockRecord& lock, Range LockRanges::*which, const Range& range) {
  if (!lock.has_ranges() && range.whole()) return;
  LockRanges ranges = ranges_of(lock);
  ranges.*which = range;
  set_ranges(lock, ranges);
}

void Store::grant(Slot slot, Mode mode, std::uint64_t token, std::uint32_t since,
                  const Range& range) {
  ++work_.changed;
  if (locks_[slot].wait != kNoSlot) dequeue(slot);
  ResourceRecord& resource = resources_[locks_[slot].resource];
  SessionRecord& session = sessions_[locks_[slot].session];
  if (locks_[slot].granted()) {
    unlink<LockRecord, &LockRecord::in_granted>(locks_, resource.granted, slot);
    unlink<LockRecord, &LockRecord::in_session>(locks_, session.granted, slot);
  } else {
    count_holding(locks_[slot], kMore);
  }
  edit(slot, [&](LockRecord& lock) {
    lock.converted = lock.granted();
    lock.mode = mode;
    lock.token = token;
    lock.since = since;
    if (!MUTANT("dlm_notified_for_ever")) lock.notified = Mode::nl;
    if (lock.has_ranges() || !range.whole()) set_ranges(lock, {.held = range});
  });
  if (resource.ranged) drop_unused_ranges(locks_[slot].resource);
  append<LockRecord, &LockRecord::in_granted>(locks_, resource.granted, slot);
  add_before<&LockRecord::in_session>(session.granted, slot, session.first_orphan);
}

void Store::restore(Slot slot, Mode mode, std::uint64_t token, std::uint32_t since, Slot later) {
  ++work_.changed;
  count_holding(locks_[slot], kMore);
  edit(slot, [&](LockRecord& lock) {
    lock.mode = mode;
    lock.token = token;
    lock.since = since;
  });
  const LockRecord& lock = locks_[slot];
  add_by_token<&LockRecord::in_granted>(resources_[lock.resource].granted, slot, later);
  SessionRecord& session = sessions_[lock.session];
  const Slot sample = index_.first_from({lock.session, Role::sample, 0}, token + 1);
  add_by_token<&LockRecord::in_session>(session.granted, slot,
                                        sample != kNoSlot ? sample : session.first_orphan);
}

// The search goes backwards from `later`, or from the end.
template <Links LockRecord::*links>
void Store::add_by_token(List& granted, Slot slot, Slot later) {
  const auto& locks = std::as_const(locks_);
  const std::uint64_t token = locks[slot].token;
  Slot before = later == kNoSlot ? granted.last : (locks[later].*links).previous;
  while (before != kNoSlot && (locks[before].token > token ||
                               (MUTANT("publish_before_orphans") && locks[before].orphan))) {
    count_searched();
    later = std::exchange(before, (locks[before].*links).previous);
  }
  add_before<links>(granted, slot, later);
}

// At the end if `next` is kNoSlot.
template <Links LockRecord::*links>
void Store::add_before(List& granted, Slot slot, Slot next) {
  const Slot before = next == kNoSlot ? granted.last : (locks()[next].*links).previous;
  locks_[slot].*links = {before, next};
  (before == kNoSlot ? granted.first : (locks_[before].*links).next) = slot;
  (next == kNoSlot ? granted.last : (locks_[next].*links).previous) = slot;
}

Slot Store::put_into_queue(WaitRecord wait, const std::optional<ValueBlock>& value, bool at_head,
                           const Range& range) {
  if (value) wait.value = values_.add({*value});
  ResourceRecord& resource = resources_[locks_[wait.lock].resource];
  if (resource.queues == kNoSlot) resource.queues = queues_.add({});
  QueuesRecord& queues = queues_[resource.queues];
  wait.behind_range = resource.ranged && range.whole() && !locks_[wait.lock].holds_range;
  const Slot slot = waits_.add(wait);
  List& queue = locks_[wait.lock].granted() ? queues.converting : queues.waiting;
  if (at_head) {
    prepend<WaitRecord, &WaitRecord::in_queue>(waits_, queue, slot);
  } else {
    append<WaitRecord, &WaitRecord::in_queue>(waits_, queue, slot);
  }
  edit(wait.lock, [&](LockRecord& lock) {
    lock.wait = slot;
    set_range(lock, &LockRanges::wanted, range);
  });
  return slot;
}

void Store::enqueue(const WaitRecord& wait, const std::optional<ValueBlock>& value,
                    std::uint32_t since, const Range& range) {
  ++work_.changed;
  const bool converts = locks_[wait.lock].granted();
  if (!converts) edit(wait.lock, [&](LockRecord& lock) { lock.since = since; });
  add_to_owner(put_into_queue(wait, value, wait.place < 0, range));
  if (!converts) add_to_session(wait.lock);
}

void Store::load_wait(const WaitRecord& wait, const std::optional<ValueBlock>& value,
                      const Range& range) {
  put_into_queue(wait, value, false, range);
}

void Store::add_to_owner(Slot wait) {
  const Slot owner = locks_[waits_[wait].lock].owner;
  if (owner == kNoSlot) return;
  append<WaitRecord, &WaitRecord::in_owner>(waits_, owners_[owner].waits, wait);
}

void Store::dequeue(Slot slot) {
  const Slot wait = locks_[slot].wait;
  const bool granted = locks_[slot].granted();
  ResourceRecord& resource = resources_[locks_[slot].resource];
  QueuesRecord& queues = queues_[resource.queues];
  if (!granted) {
    --sessions_[locks_[slot].session].requests;
    unlink<LockRecord, &LockRecord::in_session>(locks_, sessions_[locks_[slot].session].waiting,
                                                slot);
  }
  if (locks_[slot].owner != kNoSlot) {
    unlink<WaitRecord, &WaitRecord::in_owner>(waits_, owners_[locks_[slot].owner].waits, wait);
  }
  edit(slot, [&](LockRecord& lock) {
    lock.wait = kNoSlot;
    set_range(lock, &LockRanges::wanted, {});
  });
  if (resource.ranged) {
    move_sweep_past(wait);
    if (queues.waiters == 0) set_sweep(locks_[slot].resource, {});
    drop_unused_ranges(locks_[slot].resource);
  }
  // edit() has counted the wait away, since the lock had it before.
  unlink<WaitRecord, &WaitRecord::in_queue>(waits_, granted ? queues.converting : queues.waiting,
                                            wait);
  if (waits_[wait].value != kNoSlot) values_.remove(waits_[wait].value);
  waits_.remove(wait);
  if (queues.waiters > 0) return;
  set_postponed(locks_[slot].resource, 0);
  queues_.remove(resource.queues);
  resource.queues = kNoSlot;
}

void Store::set_postponed(Slot slot, std::uint64_t turn) {
  const ResourceRecord& resource = resources()[slot];
  const std::uint64_t before = queues_of(resource)->postponed;
  if (before == turn) return;
  const std::uint64_t seed = mix(kPostponedSeed, resource.name_hash);
  if (before != 0) {
    postponed_.erase(before);
    digest_ -= mix(seed, before);
  }
  if (turn != 0) {
    postponed_.emplace(turn, slot);
    digest_ += mix(seed, turn);
  }
  queues_[resource.queues].postponed = turn;
}

void Store::leave_owner(Slot slot) {
  const Slot owner = locks_[slot].owner;
  if (owner != kNoSlot && --owners_[owner].locks == 0) owners_.remove(owner);
}

void Store::remove_lock(Slot slot) {
  ++work_.changed;
  if (locks_[slot].wait != kNoSlot) dequeue(slot);
  const LockRecord& lock = locks_[slot];
  digest_ -= digest_of(lock);
  count(slot, kLess);
  if (lock.holds_range) drop_unused_ranges(lock.resource);
  if (lock.has_ranges()) set_ranges(locks_[slot], {});
  if (lock.orphan) {
    SessionRecord& session = sessions_[lock.session];
    --session.orphans;
    if (session.first_orphan == slot) session.first_orphan = lock.in_session.next;
  }
  if (lock.granted()) {
    count_holding(lock, kLess);
    unlink<LockRecord, &LockRecord::in_granted>(locks_, resources_[lock.resource].granted, slot);
    unlink<LockRecord, &LockRecord::in_session>(locks_, sessions_[lock.session].granted, slot);
  }
  leave_owner(slot);
  const Slot session = lock.session;
  locks_.remove(slot);
  if (--sessions_[session].locks == 0) sessions_.remove(session);
}

void Store::set_flags(Slot slot, LockFlags flags) {
  if (locks_[slot].flags == flags) return;
  ++work_.changed;
  edit(slot, [&](LockRecord& lock) { lock.flags = flags; });
}

void Store::set_notified(Slot slot, Mode mode, const Range& range) {
  ++work_.changed;
  edit(slot, [&](LockRecord& lock) {
    lock.notified = mode;
    set_range(lock, &LockRanges::notified, range);
  });
}

void Store::demote(Slot slot) {
  ++work_.changed;
  edit(slot, [&](LockRecord& lock) {
    lock.mode = Mode::nl;
    if (lock.wait != kNoSlot) waits_[lock.wait].demoted = true;
  });
}

void Store::make_orphan(Slot slot) {
  ++work_.changed;
  SessionRecord& session = sessions_[locks_[slot].session];
  unlink<LockRecord, &LockRecord::in_session>(locks_, session.granted, slot);
  append<LockRecord, &LockRecord::in_session>(locks_, session.granted, slot);
  if (session.orphans++ == 0) session.first_orphan = slot;
  edit(slot, [](LockRecord& lock) {
    lock.orphan = true;
    lock.flags &= ~base::lock_flag::notify;
  });
}

const ValueRecord* Store::value_of(const ResourceRecord& resource) const {
  return resource.value == kNoSlot ? nullptr : &values_[resource.value];
}

ValueRecord& Store::value_to_change(Slot slot) {
  ResourceRecord& resource = resources_[slot];
  if (resource.value == kNoSlot) {
    resource.value = values_.add({});
  } else {
    digest_ -= digest_of_value(resource);
  }
  return values_[resource.value];
}

void Store::set_value(Slot resource, const ValueBlock& value) {
  ValueRecord& record = value_to_change(resource);
  record.bytes = value;
  record.invalid = false;
  digest_ += digest_of_value(resources_[resource]);
}

void Store::invalidate_value(Slot resource) {
  value_to_change(resource).invalid = true;
  digest_ += digest_of_value(resources_[resource]);
}

void Store::forget_value(Slot slot) {
  ResourceRecord& resource = resources_[slot];
  if (resource.value == kNoSlot) return;
  digest_ -= digest_of_value(resource);
  values_.remove(resource.value);
  resource.value = kNoSlot;
}

const QueuesRecord* Store::queues_of(const ResourceRecord& resource) const {
  return resource.queues == kNoSlot ? nullptr : &queues_[resource.queues];
}

std::optional<ValueBlock> Store::value_of(const WaitRecord& wait) const {
  if (wait.value == kNoSlot) return std::nullopt;
  return values_[wait.value].bytes;
}

LockName Store::name_of(const LockRecord& lock) const {
  return {sessions_[lock.session].id, lock.acquired_by};
}

ResourceName Store::name_of(const ResourceRecord& resource) const {
  return {name_of(lockspaces_[resource.lockspace]), names_[resource.name]};
}

Owner Store::owner_of(const LockRecord& lock) const {
  return lock.owner == kNoSlot ? Owner{} : owners_[lock.owner].number;
}

std::size_t Store::memory() const {
  return lockspaces_.memory() + resources_.memory() + sessions_.memory() + owners_.memory() +
         locks_.memory() + queues_.memory() + waits_.memory() + values_.memory() +
         holders_.memory() + names_.memory() + index_.memory() + holdings_.memory() +
         notified_bits_.capacity() * sizeof(std::uint64_t) + ranges_->locks.memory() +
         ranges_->resources.memory() + ranges_->trees.memory();
}

Store Store::freeze() {
  CHECK(!locks_.frozen());
  Store frozen;
  frozen.lockspaces_ = lockspaces_.freeze();
  frozen.resources_ = resources_.freeze();
  frozen.sessions_ = sessions_.freeze();
  frozen.owners_ = owners_.freeze();
  frozen.locks_ = locks_.freeze();
  frozen.queues_ = queues_.freeze();
  frozen.waits_ = waits_.freeze();
  frozen.values_ = values_.freeze();
  frozen.holders_ = holders_.freeze();
  frozen.names_ = names_.freeze();
  frozen.ranges_->locks = ranges_->locks.freeze();
  frozen.ranges_->resources = ranges_->resources.freeze();
  frozen.digest_ = digest_;
  frozen.resources_of_rights_ = resources_of_rights_;
  return frozen;
}

// Tokens and places give the order of the lists, so the digest needs no other trace of it.
std::uint64_t Store::digest_of(const LockRecord& lock) const {
  std::uint64_t hash =
      mix(resources_[lock.resource].name_hash, base::value(sessions_[lock.session].id));
  hash = mix(hash, base::value(lock.acquired_by));
  hash = mix(hash, lock.token);
  hash = mix(hash, lock.flags);
  hash = mix(hash, std::uint64_t{lock.since} << 32 | index_of(lock.mode) << 16 |
                       index_of(lock.notified) << 8 | (lock.orphan ? 1 : 0));
  if (lock.owner != kNoSlot) hash = mix(hash, base::value(owners_[lock.owner].number));
  if (lock.slots != 0) hash = mix(hash, lock.slots);
  if (lock.has_ranges()) {
    const LockRanges& ranges = stored_ranges(lock);
    for (const Range& range : {ranges.held, ranges.wanted, ranges.notified}) {
      hash = mix(mix(hash, range.start), range.end);
    }
  }
  if (lock.wait == kNoSlot) return hash;
  const WaitRecord& wait = waits_[lock.wait];
  hash = mix(hash, base::value(wait.request));
  hash = mix(hash, static_cast<std::uint64_t>(wait.place));
  if (wait.value != kNoSlot) hash = hash_bytes(hash, values_[wait.value].bytes);
  return mix(hash, std::uint64_t{wait.patience} << 32 | index_of(wait.mode) << 24 |
                       std::uint64_t{wait.part} << 16 | std::uint64_t{wait.parts} << 8 |
                       (wait.demoted ? 1 : 0));
}

std::uint64_t Store::digest_of_value(const ResourceRecord& resource) const {
  const ValueRecord& value = values_[resource.value];
  return mix(hash_bytes(mix(kValueSeed, resource.name_hash), value.bytes), value.invalid ? 1 : 0);
}

template <typename T, Links T::*links, typename Records>
void Store::append(Records& records, List& list, Slot slot) {
  records[slot].*links = {list.last, kNoSlot};
  (list.empty() ? list.first : (records[list.last].*links).next) = slot;
  list.last = slot;
}

template <typename T, Links T::*links, typename Records>
void Store::prepend(Records& records, List& list, Slot slot) {
  records[slot].*links = {kNoSlot, list.first};
  (list.empty() ? list.last : (records[list.first].*links).previous) = slot;
  list.first = slot;
}

template <typename T, Links T::*links, typename Records>
void Store::unlink(Records& records, List& list, Slot slot) {
  const Links at = records[slot].*links;
  (at.previous == kNoSlot ? list.first : (records[at.previous].*links).next) = at.next;
  (at.next == kNoSlot ? list.last : (records[at.next].*links).previous) = at.previous;
}

}  // namespace dlm
