// The ring member's counters, under the names that "lockctl status" and the metrics show.
#pragma once

#include <vector>

#include "evs/net/member.h"
#include "lockd/clients/queries/queries.h"

namespace lockd {

void add_counters(const evs::net::Member& member,
                  std::vector<liblock::protocol::Counter>& counters);

}  // namespace lockd
