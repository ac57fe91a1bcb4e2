#include "lockd/clients/sessions/losses.h"

#include <algorithm>
#include <utility>
#include <variant>

namespace lockd {

void Losses::on(Instant now, SessionSlot& slot, const liblock::protocol::LocksLost& reported) {
  slot.loss.on_loss_report(reported.count);
  const State* table = replica_.last_table();
  if (slot.loss_reported || table == nullptr) return;
  LostLocks lost{process_of(*table, slot.id)};
  for (const RequestId lock : reported.locks) {
    const auto view = table->find_lock(slot.id, lock);
    if (!view) continue;  // A cached lock may never have reached the table.
    lost.named.push_back(
        {base::text_of(view->on.lockspace), base::text_of(view->on.resource), view->token});
  }
  // The client's number is trusted only as far as it is plausible.
  lost.count = std::min<std::size_t>(reported.count,
                                     table->locks().count_of(slot.id) + reported.locks.size());
  lost.count = std::max(lost.count, lost.named.size());
  report(slot, std::move(lost), likely_cause(now, slot));
}

void Losses::on_run_out(Instant now, SessionSlot& slot) {
  if (slot.loss_reported || !slot.promised) return;
  report(slot, held_locks(slot), likely_cause(now, slot));
}

void Losses::on_session_lost(SessionSlot& slot, std::string_view cause) {
  if (slot.loss_reported) return;
  LostLocks lost = held_locks(slot);
  // The table may have freed them already, or may have started cold.
  if (lost.count == 0) lost.count = slot.times.held.size();
  if (lost.count == 0) ++statistics_.sessions_lost;
  report(slot, std::move(lost), cause);
}

LostLocks Losses::held_locks(const SessionSlot& slot) const {
  const State* table = replica_.last_table();
  if (table == nullptr || table->locks().count_of(slot.id) == 0) return {};
  LostLocks held = granted_locks_of(*table, slot.id);

  // The client does not rely on a grant that it has not heard of, or has released.
  const auto leave_out = [&](RequestId request) {
    if (held.count == 0) return;
    const auto view = table->find_lock(slot.id, request);
    if (!view || !view->granted) return;
    --held.count;
    std::erase_if(held.named, [&](const auto& lock) { return lock.token == view->token; });
  };
  for (const auto& [request, since] : slot.times.asked) leave_out(request);
  for (const auto& [request, body] : slot.unanswered) {
    if (const auto* release = std::get_if<Release>(&body)) leave_out(release->lock);
  }
  return held;
}

std::string_view Losses::likely_cause(Instant now, const SessionSlot& slot) const {
  if (replica_.table() == nullptr || replica_.lease_left(now) < config_.lease / 2)
    return "this node had no quorum, so it could not renew the lease";
  return slot.connection ? "the lease was not renewed in time"
                         : "the connection broke, and the program did not return in time";
}

void Losses::report(SessionSlot& slot, LostLocks lost, std::string_view cause) {
  if (lost.count == 0) return;
  slot.loss_reported = true;
  ++statistics_.sessions_lost;
  statistics_.locks_lost += lost.count;
  if (const State* table = replica_.last_table()) lost.cause = revocation_of(*table, slot.id);
  if (lost.cause.empty()) lost.cause = cause;
  connections_.report(std::move(lost));
}

}  // namespace lockd
