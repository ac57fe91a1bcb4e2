// The texts of configuration files: that of a node of a new cluster, that of another node's file
// turned into our own, and that of an agent. Which keys there are is lockd's business
// (lockd/shell/config.h) and lockd-agent's; of a file this reads and sets no more than it needs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools::lockctl {

struct ClusterNode {
  std::uint32_t id = 0;
  std::vector<std::string> addresses;
  bool witness = false;
  std::uint32_t votes = 1;
  std::string name{};  // Empty: the file has none.

  friend bool operator==(const ClusterNode&, const ClusterNode&) = default;
};

// What belongs to one machine alone. Paths may be relative to the folder of the file.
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

// An address as lockd wants it: with a port, which is 5500 if none is there.
std::string with_port(const std::string& address);

// Without its port and brackets.
std::string host_of(const std::string& address);

// `writer` is the command that does it.
std::string new_cluster_file(const std::string& writer, const std::string& name,
                             const std::string& uuid, const std::vector<ClusterNode>& nodes,
                             const OwnPart& own);

// The nodes that a file names. The error says where it is wrong.
base::Result<std::vector<ClusterNode>, std::string> nodes_in(const std::string& file);

// Whose file it is; 0 if it does not say.
std::uint32_t node_id_in(const std::string& file);

// The same file for another machine. All other keys and the comments stay. The file is one of which
// nodes_in() has read the nodes.
std::string adopted_file(const std::string& file, const OwnPart& own);

std::string node_entry(const ClusterNode& node);

// The following functions need a file of which nodes_in() has read the nodes. Those that change it
// drop its comments.

OwnPart own_part_in(const std::string& file);
ClusterIdentity identity_in(const std::string& file);

// It returns the file as it is if that has these ids and first addresses.
std::string with_nodes(const std::string& file, const std::vector<ClusterNode>& nodes);

std::string with_cluster(const std::string& file, const ClusterIdentity& cluster,
                         const std::vector<ClusterNode>& nodes);

// Sets the keys in `tables`, which is TOML, and the nodes. It never shortens the lease, and returns
// the file as it is if nothing changes.
std::string with_tables(const std::string& file, const std::string& tables,
                        const std::vector<ClusterNode>& nodes);

// Drops the addresses and paths that another machine cannot use, other than those of OwnPart.
std::string without_machine_settings(const std::string& file);

// ---- Agents: machines outside the ring ----

// What a node's file says of them.
struct AgentsPart {
  bool there = false;     // There is a table [agents].
  std::string listen;     // Empty: nowhere.
  std::string authority;  // Empty: where lockd looks for it.
  std::string cluster;    // The name of the cluster.
  std::string key_file;
};

// Of a file of which nodes_in() has read the nodes.
AgentsPart agents_in(const std::string& file);

// Where nodes listen for agents if nobody says otherwise: on all addresses, which is the same text
// on each node.
std::string listen_for(const std::vector<ClusterNode>& nodes);

// Where this node listens if another one listens at `listen`: also on all addresses, or on its own.
std::string listen_like(const std::string& listen, const ClusterNode& node);

// The table for a node's file. Without a path the authority is where lockd looks for it.
std::string agents_entry(const std::string& listen, const std::string& authority);

// Where agents reach the nodes that serve programs.
std::vector<std::string> links_to(const std::vector<ClusterNode>& nodes, const std::string& listen);

// What an agent has from the cluster.
struct AgentPart {
  std::string name;
  std::vector<std::string> nodes;
  std::string certificate;
  std::string key;
  std::string authority;
};

std::string new_agent_file(const AgentPart& agent);

// The error says where it is wrong.
base::Result<AgentPart, std::string> agent_in(const std::string& file);

// The file of an agent, with what it has from the cluster anew. All other keys and the comments
// stay. The file is one that agent_in() has read.
std::string renewed_agent_file(const std::string& file, const AgentPart& agent);

// The same with its socket at this path.
std::string agent_file_with_socket(const std::string& file, const std::string& socket);

}  // namespace tools::lockctl
