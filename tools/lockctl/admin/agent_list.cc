#include "tools/lockctl/admin/agent_list.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "liblock/reports/columns.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/admin/tunnel.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

namespace {

using AgentEntry = AgentList::Entry;

constexpr Column<AgentEntry> kAgentColumns[] = {
    {"AGENT", "name", [](const AgentEntry& one) { return cell::name(one.agent.name); }},
    {"INSTANCE", "instance", [](const AgentEntry& one) { return cell::name(one.agent.instance); },
     [](const AgentEntry& one) { return !one.agent.instance.empty(); }},
    {"NODE", "node",
     [](const AgentEntry& one) {
       return Cell{one.node_name.empty() ? base::to_string(one.node) : printable(one.node_name),
                   Json(value(one.node))};
     }},
    {nullptr, "node_name", [](const AgentEntry& one) { return cell::name(one.node_name); }},
    {"ADDRESS", "address", [](const AgentEntry& one) { return cell::name(one.agent.address); }},
    {"VERSION", "version", [](const AgentEntry& one) { return cell::name(one.agent.version); }},
    {"CLIENTS", "clients", [](const AgentEntry& one) { return cell::count(one.agent.clients); }},
    {"SERIAL", "serial", [](const AgentEntry& one) { return cell::name(one.agent.serial); }},
};

base::Result<std::vector<lockd::ConnectedAgent>, Failure> agents_at(
    Query& query, const protocol::Member& member) {
  if (member.state == protocol::MemberState::absent) return refuse(kBusy, "it is absent");
  Tunnel tunnel(query, member.node);
  if (const auto opened = tunnel.open(false); !opened) return base::error(opened.error());
  std::vector<lockd::ConnectedAgent> agents;
  if (tunnel.state().authority.empty()) return agents;
  lockd::AdminOperation operation{lockd::AdminOperation::Kind::list_agents};
  for (;;) {
    if (const auto done = tunnel.execute(operation); !done) return base::error(done.error());
    const auto page = lockd::decode_agent_page(tunnel.state().inspection);
    if (!page) return refuse(kInternal, "its reply is malformed");
    agents.insert(agents.end(), page->agents.begin(), page->agents.end());
    if (page->next <= operation.cursor) return agents;
    operation.cursor = page->next;
  }
}

}  // namespace

base::Result<AgentList, Failure> list_agents(Query& query) {
  auto bans = query.bans();
  const auto members = bans ? query.members() : base::error(bans.error());
  if (!members) return base::error(members.error());
  AgentList list{{}, {}, std::move(*bans)};
  for (const protocol::Member& member : members->members) {
    if (member.witness) continue;
    const auto agents = agents_at(query, member);
    if (!agents) {
      list.gaps.push_back({member.node, agents.error().message});
      continue;
    }
    const std::string name = members->names ? name_in(*members->names, member.node) : "";
    for (const lockd::ConnectedAgent& agent : *agents)
      list.connected.push_back({agent, member.node, name});
  }
  std::ranges::sort(list.connected, {}, [](const AgentEntry& one) {
    return std::tie(one.agent.name, one.agent.instance, one.agent.address);
  });
  return list;
}

std::string text_of(const AgentList& list) {
  std::string out = list.connected.empty() ? "" : table(kAgentColumns, list.connected);
  if (list.connected.empty() && list.gaps.empty()) out += "no agent is connected\n";
  for (const AgentList::Gap& gap : list.gaps)
    out += "the agents of node " + base::to_string(gap.node) + " are unknown: " + gap.reason + "\n";
  if (list.bans.empty()) out += "no agent is banned\n";
  for (const base::AgentBan& ban : list.bans) out += printable(ban.name) + " is banned\n";
  return out;
}

std::string json_of(const AgentList& list) {
  Json banned = Json::array();
  for (const base::AgentBan& ban : list.bans) banned.push_back(printable(ban.name));
  Json gaps = Json::array();
  for (const AgentList::Gap& gap : list.gaps)
    gaps.push_back({{"node", value(gap.node)}, {"reason", gap.reason}});
  return line({{"banned", banned},
               {"agents", liblock::reports::json_of(kAgentColumns, list.connected)},
               {"not_asked", gaps}});
}

}  // namespace tools::lockctl
