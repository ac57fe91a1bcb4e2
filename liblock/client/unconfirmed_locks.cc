#include "liblock/client/unconfirmed_locks.h"

#include <algorithm>

#include "base/mutant.h"

namespace liblock {

void UnconfirmedLocks::on_disconnected() {
  if (MUTANT("client_takes_rights_along")) return;
  for (const auto& [acquire, grant] : grants_.cached()) {
    if (!grant.under_right) continue;
    const bool ends_now = MUTANT("cached_lock_released_at_disconnect");
    deadlines_.try_emplace(acquire, ends_now ? Deadline() : session_.deadline());
  }
}

void UnconfirmedLocks::ask() {
  if (MUTANT("cached_lock_never_confirmed")) return;
  for (const auto& [acquire, deadline] : deadlines_) {
    connection_.send(protocol::ConfirmHold{acquire});
  }
}

void UnconfirmedLocks::on(const protocol::HoldSettled& settled) {
  Grant* grant = grants_.find(settled.acquire);
  if (grant == nullptr || !grant->under_right) return;
  if (settled.kept) {
    grant->under_right = false;
    deadlines_.erase(settled.acquire);
  } else {
    deadlines_.try_emplace(settled.acquire, session_.deadline());
  }
}

Duration UnconfirmedLocks::left(Instant now, RequestId acquire) const {
  const auto found = deadlines_.find(acquire);
  return found == deadlines_.end() ? Duration::max() : found->second.left(now);
}

Duration UnconfirmedLocks::least_left(Instant now) const {
  Duration least = Duration::max();
  for (const auto& [acquire, deadline] : deadlines_) {
    if (grants_.cached().contains(acquire)) least = std::min(least, deadline.left(now));
  }
  return least;
}

std::vector<RequestId> UnconfirmedLocks::take_expired(Instant now) {
  std::vector<RequestId> expired;
  for (auto at = deadlines_.begin(); at != deadlines_.end();) {
    const bool held = grants_.cached().contains(at->first);
    const bool live = at->second.live(now);
    if (held && !live) expired.push_back(at->first);
    at = held && live ? std::next(at) : deadlines_.erase(at);
  }
  return expired;
}

}  // namespace liblock
