#include "lockd/clients/locks/missed_result.h"

#include "base/mutant.h"

namespace lockd {
namespace {

// The lock does not show whether it was demoted while it waited. Assuming so is safe, because the
// program then only reads its data again.
Reply grant_from_lock(const State& table, const dlm::LockView& lock, RequestId request,
                      dlm::Mode wanted) {
  Reply grant{request, Status::granted, lock.mode, lock.token};
  if (lock.mode != wanted) grant.notes |= base::grant_note::other_mode;
  if ((lock.flags & base::lock_flag::demote_on_deadlock) != 0 && request != lock.lock.acquired_by)
    grant.notes |= base::grant_note::demoted;
  if ((lock.flags & base::lock_flag::value_block) != 0) {
    const auto resource = table.locks().find(lock.on);
    grant.value = resource->value != nullptr ? *resource->value : dlm::ValueBlock{};
    if (resource->value_invalid) grant.notes |= base::grant_note::value_invalid;
  }
  return grant;
}

}  // namespace

Reply missed_result(const State& table, SessionId session, RequestId request, WantedLock wanted) {
  if (const Reply* stored = table.stored_results().find(session, request)) return *stored;
  const auto lock = table.find_lock(session, wanted.lock);
  if (lock && lock->waiting && lock->request == request) {
    const bool lies = MUTANT("sessions_waiting_told_granted");
    return {request, lies ? Status::granted : Status::queued, lock->mode, lock->token};
  }
  if (lock && lock->granted) return grant_from_lock(table, *lock, request, wanted.mode);
  return {request, Status::already_answered};
}

}  // namespace lockd
