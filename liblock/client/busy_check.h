// Decides whether a refused job may be skipped. The cluster also refuses locks while it waits for
// old leases to expire, and if all machines took that for a running job, nobody would run it.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "liblock/client/holders.h"

namespace liblock {

// One object serves all attempts to start one job. After each refusal, the caller queries the lock
// and calls is_busy(). If the result is false, it tries again or reports an outage.
class BusyCheck {
 public:
  static constexpr std::chrono::milliseconds kRetryInterval{100};

  // A caller whose request is still queued names its session, because it may be the holder by now.
  explicit BusyCheck(std::optional<protocol::SessionId> own = std::nullopt) : own_(own) {}

  bool is_busy(const protocol::ShowPage& page) const {
    return !page.stale &&
           std::ranges::any_of(page.locks, [this](const auto& lock) { return has_job(lock); });
  }

  // This is for a caller that may take the lock but not read it. The refusal counts if the cluster
  // was waiting for no lease both before and after it, so the first call always returns false.
  bool is_busy(const protocol::Status& status) {
    const bool settled = status.primary && status.state != "cold" && status.orphaned == 0;
    return std::exchange(was_settled_, settled) && settled;
  }

 private:
  bool has_job(const protocol::ShowLock& lock) const {
    const HolderKind kind = holder_kind(lock);
    if (kind != HolderKind::program) return kind == HolderKind::minimum_hold;
    // A program whose node has failed either resumes its session or loses the lock within a lease.
    const bool is_expiring = lock.orphaned && !lock.orphan;
    return lock.granted && lock.mode != protocol::Mode::nl && !is_expiring && lock.session != own_;
  }

  std::optional<protocol::SessionId> own_;
  bool was_settled_ = false;
};

}  // namespace liblock
