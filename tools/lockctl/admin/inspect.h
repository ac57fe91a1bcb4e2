// Asks the daemon of a member to examine its own machine.
#pragma once

#include <vector>

#include "lockd/admin/inspection.h"
#include "tools/lockctl/admin/tunnel.h"

namespace tools::lockctl {

// The tunnel must be open. The node also looks up `accounts`.
inline base::Result<lockd::Inspection, Failure> inspect_node(
    Tunnel& tunnel, const std::vector<lockd::SystemAccount>& accounts = {}) {
  lockd::AdminOperation operation;
  operation.kind = lockd::AdminOperation::Kind::inspect;
  operation.inspection = encode(lockd::InspectionRequest{accounts});
  if (const auto done = tunnel.execute(operation); !done) return base::error(done.error());
  auto facts = lockd::decode_inspection(tunnel.state().inspection);
  if (!facts)
    return base::error(
        Failure{kUnavailable, "the report is malformed, or comes from a newer version"});
  return std::move(*facts);
}

}  // namespace tools::lockctl
