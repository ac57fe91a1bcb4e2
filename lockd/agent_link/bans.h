// Decides whether a node refuses an agent, by the cluster's bans and by its own configuration.
#pragma once

#include <strings.h>

#include <set>
#include <string>
#include <vector>

#include "base/agents.h"
#include "base/mutant.h"

namespace lockd {

// Both lists contain names of agents and serial numbers of certificates.
struct AgentBans {
  std::set<std::string> configured;
  std::vector<base::AgentBan> of_cluster;

  // Returns an empty string if the agent is admitted.
  std::string why_refused(const std::string& name, const std::string& serial) const {
    if (configured.contains(name)) return "[agents] refuse lists " + name;
    if (configured.contains(serial)) return "[agents] refuse lists " + serial;
    if (MUTANT("banned_agent_admitted")) return "";
    for (const base::AgentBan& ban : of_cluster) {
      if (ban.name == name || strcasecmp(ban.name.c_str(), serial.c_str()) == 0)
        return "the agent is banned; to admit it, run on a member: lockctl agents unban " +
               ban.name;
    }
    return "";
  }
};

}  // namespace lockd
