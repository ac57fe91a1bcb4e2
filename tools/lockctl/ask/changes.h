// Changes the members, access rules, bans, marks and fencing tokens of a running cluster.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "liblock/reports/query.h"
#include "tools/lockctl/ask/reports.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

// Receives a description of each stage of a change.
using Progress = std::function<void(const std::string&)>;

// These repeat their request until the change is done, is refused or times out.
base::Result<MembersChanged, Failure> apply_change(Query& query, ChangeMembersOptions options,
                                                   const Progress& progress);
base::Result<MembersChanged, Failure> apply_change(Query& query, const ChangeRulesOptions& options,
                                                   const Progress& progress);
base::Result<MembersChanged, Failure> apply_change(Query& query, const BanOptions& options,
                                                   const Progress& progress);
base::Result<MembersChanged, Failure> apply_change(Query& query, const RaiseTokensOptions& options,
                                                   const Progress& progress);
base::Result<MembersChanged, Failure> apply_change(Query& query, const RetainOptions& options,
                                                   const Progress& progress);
base::Result<MembersChanged, Failure> apply_change(Query& query,
                                                   const protocol::RestoreSettings& settings,
                                                   const Progress& progress);

// Sends the request once, and does not wait for the outcome.
base::Result<protocol::ChangeAnswer, Failure> propose_change(Query& query,
                                                             const ChangeMembersOptions& options);

// Returns the rules after this change, or the reason why the change is invalid.
base::Result<std::vector<base::AccessRule>, std::string> changed(
    std::vector<base::AccessRule> rules, const ChangeRulesOptions& change);

}  // namespace tools::lockctl
