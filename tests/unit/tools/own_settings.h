// The settings of the machine for which tests write a configuration.
#pragma once

#include "tools/lockctl/setup/cluster_file.h"

namespace tools::lockctl {

inline const OwnPart kOwn = {4, "key", "/var/lib/lockd", "/run/lockd/lockd.sock"};

}  // namespace tools::lockctl
