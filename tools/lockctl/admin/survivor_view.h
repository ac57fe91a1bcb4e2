// Asks a survivor's daemon which other nodes it hears [safety rule 82].
#pragma once

#include "liblock/reports/query.h"
#include "lockd/admin/recovery_check.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// Whether the node's voting record has no room for another attempt [safety rule 20].
bool has_full_record(const MemberList& list);

// Listens for five seconds or one lease, whichever is longer, and fails at the first objection.
base::Result<void, Failure> listen_for_lost_nodes(Query& query, const lockd::RecoveryCheck& check);

}  // namespace tools::lockctl
