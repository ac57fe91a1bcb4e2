#include "tools/lockctl/admin/agents.h"

#include <algorithm>

#include "lockd/admin/files.h"
#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/admin/tunnel.h"

namespace tools::lockctl {

namespace {

base::Result<lockd::Authority, Failure> choose_authority(const LocalNode& node,
                                                         const std::list<Tunnel>& tunnels,
                                                         bool replaces) {
  const bool creates = replaces || node.authority_file.empty();
  const auto as_failure = [](const std::string& why) { return Failure{kConfig, why}; };
  auto authority = creates ? lockd::Authority::create(node.cluster.name).transform_error(as_failure)
                           : authority_of(node);
  if (!authority || replaces) return authority;
  for (const Tunnel& tunnel : tunnels) {
    const std::string& other = tunnel.state().authority;
    if (other.empty() || other == authority->certificate()) continue;
    if (creates) {
      return refuse(kConfig, "this node does not admit agents, but " + tunnel.name() +
                                 " does; run \"lockctl agents enable\" there");
    }
    return refuse(kConfig, tunnel.name() +
                               " uses a different certificate authority for agents; run \"lockctl "
                               "agents enable --new-authority\", and invite all agents again");
  }
  return authority;
}

base::Result<void, Failure> send_authority(Tunnel& tunnel, const lockd::Authority& authority,
                                           const std::string& listen, const MemberList& members) {
  const std::vector<ClusterNode> nodes = nodes_of(members);
  const ClusterNode& target = *std::ranges::find(nodes, value(tunnel.node()), &ClusterNode::id);
  return tunnel.execute({lockd::AdminOperation::Kind::admit_agents,
                         0,
                         {},
                         authority.pem(),
                         listen_like(listen, target)});
}

}  // namespace

base::Result<lockd::Authority, Failure> authority_of(const LocalNode& node) {
  if (node.authority_file.empty())
    return refuse(kConfig, "this node does not admit agents; run the command on another member");
  const auto pem = read_file(node.authority_file);
  if (!pem) return refuse(kPermission, pem.error() + "; run this as root");
  auto authority = lockd::Authority::read(*pem);
  if (!authority) return refuse(kConfig, node.authority_file + ": " + authority.error());
  if (pem->size() > lockd::AdminOperation::kAuthorityBytesMax)
    return refuse(kConfig, node.authority_file + " is too long; keep only the key and certificate");
  return std::move(*authority);
}

AdminResult enable_agents(const EnableAgentsOptions& options) {
  auto node = LocalNode::read(options.folder);
  auto query = node ? Query::connect(node->own.socket) : base::error(node.error());
  const auto members = query ? current_members(*query) : base::error(query.error());
  auto tunnels = members ? open_tunnels(*query, *members, true) : base::error(members.error());
  if (!tunnels) return base::error(tunnels.error());
  node = LocalNode::read(options.folder);  // Another command may have come first.
  if (!node) return base::error(node.error());
  const auto authority = choose_authority(*node, *tunnels, options.new_authority);
  if (!authority) return base::error(authority.error());

  const std::string port = ":" + std::to_string(options.port);
  std::string listen = node->agents_listen;
  if (listen.empty()) {
    listen = listen_for(nodes_of(*members));
    if (options.port != 0) listen = listen.substr(0, listen.rfind(':')) + port;
  } else if (options.port != 0 && !listen.ends_with(port)) {
    return refuse(kConfig,
                  "this node already admits agents at " + listen +
                      "; to change the port, set listen in the [agents] table of each node");
  }

  // This node comes first, because a second run can read the authority only from its disk.
  for (const protocol::Member& member : members->members) {
    if (member.self)
      tunnels->splice(tunnels->begin(), *tunnels,
                      std::ranges::find(*tunnels, member.node, &Tunnel::node));
  }

  AdminReport report;
  std::vector<std::uint32_t> admitting;
  for (Tunnel& tunnel : *tunnels) {
    if (tunnel.state().refuses_agents) continue;
    admitting.push_back(value(tunnel.node()));
    if (tunnel.state().authority == authority->certificate()) continue;
    const auto done = send_authority(tunnel, *authority, listen, *members);
    if (!done) return base::error(done.error());
    report.changed = true;
  }
  if (admitting.empty()) {
    return refuse(kConfig,
                  "all nodes have listen = \"none\" in [agents]; remove that, and restart them");
  }
  report.lines = {std::string("the members ") + (report.changed ? "now" : "already") +
                  " admit agents at TCP port " + listen.substr(listen.rfind(':') + 1)};
  std::ranges::sort(admitting);
  report.details["nodes"] = admitting;
  return report;
}

std::vector<std::string> finish_enabling_agents(const LocalNode& node) {
  // An administrator who has distributed the authority by hand has also chosen the nodes.
  if (node.authority_file != node.own.state_dir + lockd::kStoredAuthorityFile) return {};
  auto query = Query::connect(node.own.socket);
  const auto members = query ? query->members() : base::error(query.error());
  if (!members) return {};
  std::vector<std::string> lines;
  for (const protocol::Member& member : members->members) {
    if (member.witness || member.state == protocol::MemberState::absent) continue;
    Tunnel tunnel(*query, member.node);
    auto done = tunnel.open(true);
    const auto authority = done ? authority_of(node) : base::error(done.error());
    const lockd::AdminReply& state = tunnel.state();
    if (!authority) {
      done = base::error(authority.error());
    } else if (state.refuses_agents || state.authority == authority->certificate()) {
      continue;
    } else if (state.authority.empty()) {
      done = send_authority(tunnel, *authority, node.agents_listen, *members);
    } else {
      done = refuse(kConfig,
                    "it uses a different certificate authority; run \"lockctl agents enable "
                    "--new-authority\", and invite all agents again");
    }
    lines.push_back(done ? tunnel.name() + " now admits agents too"
                         : "WARNING: " + tunnel.name() +
                               " may not admit this agent: " + done.error().message);
  }
  return lines;
}

}  // namespace tools::lockctl
