#include "tools/lockctl/setup/setup_verb.h"
#include "tools/lockctl/common/words.h"

namespace tools::lockctl {
namespace {

constexpr const char* kSetupFooter = R"(Examples:
  lockctl setup --alone                             A single-node cluster
  lockctl setup --invite node1 node2 node3          The first machine of three. It prints a
                                                    "lockctl join" command for each of the others
  lockctl setup 192.0.2.1 192.0.2.2 192.0.2.3       The same without tokens
  lockctl setup --from DIR                          The other two: DIR is a copy of /etc/lockd
                                                    from the first machine
  lockctl setup --from DIR --join 192.0.2.4         A new machine for a running cluster
  lockctl setup --from DIR --replace                A member that has lost its disk
  lockctl setup agent --help                        A machine outside the cluster that takes locks
  lockctl setup --config lockd.toml                 The first machine of a cluster that "lockctl
                                                    import" has converted from corosync

The command writes this node's configuration, key and voting record, starts lockd if systemd is
running, and prints the next steps. Until the cluster exists, you can repeat it with corrected
addresses. After that it changes no files.

Exit codes: 64 usage; 73 a file cannot be written; 77 permission; 78 this machine is already set up
with different settings, or lockd refuses the configuration.)";

constexpr const char* kAgentFooter =
    R"("lockctl invite --agent" is the usual way to add an agent. These commands do it with a file
instead, for example for a container:
  lockctl setup agent db7                           On a member: it writes db7.agent.toml
  lockctl setup agent --from db7.agent.toml         On the machine, with a copy of that file

The first command signs a certificate. On first use, it also creates the cluster's certificate
authority, agents.pem, and configures lockd to listen for agents. It then prints the remaining
steps, because every other member needs the same authority:
  lockctl setup agent --from agents.pem             On a member, with a copy of the file

Before the certificate expires, run both commands again. Your changes to the agent's configuration
are kept. To refuse an agent, run "lockctl agents ban".

Exit codes: 64 usage; 73 a file cannot be written; 77 permission; 78 the configuration does not
allow it, or this machine is already set up.)";

constexpr const char* kImportFooter = R"(Examples, on a node of the cluster:
  lockctl import                                    Print the converted configuration
  lockctl import --output lockd.toml                Write it to a file, for "lockctl setup --config"

The command imports the nodes, their names, addresses and votes, and the cluster name. It lists the
differences on standard error, with advice for each. Corosync keeps running, and lockd can run
alongside it.

Exit codes: 64 usage; 73 the file cannot be written; 77 permission; 78 corosync.conf cannot be
imported, and the message gives the line and the reason.)";

}  // namespace

void SetupVerb::add_import(CLI::App& app) {
  import_ =
      app.add_subcommand("import", "Convert a corosync configuration into a lockd configuration");
  import_->footer(kImportFooter);
  import_->add_option("FILE", import_options_.file,
                      "The corosync configuration (default: /etc/corosync/corosync.conf)");
  import_
      ->add_option("--node", import_options_.node,
                   "The nodeid of the machine to configure (default: this machine)")
      ->type_name("ID")
      ->check(CLI::Range(1u, 4294967295u));
  import_
      ->add_option("-o,--output", import_options_.output,
                   "Write the result to this file, which must not exist yet")
      ->type_name("FILE");
}

void SetupVerb::add_agent() {
  agent_ = verb_->add_subcommand("agent", "Let a machine outside the cluster take locks");
  agent_->footer(kAgentFooter);
  auto* name =
      agent_->add_option("NAME", agent_options_.name,
                         "On a member: the name by which the cluster will know the new agent");
  auto* from = agent_->add_option("--from", agent_options_.from,
                                  "Install this file, which was written on a member");
  from->type_name("FILE")->excludes(name);
  auto* file = agent_->add_option("--file", agent_options_.file,
                                  "Where to write the configuration (default: NAME.agent.toml)");
  file->type_name("FILE")->needs(name);
  nodes_ = add_words(*agent_, "--node",
                     "The address at which the agent reaches a node, such as 192.0.2.1:5600; "
                     "repeat for each node (default: the addresses in lockd.toml)");
  nodes_->type_name("ADDRESS")->needs(name);
  agent_
      ->add_option("--days", agent_options_.days,
                   "How many days the certificate is valid (default: 730)")
      ->type_name("N")
      ->check(CLI::Range(1u, 7300u))
      ->needs(name);
  agent_->add_flag("--force", agent_options_.force, "Replace an existing file");
  agent_
      ->add_option("--folder", agent_options_.folder,
                   "The directory of lockd.toml or of the agent's files (default: /etc/lockd)")
      ->type_name("DIR");
  agent_->add_flag("--no-start", agent_options_.no_start, "Do not start the agent")->needs(from);
  // "setup agent" defines its own options, so those of "setup" are a mistake.
  for (CLI::Option* option : verb_->get_options()) {
    if (option != verb_->get_help_ptr()) agent_->excludes(option);
  }
}

void SetupVerb::add_to(CLI::App& app) {
  verb_ = app.add_subcommand(
      "setup", "Make this machine a node: write its configuration, key and voting record");
  verb_->footer(kSetupFooter);
  CLI::Option* addresses = add_words(*verb_, "ADDRESS",
                                     "All machines of a new cluster, including this one, such as "
                                     "192.0.2.1, node1.example or [2001:db8::1]:5500");
  auto* alone = verb_->add_flag("--alone", options_.alone, "Create a single-node cluster");
  auto* from = verb_->add_option("--from", options_.from,
                                 "Take the cluster settings and the key from this copy of another "
                                 "node's configuration directory");
  auto* join = verb_->add_option(
      "--join", options_.join,
      "Add this machine to a running cluster, whose members reach it at this address");
  auto* name =
      verb_->add_option("--name", options_.name, "The name of the new cluster (default: ringlock)");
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
          "Set up a member that has lost its disk; another member must then restore its vote")
      ->needs(from)
      ->excludes(join);
  from->type_name("DIR");
  join->type_name("ADDRESS")->needs(from);
  name->type_name("NAME")->excludes(from);
  alone->excludes(addresses)->excludes(from);
  from->excludes(addresses);
  verb_
      ->add_option(
          "--id", options_.id,
          "The node id of this machine (default: found by its addresses, or the next free id)")
      ->type_name("ID")
      ->check(CLI::Range(1u, 4294967295u));
  verb_
      ->add_option("--folder", options_.folder,
                   "Put all files in this directory, to try Ringlock without root (default: "
                   "/etc/lockd, /var/lib/lockd and /run/lockd)")
      ->type_name("DIR");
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
