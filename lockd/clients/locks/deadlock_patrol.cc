#include "lockd/clients/locks/deadlock_patrol.h"

#include <algorithm>
#include <chrono>

#include "base/mutant.h"

namespace lockd {
namespace {

// A deadlock of many is no matter of milliseconds, and most waits end by themselves.
constexpr base::Duration kFirst = std::chrono::milliseconds(20);

// One look takes half a microsecond at most.
constexpr base::Duration kRestForEachLook = std::chrono::microseconds(10);

}  // namespace

void DeadlockPatrol::add(Instant now, const dlm::Wait& wait, std::uint32_t uid) {
  if (MUTANT("users_share_deadlock_searches")) uid = 0;
  const auto own = waits_.find(uid);
  if (own != waits_.end() && own->second.size() >= kWaitsMax) return;
  if (!pending_.emplace(wait.lock.session, wait.request).second) return;
  if (waits_.empty()) next_ = std::max(next_, now.boot + kFirst);
  waits_[uid].push_back(wait);
}

std::optional<base::Duration> DeadlockPatrol::due() const {
  return waits_.empty() ? std::nullopt : std::optional(next_);
}

std::optional<dlm::Deadlock> DeadlockPatrol::search(Instant now, const dlm::Table& table) {
  if (waits_.empty() || now.boot < next_) return std::nullopt;
  auto turn = waits_.upper_bound(last_user_);
  if (turn == waits_.end()) turn = waits_.begin();
  last_user_ = turn->first;
  const dlm::Wait wait = turn->second.front();
  turn->second.pop_front();
  if (turn->second.empty()) waits_.erase(turn);
  pending_.erase({wait.lock.session, wait.request});
  std::size_t looks = kLooksMax;
  dlm::Deadlock found;
  const dlm::Searched searched = table.search(wait, looks, found);
  next_ = now.boot + std::max(kFirst, static_cast<int>(kLooksMax - looks) * kRestForEachLook);
  if (searched != dlm::Searched::deadlock) return std::nullopt;
  // Until the order has heard of it the ring may open by itself, and another one be there.
  if (!MUTANT("patrol_searches_once")) add(now, wait, last_user_);
  return found;
}

}  // namespace lockd
