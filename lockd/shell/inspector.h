// Collects the facts about this node for `lockctl doctor`, which judges them.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "evs/net/keyring.h"
#include "lockd/admin/inspection.h"
#include "lockd/clients/queries/queries.h"
#include "lockd/shell/config.h"

namespace lockd {

// Answers an encoded InspectionRequest for the daemon that runs with `config` and `keys`. It blocks
// on the disk and on name services, so it must not run in the thread of the ring.
base::Result<Inspection, std::string> inspect_machine(const Config& config,
                                                      const evs::net::Keyring& keys,
                                                      std::string_view request);

// Adds the time, the counters and the links. It does not block.
Inspection with_live_state(Inspection inspection, const Queries& queries);

}  // namespace lockd
