// The node on this machine, as its files describe it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/machine.h"
#include "tools/lockctl/common/using_reports.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace tools::lockctl {

struct LocalNode {
  // An empty `folder` stands for /etc/lockd.
  static bool exists(const std::string& folder);
  static base::Result<LocalNode, Failure> read(const std::string& folder);

  bool is_system = false;  // The files are in /etc/lockd, so systemd may manage the daemon.
  std::string folder;
  std::string config;  // The path of lockd.toml.
  std::string text;    // Its content.
  OwnPart own;         // Its paths are absolute.
  ClusterIdentity cluster;

  // Both are empty unless the node admits agents.
  std::string authority_file;
  std::string agents_listen;

  // The owner of the state directory, if this process is root and the owner is another user.
  std::optional<Account> daemon_account() const;

  // These write a file with the owner and the mode of the configuration. The second one removes it
  // again if lockd cannot read it as a configuration.
  base::Result<void, Failure> write_like_config(const std::string& path,
                                                const std::string& content) const;
  base::Result<void, Failure> write_checked(const std::string& path,
                                            const std::string& content) const;

  // Installs such a file as the configuration.
  base::Result<void, Failure> adopt(const std::string& path) const;

  bool is_running() const;

  // Whether `setup` or `join` has written these files, and the node has not been in a cluster
  // since.
  bool is_new() const;

  // Returns when no daemon runs with these files.
  base::Result<void, Failure> stop_daemon() const;

  // The same, but it fails unless the node is still new afterwards.
  base::Result<void, Failure> stop_while_new() const;
};

// Whether the voting record in this directory names a member set, or may have named one. Every
// founder writes the set before the cluster exists [safety rule 27].
bool has_seen_members(const std::string& state_dir);

// The nodes in the directory's members.toml, or `listed` if that file names none.
std::vector<ClusterNode> current_nodes(const std::string& folder, std::vector<ClusterNode> listed);

}  // namespace tools::lockctl
