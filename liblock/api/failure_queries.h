// Reads failures and their locks from the daemon, page by page, and waits for them. Each function
// returns 0, an enum lock_error, or the nonzero value with which its callback has stopped it.
#pragma once

#include <liblock/recovery.h>

#include <cstdint>
#include <functional>
#include <string>

#include "base/result.h"
#include "liblock/api/client.h"

namespace liblock {

// Visits the failures with ids above `after`. An empty `lockspace` selects all lockspaces.
int visit_failures(lock_client* client, const std::string& lockspace, std::uint64_t after,
                   const std::function<int(const lock_failure&)>& visit);

base::Result<lock_failure, int> find_failure(lock_client* client, const std::string& lockspace,
                                             std::uint64_t id);

int visit_retained_locks(lock_client* client, const lock_failure& failure,
                         const std::function<int(const lock_retained&)>& visit);

// Gets the marks and the fencing ticket, but no failures.
int read_retention(lock_client* client, const std::string& lockspace,
                   protocol::Retention& retention);

// Repeats `attempt` while it returns TIMEOUT, or the daemon or the quorum is unavailable.
int retry_until_available(lock_client* client, const Waiting& how,
                          const std::function<int()>& attempt);

}  // namespace liblock
