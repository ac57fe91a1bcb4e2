#include "tools/lockctl/admin_verbs.h"

#include <charconv>

#include "base/address.h"
#include "base/agents.h"
#include "base/token_clock.h"
#include "tools/lockctl/common/shared_options.h"
#include "tools/lockctl/common/words.h"

namespace tools::lockctl {
namespace {

constexpr const char* kInviteFooter = R"(Examples, on a member:
  lockctl invite                  For a new node
  lockctl invite --agent db7      For a machine outside the cluster that needs locks
  lockctl invite --replace 3      For a member that has lost its disk or its key

This prints a "lockctl join" command for the other machine, with a single-use token. While a token is
outstanding, a background process accepts TCP connections at this node's address and port.

Exit codes: 75 refused; 69 no daemon or no majority; 64 usage, 77 permission, 78 configuration.)";

constexpr const char* kJoinFooter =
    R"("lockctl invite" prints the token. This command fetches the configuration from that member, and
starts lockd or the agent if systemd runs here. It is safe to run twice.

Exit codes: 77 the token is expired, used or unknown; 69 the member cannot be reached; 75 refused or
timed out; 78 this machine is another node or agent; 73 a file cannot be written; 64 usage.)";

constexpr const char* kAgentsFooter =
    R"(Without a subcommand, this lists the connected agents and the bans. Examples, on a member:
  lockctl invite --agent db7      Add an agent
  lockctl agents ban db7          Make all nodes refuse it

Exit codes: 75 refused or timed out; 69 no daemon; 64 usage, 77 permission, 78 configuration.
Without the rights of root or lockd's user, a change is refused with 75.)";

constexpr const char* kRecoverFooter =
    R"(Example, on node 1 and on node 2, after nodes 3, 4 and 5 are lost:
  lockctl recover 1 2

THIS IS DANGEROUS. If the lost nodes ever run together again, two clusters grant the same locks. Make
sure that they are off, and wipe them.

Run the command on every survivor, with the same list. It listens for at least five seconds, and
refuses if it hears another node. The survivors form a new cluster in which each has one vote. All
locks are lost. Rules, bans, names and limits are kept. Fencing tokens continue to increase, unless
they were ahead of the clock; in that case, use --above.

The new cluster grants no lock until the longest lease that the survivors know of has expired. If the
lost nodes may have had a higher lease_max_ms, raise that key in this node's lockd.toml first.

Exit codes: 75 refused; 69 no daemon; 73 a file cannot be written; 64 usage, 77 permission,
78 configuration.)";

constexpr const char* kRaiseTokensFooter = R"(Examples, on a member:
  lockctl raise-tokens --above 90000000000000     A resource has seen this token
  lockctl raise-tokens                            Use the bound that follows from the clock

Use this if resources reject new holders, for example after the nodes were restored from snapshots.
Locks that are held keep their tokens. Tokens can never be lowered again.

Exit codes: 75 refused or timed out; 69 no daemon; 64 usage, 77 permission, 78 configuration.
Without the rights of root or lockd's user, a change is refused with 75.)";

constexpr const char* kSetNodesFooter =
    R"(Example, on each node, after the addresses of all machines have changed:
  lockctl set-nodes 1=198.51.100.1 2=198.51.100.2 3=198.51.100.3

The entries list the founders of a cluster, and where this node looks for the others. They do not
change the members of an existing cluster; "lockctl members" does that. The new file has no comments,
and the old one is kept as lockd.toml.old.

Exit codes: 73 the file cannot be written; 64 usage, 77 permission, 78 configuration.)";

constexpr const char* kFormatFooter =
    R"(Without a subcommand, this shows which members hold the format. Examples, on a member:
  lockctl format hold             Before an update, or before its last node
  lockctl format confirm          When you no longer want to go back

Without a hold, the cluster format rises as soon as all members are updated, and older versions can
then no longer join.

Exit codes: 75 refused or timed out; 69 no daemon or no majority; 64 usage, 77 permission,
78 configuration. Without the rights of root or lockd's user, the command is refused with 75.)";

constexpr const char* kCorosyncFooter =
    R"(Examples, on a machine that "ringlock-corosync enable" has switched:
  lockctl corosync configure      Runs automatically before each start of lockd
  lockctl corosync reload         Is run by "corosync-cfgtool -R"

Exit codes: 75 refused or timed out; 69 no daemon; 73 a file cannot be written; 64 usage,
77 permission, 78 configuration.)";

std::string checked_agent_name(const std::string& text) {
  return base::is_agent_name(text)
             ? ""
             : "a name must consist of 1 to 64 letters, digits, '.', '-' and '_'";
}

// CLI11 would read a leading zero as octal, which would silently give a lower bound.
std::string checked_token_floor(const std::string& text) {
  std::uint64_t token = 0;
  std::from_chars(text.data(), text.data() + text.size(), token);
  return std::to_string(token) == text && token <= base::kTokenFloorMax
             ? ""
             : "expected a decimal number up to " + std::to_string(base::kTokenFloorMax);
}

void add_folder_option(CLI::App& verb, std::string& folder) {
  verb.add_option("--folder", folder, "The configuration directory (default: /etc/lockd)")
      ->type_name("DIR");
}

}  // namespace

void AdminVerbs::add_to(CLI::App& app) {
  add_invite(app);
  add_join(app);
  add_agents(app);
  add_recover(app);
  add_raise_tokens(app);
  add_set_nodes(app);
  add_format(app);
  add_corosync(app);
}

void AdminVerbs::add_invite(CLI::App& app) {
  invite_ = app.add_subcommand("invite", "Print a token that lets a machine join the cluster");
  invite_->footer(kInviteFooter);
  InviteOptions& options = invite_options_;
  auto* agent = invite_->add_option("--agent", options.agent, "Invite an agent with this name");
  agent->type_name("AGENT")->check(checked_agent_name);
  auto* replace = invite_->add_option("--replace", options.replace,
                                      "Give this member a new voting record and the current key");
  replace->type_name("NODE")->excludes(agent)->check(checked_node);
  auto* revoke =
      invite_->add_flag("--revoke", options.revoke, "Revoke all tokens that this node has issued");
  revoke->excludes(agent)->excludes(replace);
  for (CLI::Option* of_node :
       {invite_
            ->add_option("--id", options.id, "The id of the new node (default: the next free id)")
            ->type_name("N")
            ->check(CLI::Range(1U, 4294967295U)),
        invite_
            ->add_option("--votes", options.votes,
                         "The number of votes of the new node (default: 1)")
            ->type_name("N")
            ->check(CLI::Range(0U, 255U)),
        invite_->add_flag("--witness", options.witness,
                          "Invite a witness, which votes but serves no programs")}) {
    of_node->excludes(agent)->excludes(replace)->excludes(revoke);
  }
  invite_
      ->add_option("--days", options.days,
                   "How many days the agent's certificate is valid (default: 730)")
      ->type_name("N")
      ->check(CLI::Range(1U, 7300U))
      ->needs(agent);
  add_words(*invite_, "--node",
            "The address at which the agent reaches a node, such as 192.0.2.1:5600; repeat for "
            "each node (default: the members' own addresses)")
      ->type_name("ADDRESS")
      ->needs(agent);
  invite_
      ->add_option("--valid-for", valid_for_,
                   "How long the token is valid, up to 24h (default: 15m)")
      ->type_name("TIME")
      ->check(checked_duration);
  add_folder_option(*invite_, options.folder);
}

void AdminVerbs::add_join(CLI::App& app) {
  join_ = app.add_subcommand("join", "Use a token to make this machine a node or an agent");
  join_->footer(kJoinFooter);
  join_->add_option("TOKEN", join_options_.token, "The token, or - to read it from standard input")
      ->required();
  add_words(*join_, "--address",
            "The address of a new node; give it twice for two networks (default: the address from "
            "which it reaches the member)")
      ->type_name("ADDRESS");
  join_->add_flag("--force", join_options_.force,
                  "Stop and replace the existing node or agent on this machine");
  join_->add_flag("--no-start", join_options_.no_start, "Do not start lockd or the agent");
  add_folder_option(*join_, join_options_.folder);
}

CLI::App* AdminVerbs::add_ban_change(const std::string& name, const std::string& help) {
  CLI::App* verb = agents_->add_subcommand(name, help);
  verb->footer(kAgentsFooter);
  verb->add_option("AGENT", ban_options_.agent,
                   "The agent's name, or the serial number of a certificate")
      ->required()
      ->check(checked_agent_name);
  add_change_terms(*verb, ban_options_.dry_run, ban_options_.from, wait_);
  return verb;
}

void AdminVerbs::add_agents(CLI::App& app) {
  agents_ = app.add_subcommand("agents", "List, enable, ban or unban agents");
  agents_->footer(kAgentsFooter);
  agents_->require_subcommand(0, 1);
  ban_ = add_ban_change("ban", "Make all nodes refuse an agent");
  unban_ = add_ban_change("unban", "Lift a ban");
  enable_ = agents_->add_subcommand(
      "enable", "Make all members admit agents, as the first \"invite --agent\" does");
  enable_->footer(kAgentsFooter);
  enable_->add_option("--port", enable_options_.port, "The TCP port for agents (default: 5600)")
      ->type_name("N")
      ->check(CLI::Range(1U, 65535U));
  enable_->add_flag(
      "--new-authority", enable_options_.new_authority,
      "Replace the certificate authority. All agents are refused until they are invited again");
  add_folder_option(*enable_, enable_options_.folder);
}

void AdminVerbs::add_recover(CLI::App& app) {
  recover_ =
      app.add_subcommand("recover", "Recover from the permanent loss of a majority of the nodes");
  recover_->footer(kRecoverFooter);
  add_words(*recover_, "ID", "The ids or names of all survivors, including this node")->required();
  recover_
      ->add_option("--above", recover_options_.above,
                   "Start the recovered cluster's fencing tokens above this value")
      ->type_name("TOKEN")
      ->check(CLI::Range(std::uint64_t{0}, base::kTokenFloorMax));
  add_folder_option(*recover_, recover_options_.folder);
}

void AdminVerbs::add_raise_tokens(CLI::App& app) {
  raise_tokens_ = app.add_subcommand("raise-tokens", "Set a lower bound for new fencing tokens");
  raise_tokens_->footer(kRaiseTokensFooter);
  raise_tokens_
      ->add_option("--above", raise_tokens_options_.above,
                   "The highest token that any resource has seen (default: derived from the clock)")
      ->type_name("TOKEN")
      ->check(checked_token_floor);
  raise_tokens_->add_flag("--force")->description("Accept a bound above 2^52");
  add_change_terms(*raise_tokens_, raise_tokens_options_.dry_run, raise_tokens_options_.from,
                   wait_);
}

void AdminVerbs::add_set_nodes(CLI::App& app) {
  set_nodes_ =
      app.add_subcommand("set-nodes", "Replace the list of nodes in this node's lockd.toml");
  set_nodes_->footer(kSetNodesFooter);
  add_words(*set_nodes_, "NODE", "All nodes, including this one, each as ID=ADDRESS")->required();
  add_folder_option(*set_nodes_, set_nodes_options_.folder);
}

void AdminVerbs::add_format(CLI::App& app) {
  format_ = app.add_subcommand("format", "Hold the cluster format, or confirm an update");
  format_->footer(kFormatFooter)->require_subcommand(0, 1);
  format_->add_subcommand("hold", "Keep the current format, so that an update can be undone");
  format_->add_subcommand("confirm", "Let the format rise; this cannot be undone");
}

void AdminVerbs::add_corosync(CLI::App& app) {
  CLI::App* corosync = app.add_subcommand("corosync", "Apply corosync.conf and authkey");
  corosync->footer(kCorosyncFooter)->require_subcommand(1);
  configure_ = corosync->add_subcommand("configure", "Generate lockd's files from corosync's");
  configure_
      ->add_option("--id", configure_options_.node,
                   "The nodeid of this machine (default: found by its name or address)")
      ->type_name("N")
      ->check(CLI::Range(1U, 4294967295U));
  add_folder_option(*configure_, configure_options_.folder);
  reload_ =
      corosync->add_subcommand("reload", "Apply a changed corosync.conf to the running cluster");
  add_folder_option(*reload_, reload_options_.folder);
}

SetNodesOptions AdminVerbs::set_nodes_options() const {
  SetNodesOptions options = set_nodes_options_;
  for (const std::string& word : set_nodes_->get_option("NODE")->results()) {
    const std::size_t sign = word.find('=');
    const std::uint32_t id = sign == std::string::npos ? 0 : node_id_of(word.substr(0, sign));
    if (id == 0) throw CLI::ValidationError("NODE", "expected ID=ADDRESS, such as 1=192.0.2.1");
    options.nodes.emplace_back(id, word.substr(sign + 1));
  }
  return options;
}

RaiseTokensOptions AdminVerbs::raise_tokens_options() const {
  RaiseTokensOptions options = raise_tokens_options_;
  options.wait = duration_of(wait_).value_or(options.wait);
  if (options.above > base::kClockTokensMax && raise_tokens_->count("--force") == 0) {
    throw CLI::ValidationError(
        "--above",
        "tokens could pass 2^53, which many JSON parsers cannot represent, and this "
        "cannot be undone; check the number, and add --force if it is correct");
  }
  return options;
}

InviteOptions AdminVerbs::invite_options() const {
  InviteOptions options = invite_options_;
  options.nodes = invite_->get_option("--node")->results();
  options.valid_for = duration_of(valid_for_).value_or(options.valid_for);
  if (options.valid_for < std::chrono::seconds(1) || options.valid_for > std::chrono::hours(24))
    throw CLI::ValidationError("--valid-for", "must be between 1s and 24h");
  for (const std::string& address : options.nodes) {
    if (!base::parse_address(address))
      throw CLI::ValidationError("--node", "expected an address such as 192.0.2.1:5600");
  }
  return options;
}

std::optional<Verb> AdminVerbs::options() const {
  if (invite_->parsed()) return invite_options();
  if (raise_tokens_->parsed()) return raise_tokens_options();
  if (set_nodes_->parsed()) return set_nodes_options();
  if (configure_->parsed()) return configure_options_;
  if (reload_->parsed()) return reload_options_;
  if (format_->got_subcommand("hold")) return FormatOptions{FormatOptions::Action::hold};
  if (format_->got_subcommand("confirm")) return FormatOptions{FormatOptions::Action::confirm};
  if (format_->parsed()) return FormatOptions{};
  if (join_->parsed()) {
    JoinOptions options = join_options_;
    options.addresses = join_->get_option("--address")->results();
    return options;
  }
  if (recover_->parsed()) {
    RecoverOptions options = recover_options_;
    options.survivors = recover_->get_option("ID")->results();
    return options;
  }
  if (ban_->parsed() || unban_->parsed()) {
    BanOptions options = ban_options_;
    options.banned = ban_->parsed();
    options.wait = duration_of(wait_).value_or(options.wait);
    return options;
  }
  if (enable_->parsed()) return enable_options_;
  if (agents_->parsed()) return ListAgentsOptions{};
  return std::nullopt;
}

}  // namespace tools::lockctl
