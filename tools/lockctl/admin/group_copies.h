// `lockctl groups` lists the copies of each group's state, waits for them, and gives them up.
#pragma once

#include <string>
#include <vector>

#include "liblock/reports/query.h"
#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

struct CopyList {
  std::vector<protocol::ListedCopy> copies;
};

std::string text_of(const CopyList& list);
std::string json_of(const CopyList& list);

// With a time to wait, this outlasts a restart of the daemon and a loss of its quorum.
base::Result<CopyList, Failure> list_copies(const GroupsOptions& options,
                                            const std::string& socket);

AdminResult give_up_copies(Query& query, const GiveUpOptions& options);

}  // namespace tools::lockctl
