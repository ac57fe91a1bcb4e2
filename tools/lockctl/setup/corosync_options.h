// The time-outs, the quorum options and the key of a corosync.conf. These functions are pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools::lockctl {

struct CorosyncSetting;

struct CorosyncOptions {
  // In milliseconds. The last two follow from the first two.
  std::int64_t token = 3000;
  std::int64_t consensus = 0;
  std::int64_t lease = 0;
  std::int64_t persist = 0;

  bool two_node = false;
  bool wait_for_all = false;
  std::int64_t config_version = 0;

  std::string cluster_uuid;
  std::string key_file;  // If both are empty, the key is in "authkey" beside the file.
  std::string key;
};

// The error names the line.
base::Result<CorosyncOptions, std::string> options_in(const std::vector<CorosyncSetting>& settings);

// The tables [timing] and [corosync] of lockd.toml.
std::string tables_of(const CorosyncOptions& options);

}  // namespace tools::lockctl
