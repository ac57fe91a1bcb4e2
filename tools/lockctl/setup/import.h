// Writes the configuration of lockd for a cluster that corosync runs, and says what of that could
// not be taken over. It changes nothing of corosync.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "tools/lockctl/common/failure.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/setup/corosync_file.h"

namespace tools::lockctl {

struct ImportReport {
  std::string configuration;
  std::string file;  // It was written there; empty: nowhere.
  std::uint32_t node = 0;
  bool guessed = false;  // Nobody has said which node it is for, and this machine is none of them.
  std::vector<LeftOut> left_out;
};

base::Result<ImportReport, Failure> import_corosync(const ImportOptions& options);

// Finds this machine by its name, as corosync does, or else by its addresses. Returns 0 if it is
// none of the nodes.
std::uint32_t node_here(const std::vector<ClusterNode>& nodes);

std::string text_of(const ImportReport& report);
std::string json_of(const ImportReport& report);

}  // namespace tools::lockctl
