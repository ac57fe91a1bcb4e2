// Connects, asks for a lock and waits for it, as patiently as `lockctl run` was told to be.
#pragma once

#include <liblock/request.h>

#include <optional>
#include <string>

#include "base/result.h"
#include "base/time.h"
#include "liblock/reports/client.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// The reason of a failure if only the background processes of an earlier run hold the lock.
inline constexpr const char* kHeldByBackground = "background_processes";

struct Wanted {
  std::string socket;
  std::string lockspace;  // Empty: "default".
  std::string name;
  std::string holder;  // What people see as the holder.
  lock_mode mode = LOCK_MODE_EX;

  // None: for our turn without end, but for a daemon or a quorum no longer than the lease,
  // or than kPatience (patience.h) if that is longer. 0: only briefly for a daemon or a quorum, and
  // for old leases to expire. Else so long for all of it.
  std::optional<base::Duration> wait;

  // How long other machines keep the lock for the same job. A request with a `wait` of 0 must not
  // outwait them.
  std::optional<base::Duration> hold_at_least;

  // Tell a person what is waited for, when it takes a while.
  bool tell = false;

  unsigned flags = 0;  // Of enum lock_request_flag.
  unsigned slots = 0;  // Of a semaphore.
  LeaseOption lease{};
  base::Range range{};
  bool recovery = false;
  bool tell_failures = false;    // Such a wait may never end, so it is worth a line in a log too.
  bool tell_background = false;  // The same for a wait for the background processes of another run.

  std::string lockspace_name() const { return lockspace.empty() ? "default" : lockspace; }
};

struct Held {
  Client client;
  lock_grant grant{};
  lock_outcome outcome{};  // How it was granted, and the value, if it was read.
  std::string socket;

  // Says who has revoked the lock. The result is empty if it was not revoked.
  std::string revocation() const;

  // Whether the lockspace retains the locks of dead writers, or the daemon does not answer. A close
  // would free such a lock, so lockctl must exit without one if the work has died.
  bool may_retain_dead_writer(const Wanted& wanted) const;
};

// Returns the result of Held::revocation(), or "the lock was lost" if that is empty.
std::string loss_text(const std::string& revocation);

base::Result<Held, Failure> acquire(const Wanted& wanted);

}  // namespace tools::lockctl
