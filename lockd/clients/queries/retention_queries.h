// Answers the queries about retaining lockspaces, failures and retained locks.
#pragma once

#include <cstdint>

#include "liblock/protocol/retention_messages.h"
#include "lockd/clients/access/access_rules.h"
#include "lockd/replica/replica.h"

namespace lockd {

// `clock_set` is the number of seconds by which the wall clock was set since the start.
liblock::protocol::Retention answer(const Replica& replica, const Reader& reader,
                                    std::int32_t clock_set,
                                    const liblock::protocol::RetentionQuery& query);
liblock::protocol::RetainedLocks answer(const Replica& replica, const Reader& reader,
                                        const liblock::protocol::RetainedLocksQuery& query);

}  // namespace lockd
