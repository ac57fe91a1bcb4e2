// Sets up an agent, so that a machine outside the cluster can take locks. A member signs the
// certificate and writes the whole configuration, which is then installed on the machine. A member
// that lacks the cluster's certificate authority also creates or installs it here.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace tools::lockctl {

struct AgentReport {
  std::string name;          // Empty if only the certificate authority was installed.
  std::string file;          // The file that was written.
  std::int64_t expires = 0;  // The certificate's expiry, in Unix time.
  bool new_authority = false;
  bool started = false;
  bool changed = true;
  std::vector<std::string> said;  // As in SetupReport.
};

base::Result<AgentReport, Failure> set_up_agent(const AgentSetupOptions& options);

// Writes the configuration of this agent, and starts it.
base::Result<AgentReport, Failure> install_agent(const AgentSetupOptions& options,
                                                 const AgentPart& agent);

std::string text_of(const AgentReport& report);
std::string json_of(const AgentReport& report);

}  // namespace tools::lockctl
