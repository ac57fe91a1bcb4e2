// What `corosync-cfgtool -R` does: it runs `lockctl corosync reload` in the caller's name.
#pragma once

#include "liblock/corosync/nodes.h"

namespace corosync {

// The function of corosync returns only a code, so the reason for a refusal goes to standard error.
cs_error_t reload_configuration(NodesHandle& handle);

}  // namespace corosync
