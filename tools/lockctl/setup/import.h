// Converts a corosync configuration into a lockd configuration, and reports the settings that could
// not be imported. It does not change corosync.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/setup/corosync_file.h"

namespace tools::lockctl {

struct ImportReport {
  std::string configuration;
  std::string file;  // The output file, or empty if none was written.
  std::uint32_t node = 0;
  bool guessed = false;  // No node was specified, and this machine is not one of the nodes.
  std::vector<LeftOut> left_out;
};

base::Result<ImportReport, Failure> import_corosync(const ImportOptions& options);

// Finds this machine by its name, as corosync does, or else by its addresses. Returns 0 if it is
// not one of the nodes.
std::uint32_t node_here(const std::vector<ClusterNode>& nodes);

std::string text_of(const ImportReport& report);
std::string json_of(const ImportReport& report);

}  // namespace tools::lockctl
