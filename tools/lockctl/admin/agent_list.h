// `lockctl agents`: lists the connected agents and the bans. The cluster keeps no record of agents
// that are offline.
#pragma once

#include <string>
#include <vector>

#include "liblock/reports/query.h"
#include "lockd/admin/agent_page.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

struct AgentList {
  struct Entry {
    lockd::ConnectedAgent agent;
    protocol::NodeId node{};
    std::string node_name;
  };
  struct Gap {
    protocol::NodeId node{};
    std::string reason;
  };

  std::vector<Entry> connected;  // They are sorted by name.
  std::vector<Gap> gaps;         // These members could not be asked.
  std::vector<base::AgentBan> bans;
};

// Asks one member after the other. It fails only if the local daemon does not list the bans.
base::Result<AgentList, Failure> list_agents(Query& query);

std::string text_of(const AgentList& list);
std::string json_of(const AgentList& list);

}  // namespace tools::lockctl
