// Fetches the locks of one resource, with their ranges.
#pragma once

#include <liblock/lock.h>

#include <cstdint>
#include <functional>

#include "liblock/protocol/messages.h"

namespace liblock {

// Passes each page to `visit`, until that returns something other than 0. Returns that value, or an
// enum lock_error. If `holders` gives the number of holders, only their first page is fetched.
int visit_lock_pages(lock_client* client, protocol::LocksQuery question,
                     const std::function<int(protocol::LocksPage&)>& visit,
                     std::uint32_t holders = 0);

}  // namespace liblock
