#include "lockd/state/limit_advice.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "lockd/state/barrier_uses.h"

namespace lockd {
namespace {

using liblock::protocol::BarrierUse;
using User = std::pair<base::NodeId, std::uint32_t>;

std::string heaviest_user(const State& table) {
  std::map<User, std::size_t> locks;
  for (const auto& [id, session] : table.sessions()) {
    locks[{session.at.node, session.uid}] += table.locks().count_of(id);
  }
  const auto most = std::max_element(
      locks.begin(), locks.end(), [](const auto& a, const auto& b) { return a.second < b.second; });
  if (most == locks.end()) return "nobody";
  const auto& [user, count] = *most;
  return "user " + std::to_string(user.second) + " on node " + base::to_string(user.first) +
         " has the most, " + std::to_string(count);
}

std::string shared_by_all(const BarrierUse& use) {
  constexpr const char* kNames[] = {"barriers", "participant places at barriers",
                                    "bytes of barrier values"};
  std::string text = "the cluster allows " + std::to_string(use.most) + " " +
                     kNames[base::value(use.limit)] + ", and " + std::to_string(use.taken) +
                     " are in use";
  if (use.user) {
    text += "; user " + std::to_string(use.user->uid) + " on node " +
            base::to_string(use.user->node) + " has the most, about " + std::to_string(use.own);
  }
  return text + ". Wait until some are free";
}

}  // namespace

std::string LimitAdvice::on_locks(Instant now, const State& table) {
  const dlm::Limits& limits = table.limits().locks;
  const std::string& heaviest = locks_.of(now, [&] { return heaviest_user(table); });
  return "the cluster has " + std::to_string(table.locks().locks()) + " locks out of " +
         std::to_string(limits.locks) + ", and the rest are reserved for users with fewer locks; " +
         heaviest + ". Release some";
}

std::string LimitAdvice::on_barriers(Instant now, const State& table) {
  return barriers_.of(now, [&]() -> std::string {
    const auto uses = barrier_uses_of(table);
    if (uses.empty()) {
      return "a session can wait at " +
             std::to_string(table.limits().barriers.outcomes_per_session) +
             " barriers at a time; wait for some of them first";
    }
    return shared_by_all(uses.front());
  });
}

std::string LimitAdvice::on_lockspaces(const State& table) {
  const LockspaceLimits& limits = table.limits().lockspaces;
  return "a session can use at most " + std::to_string(limits.per_session) +
         " explicitly created lockspaces, and the cluster can have " +
         std::to_string(limits.lockspaces) + " of them; leave some";
}

}  // namespace lockd
