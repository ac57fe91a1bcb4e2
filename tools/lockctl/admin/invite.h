// `lockctl invite`, and `lockctl setup --invite`: create the tokens with which machines join.
#pragma once

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

AdminResult invite(const InviteOptions& options);

// Adds a token for each other node of the new cluster to the report, unless it has been founded.
base::Result<SetupReport, Failure> invite_founders(const SetupOptions& options, SetupReport report);

}  // namespace tools::lockctl
