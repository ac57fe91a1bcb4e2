// Locks as a daemon shows them, made by hand.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "liblock/reports/showing.h"

namespace liblock::reports {

// Of session and pid `id`, on the node of the same number.
inline ShownLock holder(std::uint32_t id, base::LockMode mode) {
  ShownLock lock;
  lock.granted = true;
  lock.mode = mode;
  lock.token = protocol::Token{100 + id};
  lock.session = protocol::SessionId{id};
  lock.node = protocol::NodeId{id};
  lock.pid = id;
  lock.uid = 1000;
  lock.command = "p" + std::to_string(id);
  lock.since = 1000;
  lock.now = 1005;
  return lock;
}

inline ShownLock converter(std::uint32_t id, base::LockMode mode, base::LockMode wants,
                           std::uint32_t position) {
  ShownLock lock = holder(id, mode);
  lock.waiting = true;
  lock.wants = wants;
  lock.position = position;
  return lock;
}

inline ShownLock waiter(std::uint32_t id, base::LockMode wants, std::uint32_t position) {
  ShownLock lock = converter(id, wants, wants, position);
  lock.granted = false;
  lock.token = protocol::Token{0};
  return lock;
}

inline Showing showing(std::vector<ShownLock> locks) {
  Showing showing;
  showing.lockspace = "default";
  showing.name = "jobs";
  showing.locks = std::move(locks);
  return showing;
}

}  // namespace liblock::reports
