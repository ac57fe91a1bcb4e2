// Generates and edits configuration files: for a node of a new cluster, for this node from another
// node's file, and for an agent. lockd (lockd/shell/config.h) and lockd-agent define the keys; this
// code reads and sets only those that it needs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "base/time.h"

namespace tools::lockctl {

struct ClusterNode {
  std::uint32_t id = 0;
  std::vector<std::string> addresses;
  bool witness = false;
  std::uint32_t votes = 1;
  std::string name{};  // Empty if the file gives no name.

  friend bool operator==(const ClusterNode&, const ClusterNode&) = default;
};

// The settings specific to one machine. Paths may be relative to the file's directory.
struct OwnPart {
  std::uint32_t id = 0;
  std::string key_file;
  std::string state_dir;
  std::string socket;
};

struct ClusterIdentity {
  std::string name;
  std::string uuid;  // In lower case.
  std::uint32_t generation = 0;
};

// Adds the default port, 5500, if the address has none.
std::string with_port(const std::string& address);

// Returns the address without its port and brackets.
std::string host_of(const std::string& address);

// `writer` is the command named in the file's opening comment. A `lease_limit` of 0 is left out.
std::string new_cluster_file(const std::string& writer, const std::string& name,
                             const std::string& uuid, const std::vector<ClusterNode>& nodes,
                             const OwnPart& own, base::Duration lease_limit = {});

// Returns the nodes that a file lists. The error gives the location of the mistake.
base::Result<std::vector<ClusterNode>, std::string> nodes_in(const std::string& file);

// Returns the file's node_id, or 0 if it has none.
std::uint32_t node_id_in(const std::string& file);

// Adapts the file to another machine, keeping all other keys and the comments. nodes_in() must have
// accepted the file.
std::string adopted_file(const std::string& file, const OwnPart& own);

std::string node_entry(const ClusterNode& node);

// The following functions need a file that nodes_in() has accepted. Those that change it drop its
// comments.

OwnPart own_part_in(const std::string& file);
ClusterIdentity identity_in(const std::string& file);

// Returns the larger of lease_max_ms and lease_ms, or 0 if the file sets neither.
base::Duration lease_limit_in(const std::string& file);

// Returns the file unchanged if it already has these ids and first addresses.
std::string with_nodes(const std::string& file, const std::vector<ClusterNode>& nodes);

std::string with_cluster(const std::string& file, const ClusterIdentity& cluster,
                         const std::vector<ClusterNode>& nodes);

// Sets the keys in `tables`, which is TOML, and the nodes. It never shortens the lease, and returns
// the file as it is if nothing changes.
std::string with_tables(const std::string& file, const std::string& tables,
                        const std::vector<ClusterNode>& nodes);

// Sets the name of the cluster and its nodes.
std::string with_founders(const std::string& file, const std::string& name,
                          const std::vector<ClusterNode>& nodes);

// Drops the addresses and paths that another machine cannot use, other than those of OwnPart.
std::string without_machine_settings(const std::string& file);

// ---- Agents: machines outside the ring ----

// The agent settings in a node's file.
struct AgentsPart {
  bool there = false;     // The file has an [agents] table.
  std::string listen;     // Empty if no address is set.
  std::string authority;  // Empty means lockd's default path.
  std::string cluster;    // The name of the cluster.
  std::string key_file;
};

// nodes_in() must have accepted the file.
AgentsPart agents_in(const std::string& file);

// The default listen address for agents. It is a wildcard, so it is the same on every node.
std::string listen_for(const std::vector<ClusterNode>& nodes);

// This node's counterpart of another node's `listen`: the same wildcard, or its own address.
std::string listen_like(const std::string& listen, const ClusterNode& node);

// Returns the [agents] table for a node's file. An empty `authority` means lockd's default path.
std::string agents_entry(const std::string& listen, const std::string& authority);

// Where agents reach the nodes that serve programs.
std::vector<std::string> links_to(const std::vector<ClusterNode>& nodes, const std::string& listen);

// The settings that an agent receives from the cluster.
struct AgentPart {
  std::string name;
  std::vector<std::string> nodes;
  std::string certificate;
  std::string key;
  std::string authority;
};

std::string new_agent_file(const AgentPart& agent);

// The error gives the location of the mistake.
base::Result<AgentPart, std::string> agent_in(const std::string& file);

// Replaces the settings that come from the cluster, keeping all other keys and the comments.
// agent_in() must have accepted the file.
std::string renewed_agent_file(const std::string& file, const AgentPart& agent);

// Likewise, but replaces the socket path.
std::string agent_file_with_socket(const std::string& file, const std::string& socket);

}  // namespace tools::lockctl
