// Makes this machine a node: writes its configuration and key, runs lockd to create the voting
// record, and starts lockd if systemd is running. A failed set-up removes what it wrote, and an
// interrupted one can be repeated. Only the files of a node without a cluster are ever changed.
#pragma once

#include <sys/socket.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/machine.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace tools::lockctl {

struct SetupReport {
  std::string config;
  std::uint32_t node = 0;
  bool started = false;
  std::vector<std::string> said;  // Output lines: what was done, and the next steps.
  bool changed = true;
  std::map<std::uint32_t, std::string> tokens{};  // For the other nodes, with --invite.
  bool corrected = false;                         // It has replaced a list of founders.
};

struct NodePlan {
  std::string file;  // The text of the configuration.
  std::uint32_t self = 0;
  std::vector<ClusterNode> nodes;
  std::optional<std::string> key;        // From another node; if empty, reused or generated.
  std::optional<std::string> authority;  // The other node's, if agents use the cluster.

  // These go into the state directory, unless they are empty (lockd/admin/files.h).
  std::string stored_authority{};
  std::string stored_listen{};

  bool has_new_uuid = false;  // This command has generated it, so no long lease can be running.
  bool replaces_config = false;
};

base::Result<SetupReport, Failure> set_up(const SetupOptions& options);

// Writes the files of this plan, but does not start the node.
base::Result<SetupReport, Failure> install_node(const SetupOptions& options, const NodePlan& plan);

// Starts lockd if systemd runs, and otherwise says how to. It adds the outcome to `report`.
SetupReport start_node(const SetupOptions& options, SetupReport report = {});

OwnPart own_part(const SetupOptions& options, std::uint32_t id);

std::string text_of(const SetupReport& report);
std::string json_of(const SetupReport& report);

// ---- For each kind of set-up ----

constexpr const char* kSystemFolder = "/etc/lockd";
constexpr const char* kUnfinishedConfig = "/lockd.toml.unfinished";
constexpr const char* kSystemSocket = "/run/lockd/lockd.sock";
constexpr const char* kDaemonUser = "lockd";
constexpr int kCannotCreate = 73;  // The exit code.

std::unexpected<Failure> refuse(int exit_code, std::string message);

// Which of the nodes this machine is, by their addresses. Host names are looked up.
base::Result<std::uint32_t, Failure> find_self(const std::vector<ClusterNode>& nodes);

// Returns an empty string unless the address is IPv4 or IPv6.
std::string numeric_host(const sockaddr* address);

// An existing directory is left unchanged.
base::Result<void, Failure> make_folder(const std::string& path, mode_t mode,
                                        const std::optional<Account>& owner);

// `reason` is an errno.
std::unexpected<Failure> not_written(const std::string& path, int reason);

}  // namespace tools::lockctl
