// Answers the queries about leases, and about the age of locks.
#pragma once

#include <cstdint>

#include "liblock/protocol/lease_messages.h"
#include "lockd/replica/replica.h"

namespace lockd {

// `clock_set` is the number of seconds by which the wall clock has been set since the start.
liblock::protocol::Leases answer(Instant now, const Replica& replica, std::int32_t clock_set,
                                 const liblock::protocol::LeasesQuery& query);
liblock::protocol::WaitTimes answer(Instant now, const Replica& replica,
                                    const liblock::protocol::WaitTimesQuery& query);
liblock::protocol::Ages answer(const Replica& replica, std::int32_t clock_set,
                               const liblock::protocol::AgesQuery& query);

}  // namespace lockd
