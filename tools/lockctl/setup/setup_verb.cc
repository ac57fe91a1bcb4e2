#include <algorithm>

#include "tools/lockctl/common/words.h"
#include "tools/lockctl/setup/setup_verb.h"

namespace tools::lockctl {
namespace {

constexpr const char* kSetupFooter = R"(Examples:
  lockctl setup --alone                             This machine alone
  lockctl setup --invite node1 node2 node3          The first machine of three. It prints a
                                                    "lockctl join" command for each of the others
  lockctl setup 192.0.2.1 192.0.2.2 192.0.2.3       The same without tokens
  lockctl setup --from FOLDER                       The other two: FOLDER is a copy of /etc/lockd
                                                    of the first one
  lockctl setup --from FOLDER --join 192.0.2.4      A new machine for a cluster that runs
  lockctl setup --from FOLDER --replace             A member that has lost its disk
  lockctl setup agent --help                        A machine that takes locks, and is no node
  lockctl setup --config lockd.toml                 The first machine of a cluster that "lockctl
                                                    import" has taken over from corosync

It writes the configuration, the key and the record of this node, starts lockd if systemd runs
here, and says what to do next. It never changes files that are there.

Exit codes: 64 usage; 73 a file can not be written; 77 permission; 78 this machine is set up
in another way, or lockd refuses the configuration.)";

constexpr const char* kAgentFooter =
    R"("lockctl invite --agent" is the usual way to add an agent. These commands do it with a file
instead, for example for a container:
  lockctl setup agent db7                           On a member: it writes db7.agent.toml
  lockctl setup agent --from db7.agent.toml         On the machine, with a copy of that file

The first one signs a certificate. The first time it also makes the authority of the cluster,
agents.pem, and has lockd listen for agents. It says what is left to do: each other member needs
the same authority.
  lockctl setup agent --from agents.pem             On a member, with a copy of the file

Before the certificate ends, run both commands again. What you have changed in the configuration of
the agent stays. To refuse an agent, run "lockctl agents ban".

Exit codes: 64 usage; 73 a file can not be written; 77 permission; 78 the configuration does not
allow it, or this machine is set up already.)";

constexpr const char* kImportFooter = R"(Examples, on a node of the cluster:
  lockctl import                                    Only look
  lockctl import --output lockd.toml                Write it to a file, for "lockctl setup --config"

Nodes, names, addresses, votes and the name of the cluster are taken over. What is different is said
on standard error, with what to do instead. Corosync goes on, and lockd can run beside it.

Exit codes: 64 usage; 73 the file can not be written; 77 permission; 78 corosync.conf can not be
taken over, and the text says in which line and why.)";

}  // namespace

void SetupVerb::add_import(CLI::App& app) {
  import_ =
      app.add_subcommand("import", "Write the configuration of lockd for a cluster of corosync");
  import_->footer(kImportFooter);
  import_->add_option("FILE", import_options_.file,
                      "Its configuration (/etc/corosync/corosync.conf)");
  import_
      ->add_option("--node", import_options_.node,
                   "The nodeid of the machine that it is for; else it is for this one")
      ->type_name("ID")
      ->check(CLI::Range(1u, 4294967295u));
  import_->add_option("-o,--output", import_options_.output, "A new file, for the result")
      ->type_name("FILE");
}

void SetupVerb::add_agent() {
  agent_ = verb_->add_subcommand("agent", "Let a machine that is no node take locks");
  agent_->footer(kAgentFooter);
  auto* name = agent_->add_option("NAME", agent_options_.name,
                                  "On a member: what the new agent is called, in the cluster too");
  auto* from = agent_->add_option("--from", agent_options_.from,
                                  "Put this file into its place, which a member has written");
  from->type_name("FILE")->excludes(name);
  auto* file = agent_->add_option("--file", agent_options_.file,
                                  "Where the configuration is written to (NAME.agent.toml)");
  file->type_name("FILE")->needs(name);
  nodes_ =
      add_words(*agent_, "--node",
                "Where the agent reaches a node, such as 192.0.2.1:5600; give it once for each "
                "node. Else the addresses in lockd.toml count");
  nodes_->type_name("ADDRESS")->needs(name);
  agent_->add_option("--days", agent_options_.days, "How long the certificate is valid (730)")
      ->type_name("N")
      ->check(CLI::Range(1u, 7300u))
      ->needs(name);
  agent_->add_flag("--force", agent_options_.force, "Replace a file that is there");
  agent_
      ->add_option("--folder", agent_options_.folder,
                   "The folder of lockd.toml, or of the agent's files, if it is not /etc/lockd")
      ->type_name("FOLDER");
  agent_->add_flag("--no-start", agent_options_.no_start, "Do not start the agent")->needs(from);
  // Of these it has some of its own. Newer versions of CLI11 also list the options of lockctl here.
  const std::vector<CLI::Option*> global = verb_->get_parent()->get_options();
  for (CLI::Option* option : verb_->get_options()) {
    if (option != verb_->get_help_ptr() && std::ranges::count(global, option) == 0)
      agent_->excludes(option);
  }
}

void SetupVerb::add_to(CLI::App& app) {
  verb_ =
      app.add_subcommand("setup", "Make this machine a node: its configuration, key and record");
  verb_->footer(kSetupFooter);
  CLI::Option* addresses = add_words(*verb_, "ADDRESS",
                                     "All machines of a new cluster, this one too: 192.0.2.1, "
                                     "node1.example or [2001:db8::1]:5500");
  auto* alone = verb_->add_flag("--alone", options_.alone, "A cluster of this machine alone");
  auto* from = verb_->add_option("--from", options_.from,
                                 "Take the cluster and the key from this folder, a copy of the one "
                                 "of another node");
  auto* join = verb_->add_option("--join", options_.join,
                                 "The cluster runs already: this machine is new, and its members "
                                 "reach it at this address");
  auto* name = verb_->add_option("--name", options_.name, "The name of the new cluster (ringlock)");
  verb_
      ->add_option("--config", options_.config,
                   "Take the nodes and settings of the new cluster from this file")
      ->type_name("FILE")
      ->excludes(addresses)
      ->excludes(alone)
      ->excludes(from)
      ->excludes(name);
  verb_
      ->add_flag(
          "--replace", options_.replace,
          "This machine was a member, and has lost its disk: a member gives it its vote back")
      ->needs(from)
      ->excludes(join);
  from->type_name("FOLDER");
  join->type_name("ADDRESS")->needs(from);
  name->type_name("NAME")->excludes(from);
  alone->excludes(addresses)->excludes(from);
  from->excludes(addresses);
  verb_
      ->add_option("--id", options_.id,
                   "Which node this machine is; else its addresses tell, or it is the next new one")
      ->type_name("ID")
      ->check(CLI::Range(1u, 4294967295u));
  verb_
      ->add_option("--folder", options_.folder,
                   "Put all files here, for a try without root; else they go to /etc/lockd, "
                   "/var/lib/lockd and /run/lockd")
      ->type_name("FOLDER");
  verb_->add_flag("--no-start", options_.no_start, "Do not start lockd");
  verb_->add_flag("--invite", options_.invite, "Print a token for each of the other machines")
      ->excludes(alone)
      ->excludes(from);
  add_agent();
  add_import(app);
}

std::optional<SetupOptions> SetupVerb::options() const {
  if (!verb_->parsed() || agent_->parsed()) return std::nullopt;
  SetupOptions options = options_;
  options.addresses = verb_->get_option("ADDRESS")->results();
  return options;
}

std::optional<ImportOptions> SetupVerb::import_options() const {
  return import_->parsed() ? std::optional(import_options_) : std::nullopt;
}

std::optional<AgentSetupOptions> SetupVerb::agent_options() const {
  if (!agent_->parsed()) return std::nullopt;
  AgentSetupOptions options = agent_options_;
  options.nodes = nodes_->results();
  return options;
}

}  // namespace tools::lockctl
