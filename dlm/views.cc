// What people and the daemon read of a table.
#include <algorithm>
#include <map>
#include <set>

#include "dlm/table.h"

namespace dlm {
namespace {

bool is_right(const LockRecord& lock) {
  return lock.has(base::lock_flag::right);
}

}  // namespace

std::size_t Table::count_of(SessionId id) const {
  const Slot session = store_.find_session(id);
  return session == kNoSlot ? 0 : store_.sessions()[session].locks;
}

std::size_t Table::notified_of(SessionId id) const {
  const Slot session = store_.find_session(id);
  return session == kNoSlot ? 0 : store_.sessions()[session].notified;
}

std::vector<LockView> Table::notified_locks_of(SessionId id) const {
  std::vector<LockView> views;
  const Slot session = store_.find_session(id);
  if (session == kNoSlot) return views;
  std::vector<Slot> slots = store_.notified_locks(session);
  std::ranges::sort(slots, {}, [&](Slot slot) {
    return std::pair(store_.locks()[slot].token, store_.locks()[slot].acquired_by);
  });
  views.reserve(slots.size());
  for (const Slot slot : slots) views.push_back(view(store_.locks()[slot]));
  return views;
}

std::size_t Table::waiting_of(SessionId id) const {
  const Slot session = store_.find_session(id);
  return session == kNoSlot ? 0 : store_.sessions()[session].requests;
}

std::size_t Table::orphans_of(SessionId id) const {
  const Slot session = store_.find_session(id);
  return session == kNoSlot ? 0 : store_.sessions()[session].orphans;
}

bool Table::holds_in(SessionId id, Bytes lockspace) const {
  return store_.holds_in(store_.find_session(id), store_.find_lockspace(lockspace));
}

std::vector<LockName> Table::waits_of_holders_in(SessionId id, Bytes lockspace,
                                                 std::size_t most) const {
  std::vector<LockName> found;
  const Slot session = store_.find_session(id);
  const Slot within = store_.find_lockspace(lockspace);
  if (!store_.holds_in(session, within)) return found;
  std::set<Slot> owners;
  for (Slot at = store_.sessions()[session].granted.first; at != kNoSlot && found.size() < most;
       at = store_.next_of_session(at)) {
    const LockRecord& held = store_.locks()[at];
    if (held.owner == kNoSlot) continue;
    Slot wait = store_.owners()[held.owner].waits.first;
    if (wait == kNoSlot || store_.resources()[held.resource].lockspace != within ||
        !owners.insert(held.owner).second)
      continue;
    for (; wait != kNoSlot && found.size() < most; wait = store_.waits()[wait].in_owner.next) {
      const LockRecord& lock = store_.locks()[store_.waits()[wait].lock];
      if (!lock.has(base::lock_flag::no_deadlock_wait)) found.push_back({id, lock.acquired_by});
    }
  }
  return found;
}

std::vector<LockView> Table::locks_of(SessionId id, std::size_t most) const {
  std::vector<LockView> views;
  const Slot slot = store_.find_session(id);
  if (slot == kNoSlot) return views;
  const SessionRecord& session = store_.sessions()[slot];
  for (const Slot first : {session.waiting.first, session.granted.first}) {
    for (Slot lock = first; lock != kNoSlot && views.size() < most;
         lock = store_.next_of_session(lock)) {
      views.push_back(view(store_.locks()[lock]));
    }
  }
  return views;
}

std::vector<LockView> Table::orphans_in(SessionId id, Bytes lockspace, Token after,
                                        std::size_t most) const {
  std::vector<LockView> views;
  const Slot session = store_.find_session(id);
  const Slot within = store_.find_lockspace(lockspace);
  while (session != kNoSlot && within != kNoSlot && views.size() < most &&
         base::value(after) < next_token_) {
    const Slot next = store_.orphan_after(session, within, base::value(after));
    if (next == kNoSlot) break;
    views.push_back(view(store_.locks()[next]));
    after = views.back().token;
  }
  return views;
}

std::optional<LockView> Table::find(LockName name) const {
  const Slot slot = store_.find_lock(name);
  if (slot == kNoSlot) return std::nullopt;
  return view(store_.locks()[slot]);
}

std::optional<ResourceView> Table::find(const ResourceName& name) const {
  const Slot slot = store_.find_resource(name);
  if (slot == kNoSlot) return std::nullopt;
  return view(store_.resources()[slot]);
}

std::size_t Table::count_on(const ResourceName& name) const {
  const Slot slot = store_.find_resource(name);
  if (slot == kNoSlot) return 0;
  const ResourceRecord& resource = store_.resources()[slot];
  const QueuesRecord* queues = store_.queues_of(resource);
  return holders_of(resource) + (queues ? queues->waiters - queues->converters : 0);
}

std::size_t Table::holders_of(const ResourceRecord& resource) const {
  return store_.count_held(resource) - resource.rights;
}

Table::FoundOrphan Table::find_orphan(const ResourceName& name, Mode mode,
                                      const std::function<bool(SessionId)>& eligible) const {
  FoundOrphan found;
  const Slot resource = store_.find_resource(name);
  if (resource == kNoSlot) return found;
  const auto& locks = store_.locks();
  const auto is_eligible = [&](Slot slot) {
    store_.count_searched();
    return locks[slot].orphan && eligible(store_.name_of(locks[slot]).session);
  };
  Slot oldest = kNoSlot;
  for (const Slot slot : store_.first_of_groups(resource, Role::orphan)) {
    if (!is_eligible(slot)) continue;
    if (locks[slot].mode != mode) {
      found.other_mode = true;
    } else if (oldest == kNoSlot || locks[slot].token < locks[oldest].token) {
      oldest = slot;
    }
  }
  if (oldest == kNoSlot) return found;
  // Among equal tokens the order of the holders decides.
  for (Slot at = locks[oldest].in_granted.previous;
       at != kNoSlot && locks[at].token == locks[oldest].token;
       at = locks[at].in_granted.previous) {
    if (is_eligible(at) && locks[at].mode == mode) oldest = at;
  }
  found.lock = store_.name_of(locks[oldest]);
  return found;
}

Table::Cursor Table::visit_resources(Cursor from, std::size_t most,
                                     const std::function<void(const ResourceView&)>& visit) const {
  if (from.end) return from;
  const std::uint64_t next = store_.resources().visit(
      from.position, most, [&](Slot slot) { visit(view(store_.resources()[slot])); });
  return {next, next == 0};
}

void Table::visit_locks(const ResourceName& name, std::size_t skip, std::size_t most,
                        const std::function<void(const LockView&)>& visit) const {
  const Slot slot = store_.find_resource(name);
  if (slot == kNoSlot) return;
  const ResourceRecord& resource = store_.resources()[slot];
  std::vector<LockView> views;
  const std::size_t holders = holders_of(resource);
  for (Slot at = skip < holders ? resource.granted.first : kNoSlot, passed = 0;
       at != kNoSlot && views.size() < most; at = store_.next_holder(at)) {
    const LockRecord& lock = store_.locks()[at];
    if (is_right(lock) || passed++ < skip) continue;
    views.push_back(view(lock));
  }
  number_conversions(resource, views);
  if (const QueuesRecord* queues = store_.queues_of(resource)) {
    std::size_t position = 1;
    for (Slot at = queues->waiting.first; at != kNoSlot && views.size() < most;
         at = store_.next_in_queue(at), ++position) {
      if (holders + position <= skip) continue;
      views.push_back(view(store_.locks()[store_.waits()[at].lock]));
      views.back().position = position;
    }
  }
  for (const LockView& one : views) visit(one);
}

// Sets the positions of the converting locks among these holders.
void Table::number_conversions(const ResourceRecord& resource, std::vector<LockView>& views) const {
  std::map<Slot, LockView*> converting;
  for (LockView& view : views) {
    if (view.waiting) converting.emplace(store_.locks()[store_.find_lock(view.lock)].wait, &view);
  }
  if (converting.empty()) return;
  std::size_t position = 1;
  for (Slot at = store_.queues_of(resource)->converting.first; !converting.empty();
       at = store_.next_in_queue(at), ++position) {
    if (const auto found = converting.extract(at)) found.mapped()->position = position;
  }
}

LockView Table::view(const LockRecord& lock) const {
  LockView view;
  view.lock = store_.name_of(lock);
  view.on = store_.name_of(store_.resources()[lock.resource]);
  view.granted = lock.granted();
  view.waiting = lock.wait != kNoSlot;
  view.mode = lock.mode;
  view.token = Token{lock.token};
  view.flags = lock.flags | (lock.ranged() ? base::lock_flag::ranged : 0);
  if (lock.has_ranges()) {
    const LockRanges ranges = store_.ranges_of(lock);
    view.range = view.granted ? ranges.held : ranges.wanted;
    view.wanted_range = ranges.wanted;
    view.notified_range = ranges.notified;
  }
  view.slots = lock.slots;
  view.owner = store_.owner_of(lock);
  view.notified = lock.notified;
  view.orphan = lock.orphan;
  view.since = lock.since;
  if (!view.waiting) return view;
  const WaitRecord& wait = store_.wait_of(lock);
  view.wants = wait.mode;
  view.request = wait.request;
  view.patience = wait.patience;
  if (!view.granted) view.mode = wait.mode;
  return view;
}

ResourceView Table::view(const ResourceRecord& resource) const {
  ResourceView view;
  view.name = store_.name_of(resource);
  view.holders = holders_of(resource);
  if (const QueuesRecord* queues = store_.queues_of(resource)) view.waiters = queues->waiters;
  if (const ValueRecord* value = store_.value_of(resource)) {
    view.value = &value->bytes;
    view.value_invalid = value->invalid;
  }
  return view;
}

}  // namespace dlm
