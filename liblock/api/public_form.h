// Converts the daemon's replies to the types of the public headers.
#pragma once

#include <liblock/lock.h>
#include <liblock/lockspace.h>
#include <liblock/query.h>
#include <liblock/request.h>

#include <algorithm>
#include <cstring>
#include <string>
#include <vector>

#include "liblock/api/arguments.h"
#include "liblock/api/copy_text.h"
#include "liblock/protocol/lock_messages.h"

namespace liblock {

// The result points into `text`.
inline lock_bytes bytes_of(const std::string& text) {
  return {text.c_str(), text.size()};
}

inline lock_mode mode_of(protocol::Mode mode) {
  return static_cast<lock_mode>(mode);
}

inline std::vector<lock_lockspace_member> members_of(
    const std::vector<protocol::LockspaceMember>& from) {
  std::vector<lock_lockspace_member> members;
  members.reserve(from.size());
  for (const protocol::LockspaceMember& member : from) {
    members.push_back({base::value(member.node), member.slot});
  }
  return members;
}

// ---- The steps of a deadlock ----

inline lock_deadlock_lock deadlock_lock_of(const protocol::LockRef& from) {
  lock_deadlock_lock lock{};
  lock.session = base::value(from.session);
  lock.id = base::value(from.acquire);
  lock.node = base::value(from.node);
  lock.pid = from.pid;
  copy_text(from.command, lock.command, sizeof lock.command);
  return lock;
}

inline lock_deadlock_step deadlock_step_of(const protocol::DeadlockStep& from) {
  lock_deadlock_step step{};
  step.size = sizeof step;
  step.waits = deadlock_lock_of(from.waits);
  step.wants = static_cast<lock_mode>(from.wants);
  step.blocker = deadlock_lock_of(from.blocker);
  step.has = static_cast<lock_mode>(from.has);
  copy_text(from.lockspace, step.lockspace, sizeof step.lockspace);
  step.name_len = from.resource.size();
  copy_text(from.resource, step.name, sizeof step.name);
  return step;
}

// Copies up to `count` steps into an array whose first element gives the element size. Returns the
// total number of steps, or LOCK_ERROR_INVALID.
inline int copy_steps(const std::vector<protocol::DeadlockStep>& from, lock_deadlock_step* steps,
                      std::size_t count) {
  if (count > 0 && (steps == nullptr || steps->size < sizeof(size_t))) return LOCK_ERROR_INVALID;
  const std::size_t size = count > 0 ? steps->size : 0;
  for (std::size_t i = 0; i < std::min(count, from.size()); ++i) {
    auto* to = reinterpret_cast<char*>(steps) + i * size;
    std::memcpy(to, &size, sizeof size);
    write_sized(deadlock_step_of(from[i]), to);
  }
  return static_cast<int>(from.size());
}

}  // namespace liblock
