// The part of lockd/state/state.h that limits each user's share of common resources.
#include "base/mutant.h"
#include "lockd/state/shares.h"
#include "lockd/state/state.h"

namespace lockd {
namespace {

constexpr std::uint32_t kRoot = 0;

}  // namespace

std::size_t State::sessions_per_user(std::uint32_t uid) const {
  const std::size_t usual = limits_.sessions.sessions_per_user_max;
  const std::uint32_t wanted = membership_.in_force->settings.sessions_per_user;
  const std::size_t most = wanted == 0 ? usual : wanted;
  return uid >= kFirstUidOfAgents ? kUsersOfAgent * most : most;
}

bool State::lets_lock(const Session& session, std::size_t more) const {
  if (MUTANT("shares_of_locks_ignored")) return true;
  return lets_take(limits_.locks.locks, locks_.locks(), more, session.uid == kRoot, [&] {
    std::size_t own = holds_.count_of(session.at.node, session.uid);
    for (const SessionId id : sessions_.of_user(session.at.node, session.uid)) {
      ++work_.others;
      own += locks_.count_of(id);
    }
    for (const SessionId id : sessions_.failures_of_user(session.at.node, session.uid)) {
      ++work_.others;
      own += MUTANT("retention_is_free_of_charge") ? 0 : locks_.count_of(id);
    }
    return own;
  });
}

bool State::lets_fail(const Session& session) const {
  return lets_take(Failures::kFailuresMax, failures_.all().size(), 1, session.uid == kRoot,
                   [&] { return sessions_.failures_of_user(session.at.node, session.uid).size(); });
}

bool State::lets_open(base::NodeId node, std::uint32_t uid) const {
  const std::size_t own = sessions_.of_user(node, uid).size();
  const std::size_t all = sessions_.of_clients();
  if (own >= sessions_per_user(uid)) return false;
  return lets_take(limits_.sessions.sessions_max, all, 1, uid == kRoot, [&] { return own; });
}

}  // namespace lockd
