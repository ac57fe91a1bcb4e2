#include "lockd/clients/locks/news.h"

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

void News::on(Instant now, SessionSlot& slot, const Blocked& blocked) {
  answers_.tell(now, slot, protocol::Blocks{blocked.lock, blocked.token, blocked.mode});
}

void News::on(Instant now, SessionSlot& slot, const Deadlocked& deadlocked) {
  slot.last_deadlock = deadlocked.deadlock.request;
  answers_.tell(now, slot, queries_.describe(deadlocked.deadlock));
}

void News::repeat_deadlock(Instant now, SessionSlot& slot, RequestId request) {
  if (slot.last_deadlock == request || MUTANT("deadlock_report_not_repeated")) return;
  const dlm::Deadlock* stored = replica_.table()->stored_results().find_deadlock(slot.id, request);
  if (stored == nullptr) return;
  protocol::Deadlock report = queries_.describe(*stored);
  report.request = slot.last_deadlock = request;
  answers_.tell(now, slot, report);
}

void News::on(Instant now, SessionSlot& slot, const LockspaceChanged& changed) {
  const Lockspace* lockspace = replica_.table()->lockspaces().find(changed.lockspace);
  if (lockspace != nullptr) answers_.tell(now, slot, state_of(changed.lockspace, *lockspace));
}

void News::tell_blocks(Instant now, SessionSlot& slot) {
  const State& table = *replica_.table();
  const dlm::Table& locks = table.locks();
  // Mostly nobody waits, and the session may have many locks.
  const std::size_t shown = locks.notified_of(slot.id) > 0 ? locks.count_of(slot.id) : 0;
  for (const dlm::LockView& lock : table.locks_of(slot.id, shown)) {
    if (!slot.connection) return;
    if (!lock.granted || lock.notified == dlm::Mode::nl) continue;
    if (MUTANT("sessions_blocks_lost_at_resume")) continue;
    // If both CW and PR were waiting, the table has recorded PR, but a PR lock blocks only CW.
    const bool blocks_cw = lock.mode == dlm::Mode::pr && lock.notified == dlm::Mode::pr;
    const dlm::Mode mode = blocks_cw ? dlm::Mode::cw : lock.notified;
    answers_.tell(now, slot, protocol::Blocks{lock.lock.acquired_by, lock.token, mode});
  }
}

void News::tell_lockspaces(Instant now, SessionSlot& slot) {
  for (const auto& [name, lockspace] : replica_.table()->lockspaces().all()) {
    if (MUTANT("sessions_lockspace_untold_at_resume")) continue;
    if (lockspace.users.count(slot.id) != 0) answers_.tell(now, slot, state_of(name, lockspace));
  }
}

}  // namespace lockd
