// `lockd init --recover`: turns the state directory of a survivor into that of a founder of a new
// cluster, which inherits the settings, the token ceiling and the lease [safety rule 73].
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "lockd/members/member_set.h"
#include "lockd/shell/config.h"

namespace lockd {

// `config` is that of the new cluster, whose tokens will also exceed `above`. The daemon must be
// stopped. This can be repeated, also after a crash. The result is a sentence for the user.
base::Result<std::string, std::string> recover_record(const Config& old, const Config& config,
                                                      std::uint64_t above);

// The last member set of the cluster from which this one was recovered, or null if it was not.
base::Result<MemberSetPtr, std::string> inherited_members(const Config& config);

}  // namespace lockd
