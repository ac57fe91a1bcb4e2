// `lockctl top`: a full-screen live view of the cluster, which runs until the user quits.
#pragma once

#include <string>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// Without a terminal, prints the view once.
base::Result<void, Failure> top(const std::string& socket, const std::string& lockspace);

}  // namespace tools::lockctl
