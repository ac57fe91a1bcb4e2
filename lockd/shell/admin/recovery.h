// `lockd init --recover`: turns the state directory of a survivor into that of a founder of a new
// cluster, which inherits the settings, the token ceiling and the lease [safety rule 73].
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "lockd/members/ancestry.h"
#include "lockd/record/record.h"
#include "lockd/shell/config.h"

namespace lockd {

// `config` is that of the new cluster, whose tokens will also exceed `above`. The daemon must be
// stopped. This can be repeated, also after a crash. The result is a sentence for the user.
base::Result<std::string, std::string> recover_record(const Config& old, const Config& config,
                                                      std::uint64_t above);

// This node's last record in the cluster from which this one was recovered, or an empty record.
base::Result<Record, std::string> inherited_record(const Config& config);

// The result is empty unless this node is a survivor.
base::Result<Ancestry, std::string> read_ancestry(const Config& config);

}  // namespace lockd
