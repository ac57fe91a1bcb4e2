#include "lockd/clients/locks/news.h"

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// Several batches fit into the output buffer of a connection.
constexpr std::ptrdiff_t kBlocksPerBatch = 1024;

constexpr const char* kHiddenName = "(hidden)";

}  // namespace

void News::on(Instant now, SessionSlot& slot, const Blocked& blocked) {
  tell(now, slot, protocol::Blocks{blocked.lock, blocked.token, blocked.mode, blocked.range});
}

// A range waits for the Capabilities that follow a resume. A library that cannot decode it would
// hang up before it learns why it is refused [safety rule 144].
void News::tell(Instant now, SessionSlot& slot, protocol::Blocks blocks) {
  if (blocks.grown() && !slot.has_capabilities) return slot.blocks_due.push_back(blocks.acquire);
  answers_.tell(now, slot, blocks);
}

// A hidden step keeps its place, because programs expect each step to wait for the next.
void News::tell(Instant now, SessionSlot& slot, protocol::Deadlock report) {
  slot.last_deadlock = report.request;
  const Connection* connection = slot.connection ? connections_.find(*slot.connection) : nullptr;
  if (connection == nullptr) return;
  const Reader reader(access_, connection->wire.peer());
  for (protocol::DeadlockStep& step : report.steps) {
    if (reader.may_see(step.lockspace, step.resource)) continue;
    step = {};
    step.lockspace = step.resource = kHiddenName;
  }
  answers_.tell(now, slot, report);
}

void News::on(Instant now, SessionSlot& slot, const Deadlocked& deadlocked) {
  tell(now, slot, queries_.describe(deadlocked.deadlock));
}

void News::repeat_deadlock(Instant now, SessionSlot& slot, RequestId request) {
  if (slot.last_deadlock == request || MUTANT("deadlock_report_not_repeated")) return;
  const dlm::Deadlock* stored = replica_.table()->stored_results().find_deadlock(slot.id, request);
  if (stored == nullptr) return;
  protocol::Deadlock report = queries_.describe(*stored);
  report.request = request;
  tell(now, slot, std::move(report));
}

void News::on(Instant now, SessionSlot& slot, const LockspaceChanged& changed) {
  const Lockspace* lockspace = replica_.table()->lockspaces().find(changed.lockspace);
  if (lockspace != nullptr) answers_.tell(now, slot, state_of(changed.lockspace, *lockspace));
}

void News::tell_blocks(Instant now, SessionSlot& slot) {
  if (MUTANT("sessions_blocks_lost_at_resume")) return;
  slot.blocks_due.clear();
  for (const dlm::LockView& lock : replica_.table()->locks().notified_locks_of(slot.id))
    slot.blocks_due.push_back(lock.lock.acquired_by);
  tell_due_blocks(now, slot);
}

void News::tell_due_blocks(Instant now, SessionSlot& slot) {
  std::vector<RequestId>& due = slot.blocks_due;
  if (due.empty() || replica_.table() == nullptr) return;
  const std::vector<RequestId> batch(due.end() - std::min(std::ssize(due), kBlocksPerBatch),
                                     due.end());
  due.resize(due.size() - batch.size());
  if (due.empty()) due.shrink_to_fit();
  for (const RequestId id : batch) {
    if (!slot.connection) return;
    const auto lock = replica_.table()->find_lock(slot.id, id);
    if (!lock || !lock->granted || lock->notified == dlm::Mode::nl) continue;
    // If both CW and PR were waiting, the table has recorded PR, but a PR lock blocks only CW.
    const bool blocks_cw = lock->mode == dlm::Mode::pr && lock->notified == dlm::Mode::pr;
    tell(now, slot,
         protocol::Blocks{id, lock->token, blocks_cw ? dlm::Mode::cw : lock->notified,
                          lock->notified_range});
  }
}

void News::tell_lockspaces(Instant now, SessionSlot& slot) {
  for (const auto& [name, lockspace] : replica_.table()->lockspaces().all()) {
    if (MUTANT("sessions_lockspace_untold_at_resume")) continue;
    if (lockspace.users.count(slot.id) != 0) answers_.tell(now, slot, state_of(name, lockspace));
  }
}

}  // namespace lockd
