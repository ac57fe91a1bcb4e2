#include "liblock/client/succession.h"

#include <algorithm>

#include "liblock/client/holders.h"

namespace liblock {
namespace {

bool can_lead(const auto& lock) {
  return lock.mode == protocol::Mode::ex && holder_kind(lock) == HolderKind::program;
}

}  // namespace

void Succession::elect(const auto& lock, std::uint32_t since) {
  now_.leader = ElectedLeader{lock.command, lock.node, lock.pid, lock.uid, lock.token, since};
  highest_ = std::max(highest_, lock.token);
  session_ = lock.session;
  request_ = lock.request;
}

void Succession::take(const protocol::ShowPage& snapshot) {
  now_.stale = needs_snapshot_ = snapshot.stale;
  if (snapshot.stale) return;
  now_ = {};
  for (const protocol::ShowLock& lock : snapshot.locks) {
    if (lock.granted && can_lead(lock)) elect(lock, lock.since);
  }
}

void Succession::take(const protocol::LockWatched& event) {
  using protocol::WatchedEvent;
  if (needs_snapshot_) return;
  const bool holds = event.event == WatchedEvent::granted || event.event == WatchedEvent::converted;
  if (holds && can_lead(event)) {
    if (event.token > highest_) elect(event, event.second);
  } else if (holds || event.event == WatchedEvent::released) {
    if (event.session == session_ && event.request == request_) now_.leader.reset();
  }
}

void Succession::take(const protocol::QuorumWatched& event) {
  if (!event.primary) now_.stale = needs_snapshot_ = true;
}

const Leadership& Succession::evaluate(bool has_lease) {
  if (!has_lease) {
    now_ = Leadership::not_known();
    needs_snapshot_ = true;
  }
  return now_;
}

}  // namespace liblock
