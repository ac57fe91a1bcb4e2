// `lockctl top`: the cluster at a glance, on the whole terminal, until a key ends it.
#pragma once

#include <string>

#include "base/result.h"
#include "tools/lockctl/common/failure.h"

namespace tools::lockctl {

// Where no terminal is it prints once what it would show.
base::Result<void, Failure> top(const std::string& socket, const std::string& lockspace);

}  // namespace tools::lockctl
