#include "lockd/clients/locks/waits.h"

#include <algorithm>
#include <chrono>

#include "base/check.h"
#include "base/mutant.h"

namespace lockd {

void Waits::begin(Instant now, SessionSlot& slot, RequestId request, WantedLock wanted) {
  end(slot, request);
  slot.waiting[request] = wanted;
  const auto view = replica_.table()->find_lock(slot.id, wanted.lock);
  if (!view || !view->waiting || view->request != request || view->patience == 0) return;
  const base::Duration end = now.boot + std::chrono::milliseconds(view->patience);
  slot.patience[request] = end;
  patience_.emplace(end, slot.id, request);
}

bool Waits::end(SessionSlot& slot, RequestId request) {
  const auto patience = slot.patience.find(request);
  if (patience != slot.patience.end()) {
    patience_.erase({patience->second, slot.id, request});
    slot.patience.erase(patience);
  }
  return slot.waiting.erase(request) != 0;
}

void Waits::end_all(SessionSlot& slot) {
  while (!slot.waiting.empty()) end(slot, slot.waiting.begin()->first);
}

void Waits::begin_again(const SessionSlot& slot) {
  if (MUTANT("sessions_patience_lost_at_resume")) return;
  for (const auto& [request, end] : slot.patience) patience_.emplace(end, slot.id, request);
}

std::optional<Waits::Due> Waits::poll_due(Instant now) {
  if (patience_.empty()) return std::nullopt;
  const auto [end, session, request] = *patience_.begin();
  if (end > now.boot) return std::nullopt;
  patience_.erase(patience_.begin());
  return Due{session, request};
}

std::optional<dlm::Deadlock> Waits::poll_deadlock(Instant now) {
  const State* table = replica_.table();
  return table != nullptr ? patrol_.search(now, table->locks()) : std::nullopt;
}

std::optional<base::Duration> Waits::next_timeout() const {
  std::optional<base::Duration> next;
  if (!patience_.empty()) next = std::get<base::Duration>(*patience_.begin());
  if (patrol_.due() && replica_.table() != nullptr) {
    next = next ? std::min(*next, *patrol_.due()) : patrol_.due();
  }
  return next;
}

std::size_t Waits::count(const SessionSlot& slot) const {
  std::size_t found = 0;
  for (const auto& [request, end] : slot.patience) {
    CHECK(slot.waiting.count(request) == 1);
    found += patience_.count({end, slot.id, request});
  }
  return found;
}

}  // namespace lockd
