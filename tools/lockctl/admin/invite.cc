#include "tools/lockctl/admin/invite.h"

#include <algorithm>
#include <ctime>

#include "base/address.h"
#include "liblock/reports/duration.h"
#include "tools/lockctl/admin/agents.h"
#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/admin/invitations.h"
#include "tools/lockctl/admin/join_server.h"
#include "tools/lockctl/admin/tunnel.h"

namespace tools::lockctl {

namespace {

std::string in_words(base::Duration time) {
  const auto minutes = std::chrono::floor<std::chrono::minutes>(time).count();
  return minutes < 2 ? format_duration(time) : std::to_string(minutes) + " minutes";
}

JoinToken new_token(const std::string& address, base::Duration valid_for) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(valid_for).count();
  return {to_hex(random_bytes(JoinToken::kIdDigits / 2)),
          to_hex(random_bytes(JoinToken::kSecretDigits / 2)),
          static_cast<std::uint32_t>(std::time(nullptr) + seconds), address};
}

base::Result<void, Failure> publish(const LocalNode& node, const Invitation& invitation) {
  const Invitations invitations(node);
  if (auto added = invitations.add(invitation); !added) return added;
  auto started = start_join_server(node, invitation.token.address);
  if (!started) invitations.consume(invitation.token.id);
  return started;
}

base::Result<Invitation, Failure> plan_invitation(const LocalNode& node,
                                                  const InviteOptions& options) {
  auto query = Query::connect(node.own.socket);
  const auto members = query ? current_members(*query) : base::error(query.error());
  if (!members) return base::error(members.error());
  const auto self = std::ranges::find(members->members, true, &protocol::Member::self);
  if (self == members->members.end() || self->witness)
    return refuse(kConfig, "this node does not serve programs; run the command on another member");
  if (host_of(self->address) == "127.0.0.1") {
    return refuse(kConfig, "no other machine can reach this node at " + self->address +
                               "; first run: lockctl members set-addresses " +
                               base::to_string(self->node) + " ADDRESS:5500");
  }
  Invitation invitation{Invitation::Kind::node, options.id,
                        options.votes,          options.witness,
                        options.agent,          options.days,
                        options.nodes,          new_token(self->address, options.valid_for)};
  if (!options.agent.empty()) {
    invitation.kind = Invitation::Kind::agent;
    if (const auto bans = query->bans();
        bans && std::ranges::count(*bans, base::AgentBan{options.agent}) > 0)
      return refuse(kBusy,
                    "this agent is banned; first run: lockctl agents unban " + options.agent);
  } else if (!options.replace.empty()) {
    const auto id = member_called(*members, options.replace);
    if (!id) return base::error(id.error());
    if (has_its_vote(*members, *id)) {
      return refuse(kBusy, "node " + std::to_string(*id) +
                               " is running and still has its vote; to replace its voting record "
                               "anyway, stop lockd there first");
    }
    invitation.kind = Invitation::Kind::replacement;
    invitation.node = *id;
  } else if (const auto* known = find_node(*members, options.id);
             known != nullptr && known->member && !known->joining) {
    return refuse(kBusy, "that id belongs to a member; choose another one, or use --replace");
  }
  return invitation;
}

std::string invitee_of(const Invitation& invitation) {
  if (invitation.kind == Invitation::Kind::agent) return "the agent " + invitation.agent;
  return invitation.node == 0 ? "the new node" : "node " + std::to_string(invitation.node);
}

void announce_from(const LocalNode& node, const std::string& action) {
  if (auto query = Query::connect(node.own.socket)) announce(*query, action);
}

AdminReport revoke_all(const LocalNode& node) {
  const Invitations invitations(node);
  const auto revoked = std::ranges::count_if(
      invitations.outstanding(), [&](const std::string& id) { return invitations.consume(id); });
  const std::string action =
      std::to_string(revoked) + (revoked == 1 ? " token was revoked" : " tokens were revoked");
  if (revoked > 0) announce_from(node, action);
  return {revoked > 0, {action}, {{"revoked", revoked}}};
}

// The tokens for a mistyped list may have gone to the wrong machine, and their server may listen at
// the wrong address.
void revoke_outdated_tokens(const LocalNode& node, const std::string& address, bool is_corrected) {
  const Invitations invitations(node);
  const auto has_moved = [&](const std::string& id) {
    const auto invitation = invitations.find(id);
    return invitation && invitation->token.address != address;
  };
  if (!is_corrected && std::ranges::none_of(invitations.outstanding(), has_moved)) return;
  revoke_all(node);
  await_join_server_exit(node);
}

}  // namespace

AdminResult invite(const InviteOptions& options) {
  auto node = LocalNode::read(options.folder);
  if (!node) return base::error(node.error());
  if (access(node->own.state_dir.c_str(), W_OK) != 0)
    return not_written(node->own.state_dir, errno);
  if (options.revoke) return revoke_all(*node);
  const auto invitation = plan_invitation(*node, options);
  if (!invitation) return base::error(invitation.error());
  AdminReport report{true, {}};
  if (!options.agent.empty() && node->authority_file.empty()) {
    const auto enabled = enable_agents({options.folder});
    node = enabled ? LocalNode::read(options.folder) : base::error(enabled.error());
    if (const auto authority = node.and_then(authority_of); !authority)
      return base::error(authority.error());
    report.lines = enabled->lines;
  } else if (!options.agent.empty()) {
    report.lines = finish_enabling_agents(*node);
  }
  if (const auto done = publish(*node, *invitation); !done) return base::error(done.error());
  const JoinToken& token = invitation->token;
  announce_from(*node, "token " + token.id + " was created for " + invitee_of(*invitation));
  const std::vector<std::string> remarks = report.lines;
  report.lines.push_back("Run this on " + invitee_of(*invitation) + " within " +
                         in_words(options.valid_for) + ":");
  report.lines.push_back("  lockctl join " + to_string(token));
  report.details = {{"token", to_string(token)}, {"expires", token.expires}, {"remarks", remarks}};
  return report;
}

base::Result<SetupReport, Failure> invite_founders(const SetupOptions& options,
                                                   SetupReport report) {
  const auto node = LocalNode::read(options.folder);
  if (!node) return base::error(node.error());
  if (has_seen_members(node->own.state_dir)) return report;
  const std::vector<ClusterNode> nodes = *nodes_in(node->text);
  const auto self = std::ranges::find(nodes, report.node, &ClusterNode::id);
  const auto has_no_address = [](const ClusterNode& one) { return one.addresses.empty(); };
  if (self == nodes.end() || std::ranges::any_of(nodes, has_no_address))
    return refuse(
        kConfig,
        node->config + " does not list an address for every node; run \"lockd --check-config\"");
  revoke_outdated_tokens(*node, self->addresses.front(), report.corrected);
  const base::Duration valid_for = InviteOptions{}.valid_for;
  for (const ClusterNode& other : nodes) {
    if (other.id == self->id) continue;
    Invitation invitation{Invitation::Kind::founder, other.id};
    invitation.token = new_token(self->addresses.front(), valid_for);
    if (const auto done = publish(*node, invitation); !done) return base::error(done.error());
    report.tokens[other.id] = to_string(invitation.token);
    report.said.push_back("Run this on " + host_of(other.addresses.front()) + " within " +
                          in_words(valid_for) + ":");
    report.said.push_back("  lockctl join " + report.tokens[other.id]);
    report.changed = true;
  }
  return report;
}

}  // namespace tools::lockctl
