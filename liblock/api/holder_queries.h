// The blocking queries about leaders and busy jobs that lockctl and the language bindings share.
// They gather the facts, and liblock/client/ decides. Errors are those of enum lock_error.
#pragma once

#include <liblock/lock.h>

#include <functional>
#include <string>

#include "base/result.h"
#include "liblock/client/busy_check.h"
#include "liblock/client/succession.h"

namespace liblock {

struct QualifiedName {
  std::string lockspace;
  std::string name;
};

// Returns whether somebody else has the job, after a request for its lock has failed.
base::Result<bool, int> confirm_busy(lock_client* client, const QualifiedName& job,
                                     BusyCheck& check);

// Returns a confirmed or an unknown result. It waits up to 2 s for a change of the ring to end.
base::Result<Leadership, int> find_leader(lock_client* client, const QualifiedName& election);

// Calls `report` after each event and at short intervals, whether or not anything has changed.
// Returns 0 when that returns false. `stop` is as in lock_watch_options.
int watch_leader(lock_client* client, const QualifiedName& election,
                 const std::function<bool(const Leadership&)>& report, const int* stop = nullptr);

}  // namespace liblock
