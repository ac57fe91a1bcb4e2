// Lets a machine outside the ring take locks. A member signs its certificate and writes its whole
// configuration; on the machine that file is put into its place. A member that lacks the authority
// of its cluster makes or takes it here too.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "tools/lockctl/common/failure.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace tools::lockctl {

struct AgentReport {
  std::string name;          // Of the agent; empty: none, but a member has the authority now.
  std::string file;          // That was written.
  std::int64_t expires = 0;  // The certificate, in seconds since 1970.
  bool new_authority = false;
  bool started = false;
  bool changed = true;
  std::vector<std::string> said;  // As of SetupReport.
};

base::Result<AgentReport, Failure> set_up_agent(const AgentSetupOptions& options);

// Writes the configuration of this agent, and starts it.
base::Result<AgentReport, Failure> install_agent(const AgentSetupOptions& options,
                                                 const AgentPart& agent);

std::string text_of(const AgentReport& report);
std::string json_of(const AgentReport& report);

}  // namespace tools::lockctl
