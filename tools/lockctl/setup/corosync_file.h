// What a corosync.conf says, and what of it a cluster of Ringlock can use: its nodes, and each
// setting that has no counterpart, with what to do instead. Pure. The grammar is that of
// corosync.conf(5).
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/result.h"
#include "tools/lockctl/setup/cluster_file.h"
#include "tools/lockctl/setup/corosync_options.h"

namespace tools::lockctl {

struct CorosyncSetting {
  std::string section;   // "totem.interface"; empty: it stands in none.
  std::size_t part = 0;  // There can be several sections of a name: a number for each.
  std::string key;
  std::string value;
  std::size_t line = 0;

  std::string full() const { return section.empty() ? key : section + "." + key; }
};

using CorosyncSettings = std::vector<CorosyncSetting>;

// In the order of the file. Errors say in which line it is wrong, and what to do.
base::Result<CorosyncSettings, std::string> read_corosync(std::string text);

tl::unexpected<std::string> wrong_in(std::size_t line, const std::string& what);

// Settings for which one sentence holds.
struct LeftOut {
  std::vector<std::string> keys;  // "totem.token"
  std::string why;                // And what to do instead.
};

struct CorosyncCluster {
  std::string name;
  std::string uuid;                // The same for each file with this name and these nodes.
  std::vector<ClusterNode> nodes;  // By id.
  bool debug = false;              // The log is to have all.
  std::vector<LeftOut> left_out;
  CorosyncOptions options;
  std::vector<std::uint16_t> corosync_ports;  // One for each address of a node.
};

// The same text always gives the same uuid.
std::string uuid_of_text(const std::string& text);

base::Result<CorosyncCluster, std::string> cluster_of(const CorosyncSettings& settings);

}  // namespace tools::lockctl
