// Parses a corosync.conf, with the grammar of corosync.conf(5). The result has the nodes, and
// advice for each setting that has no Ringlock equivalent. These functions are pure.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/result.h"
#include "tools/lockctl/setup/cluster_file.h"
#include "tools/lockctl/setup/corosync_options.h"

namespace tools::lockctl {

struct CorosyncSetting {
  std::string section;   // Such as "totem.interface"; empty at the top level.
  std::size_t part = 0;  // Distinguishes sections that have the same name.
  std::string key;
  std::string value;
  std::size_t line = 0;

  std::string full() const { return section.empty() ? key : section + "." + key; }
};

using CorosyncSettings = std::vector<CorosyncSetting>;

// Returns the settings in file order. An error gives the line and says what to do.
base::Result<CorosyncSettings, std::string> read_corosync(std::string text);

std::unexpected<std::string> wrong_in(std::size_t line, const std::string& what);

// Settings that share one explanation.
struct LeftOut {
  std::vector<std::string> keys;  // "totem.token"
  std::string why;                // Includes what to do instead.
};

struct CorosyncCluster {
  std::string name;
  std::string uuid;                // The same for each file with this name and these nodes.
  std::vector<ClusterNode> nodes;  // Sorted by id.
  bool debug = false;              // Debug logging is enabled.
  std::vector<LeftOut> left_out;
  CorosyncOptions options;
  std::vector<std::uint16_t> corosync_ports;  // One for each address of a node.
};

// The same text always gives the same uuid.
std::string uuid_of_text(const std::string& text);

base::Result<CorosyncCluster, std::string> cluster_of(const CorosyncSettings& settings);

}  // namespace tools::lockctl
