// `lockctl callers`: the tokens, the port and the authorities of the lock API.
#pragma once

#include <string>
#include <vector>

#include "lockd/admin/caller_command.h"
#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/ask/changes.h"

namespace tools::lockctl {

// The remarks go to standard error, so that the lines can be saved or evaluated.
struct CallersReport : AdminReport {
  std::vector<std::string> remarks;
};

base::Result<CallersReport, Failure> manage_callers(Query& query, const CallersOptions& options);

// Returns what the node has stored, even without a majority.
base::Result<protocol::CallerList, Failure> stored_callers(Query& query);

base::Result<lockd::CallerCommand::Success, Failure> change_callers(Query& query,
                                                                    lockd::CallerPlan plan,
                                                                    base::Duration wait);

// Returns "billing (3fa94c10), cron (77b0d2e1)".
std::string describe_tokens(const std::vector<base::CallerToken>& tokens);

}  // namespace tools::lockctl
