// `lockctl lockspace leave` and `lockctl lockspace chmod`.
#pragma once

#include <string>

#include "tools/lockctl/admin/report.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

AdminResult leave_lockspace(const LeaveLockspaceOptions& options, const std::string& socket);
AdminResult chmod_lockspace(const ChmodLockspaceOptions& options, const std::string& socket);

}  // namespace tools::lockctl
