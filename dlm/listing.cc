// Lists the locks of one resource in pages, while they change.
#include "base/mutant.h"
#include "dlm/table.h"

namespace dlm {
namespace {

// A range that matches few locks costs the client more pages, and not the daemon a long turn.
constexpr std::size_t kVisitedPerPage = 16'384;

}  // namespace

// If the cursor's lock has ended or moved, the search for its key begins at the front. It stops at
// an equal token, because cached locks can have one.
Slot Table::holder_after(Slot resource, const base::LockCursor& cursor) const {
  const Slot last = store_.find_lock({cursor.session, cursor.lock});
  if (last != kNoSlot && store_.locks()[last].resource == resource && cursor.key != 0 &&
      (store_.locks()[last].token == cursor.key || MUTANT("listing_follows_converted_lock")))
    return store_.next_holder(last);
  Slot at = store_.resources()[resource].granted.first;
  while (at != kNoSlot && store_.locks()[at].token < cursor.key) at = store_.next_holder(at);
  return at;
}

Slot Table::wait_after(Slot resource, const base::LockCursor& cursor) const {
  const QueuesRecord* queues = store_.queues_of(store_.resources()[resource]);
  if (queues == nullptr) return kNoSlot;
  if (cursor.key == 0) return queues->waiting.first;
  const Slot last = store_.find_lock({cursor.session, cursor.lock});
  if (last != kNoSlot && store_.locks()[last].resource == resource &&
      !store_.locks()[last].granted())
    return store_.next_in_queue(store_.locks()[last].wait);
  Slot at = queues->waiting.first;
  while (at != kNoSlot && store_.waits()[at].place <= static_cast<std::int64_t>(cursor.key))
    at = store_.next_in_queue(at);
  return at;
}

Table::Page Table::list_locks(const ResourceName& name, const Range& range,
                              base::LockCursor& cursor, std::size_t most) const {
  Page page;
  const Slot resource = store_.find_resource(name);
  if (resource == kNoSlot) return page;
  if (cursor.end == 0) cursor.end = next_token_;
  std::size_t visited = 0;
  const auto has_room = [&] { return page.locks.size() < most && visited < kVisitedPerPage; };
  const auto visit = [&](const LockRecord& lock, std::uint64_t key, bool is_listed) {
    ++visited;
    const LockName id = store_.name_of(lock);
    cursor = {cursor.end, cursor.in_queue, key, id.session, id.acquired_by, cursor.position};
    const LockRanges ranges = store_.ranges_of(lock);
    if (!is_listed || !((lock.granted() && ranges.held.overlaps(range)) ||
                        (lock.wait != kNoSlot && ranges.wanted.overlaps(range))))
      return;
    page.locks.push_back(view(lock));
    page.locks.back().position = cursor.position;
  };

  Slot at = cursor.in_queue ? kNoSlot : holder_after(resource, cursor);
  for (; at != kNoSlot && has_room(); at = store_.next_holder(at)) {
    const LockRecord& lock = store_.locks()[at];
    const bool is_new =
        lock.token >= cursor.end && (!lock.converted || MUTANT("listing_misses_converted_lock"));
    visit(lock, lock.token, !is_new && !lock.has(base::lock_flag::right));
  }
  number_conversions(store_.resources()[resource], page.locks);
  page.more = at != kNoSlot;
  if (page.more) return page;

  if (!cursor.in_queue) cursor = {.end = cursor.end, .in_queue = true};
  const auto is_old = [&](Slot wait) {
    return wait != kNoSlot && store_.waits()[wait].place < static_cast<std::int64_t>(cursor.end);
  };
  for (at = wait_after(resource, cursor); is_old(at) && has_room(); at = store_.next_in_queue(at)) {
    const WaitRecord& wait = store_.waits()[at];
    ++cursor.position;
    visit(store_.locks()[wait.lock], static_cast<std::uint64_t>(wait.place), true);
  }
  page.more = is_old(at);
  return page;
}

}  // namespace dlm
