#include "tools/lockctl/admin/join.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <iostream>
#include <thread>

#include "base/address.h"
#include "base/os/durable_file.h"
#include "liblock/reports/name.h"
#include "lockd/admin/files.h"
#include "lockd/shell/tls/authority.h"
#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/admin/invitations.h"
#include "tools/lockctl/admin/join_connection.h"
#include "tools/lockctl/admin/join_messages.h"
#include "tools/lockctl/setup/agent.h"

namespace tools::lockctl {

namespace {

constexpr std::chrono::minutes kJoinReadyTimeout{1};

// This file holds the id of the token with which the machine has joined.
constexpr const char* kReceiptFile = "/joined";

// The record must never be used again. The other files are kept, with ".old" after their names.
// A configuration that the node keeps also stays in place, so that a second attempt finds it.
base::Result<void, Failure> retire(const LocalNode& node, bool keeps_config) {
  if (auto stopped = node.stop_daemon(); !stopped) return stopped;
  const Invitations invitations(node);
  for (const std::string& id : invitations.outstanding()) invitations.consume(id);
  for (const char* name : {"/record", lockd::kRecordFile, "/record.new-uuid",
                           lockd::kInheritanceFile, lockd::kAncestryFile, lockd::kPendingKeyFile,
                           lockd::kStoredAuthorityFile, lockd::kStoredListenFile}) {
    const std::string path = node.own.state_dir + name;
    if (unlink(path.c_str()) != 0 && errno != ENOENT) return not_written(path, errno);
  }
  std::vector<std::string> kept;
  // The key of an interrupted attempt must not replace the copy of the original one.
  if (!nodes_in(read_file(node.folder + kUnfinishedConfig).value_or("")))
    kept.push_back(node.folder + "/key");
  if (!keeps_config) kept.insert(kept.end(), {node.folder + "/agents.pem", node.config});
  for (const std::string& path : kept) {
    if (rename(path.c_str(), (path + ".old").c_str()) != 0 && errno != ENOENT)
      return not_written(path, errno);
  }
  if (keeps_config) return node.write_like_config(node.config + ".old", node.text);
  return {};
}

bool has_other_founders(const LocalNode& node, const JoinOffer& offer) {
  const std::vector<ClusterNode> nodes = *nodes_in(node.text);
  decltype(offer.members) listed;
  for (const ClusterNode& one : nodes) listed[std::to_string(one.id)] = one.addresses;
  return listed != offer.members || offer.cluster != node.cluster.name;
}

// A node without a name takes its host name, unless another member has it.
std::string name_clash(const JoinNodeFiles& files) {
  std::array<char, base::kNodeNameBytesMax + 1> host{};
  if (gethostname(host.data(), host.size()) != 0) return "";
  const std::vector<ClusterNode> nodes = *nodes_in(files.config);
  const auto other = std::ranges::find_if(nodes, [&](const ClusterNode& one) {
    return one.id != files.node && !one.name.empty() &&
           base::is_same_node_name(one.name, host.data());
  });
  if (other == nodes.end()) return "";
  const std::string id = std::to_string(other->id);
  return "This node gets no name, because node " + id + " is already called " +
         printable(other->name) +
         ". If that machine is gone, free the name with \"lockctl members remove " + id +
         "\". Then run: lockctl members set-name " + std::to_string(files.node) + " NAME";
}

SetupOptions setup_options_of(const JoinOptions& options) {
  SetupOptions setup;
  setup.folder = options.folder;
  setup.no_start = options.no_start;
  return setup;
}

// An earlier run may have been interrupted before it started the node.
AdminReport start_if_new(const JoinOptions& options, AdminReport report) {
  const auto node = LocalNode::read(options.folder);
  if (!node || node->is_running() || !node->is_new()) return report;
  const SetupReport start = start_node(setup_options_of(options));
  report.changed = start.started;
  report.lines.insert(report.lines.end(), start.said.begin(), start.said.end());
  return report;
}

bool await_vote(const std::string& socket, std::uint32_t node) {
  const auto deadline = std::chrono::steady_clock::now() + kJoinReadyTimeout;
  while (std::chrono::steady_clock::now() < deadline) {
    auto query = Query::connect(socket);
    const auto members = query ? current_members(*query) : base::error(query.error());
    if (members && has_its_vote(*members, node)) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  return false;
}

// Its functions throw if a message lacks a field.
class Joiner {
 public:
  Joiner(const JoinOptions& options, const JoinToken& token, JoinConnection connection)
      : options_(options),
        token_(token),
        folder_(options.folder.empty() ? kSystemFolder : options.folder),
        connection_(std::move(connection)) {}

  AdminResult run() {
    const auto offer = receive().transform(read_join_offer);
    if (!offer) return base::error(offer.error());
    return offer->kind == Invitation::Kind::agent ? join_as_agent(offer->agent)
                                                  : join_as_node(offer->kind, *offer);
  }

 private:
  base::Result<Json, Failure> receive() {
    auto message = connection_.receive();
    if (!message)
      return refuse(kUnavailable, "the connection to the member broke; run the command again");
    if (const auto refusal = read_join_refusal(*message)) return base::error(*refusal);
    return std::move(*message);
  }

  static base::Result<void, Failure> require_program(const std::string& name) {
    if (run_program({find_daemon(name), "--version"}, {}).exit_code == 0) return {};
    return refuse(kCannotCreate, "cannot find the program " + name + "; install it first");
  }

  AdminResult join_as_agent(const std::string& name) {
    if (LocalNode::exists(options_.folder))
      return refuse(kConfig,
                    "this token is for an agent, but this machine is a node; use it elsewhere");
    const auto before = read_file(folder_ + "/agent.toml").and_then(agent_in);
    if (before && before->name != name && !options_.force) {
      return refuse(kConfig, "this machine is the agent " + printable(before->name) +
                                 "; add --force to replace it");
    }
    if (const auto there = require_program("lockd-agent"); !there)
      return base::error(there.error());
    const auto keys = lockd::generate_key_pair();
    if (!keys) return refuse(kInternal, keys.error());
    connection_.send({{"public_key", keys->public_key}});
    const auto files = receive().transform(read_agent_files);
    if (!files) return base::error(files.error());

    AgentSetupOptions setup;
    setup.folder = options_.folder;
    setup.force = options_.force;
    setup.no_start = options_.no_start;
    const auto installed = install_agent(
        setup, {name, files->nodes, files->certificate, keys->private_key, files->authority});
    if (!installed) return base::error(installed.error());
    const bool waits = installed->started && !before;  // An older file may name another socket.
    if (const auto failure = waits ? await_ready(kJoinReadyTimeout, kSystemSocket) : std::nullopt)
      return refuse(kBusy, "the agent is set up, but " + failure->message);
    write_receipt();
    return AdminReport{true, installed->said, {{"agent", name}, {"started", installed->started}}};
  }

  AdminResult join_as_node(Invitation::Kind kind, const JoinOffer& offer) {
    if (LocalNode::exists(options_.folder)) {
      auto node = LocalNode::read(options_.folder);
      if (!node) return base::error(node.error());
      old_ = std::move(*node);
    }
    const std::string old_id = std::to_string(old_ ? old_->own.id : 0);
    const bool is_of_cluster = old_ && old_->cluster.uuid == offer.uuid;
    const bool is_member = is_of_cluster && offer.members.contains(old_id);
    const bool replaces = kind == Invitation::Kind::replacement;
    const auto invited = offer.node;
    const bool corrects = is_of_cluster && kind == Invitation::Kind::founder &&
                          has_other_founders(*old_, offer) && old_->is_new();
    keeps_config_ = is_member && (replaces || corrects) && old_->own.id == invited;
    if (old_ && !keeps_config_ && !corrects && !options_.force) {
      if (is_member && (invited == 0 || invited == old_->own.id)) return already_joined(offer);
      // Only a node that the cluster has removed loses its files without a question.
      if (!is_of_cluster || is_member || old_->own.id == 0) {
        return refuse(kConfig, std::string("this machine is ") +
                                   (is_of_cluster ? "another node of this" : "a node of another") +
                                   " cluster; if that node is no longer needed, add --force");
      }
    }
    if (const auto ready = check_machine(kind, offer); !ready) return base::error(ready.error());
    if (corrects) {
      if (const auto stopped = old_->stop_while_new(); !stopped)
        return base::error(stopped.error());
    }
    connection_.send(
        {{"addresses", own_addresses()}, {"former_id", is_of_cluster ? old_->own.id : 0}});
    const auto files = receive().transform(read_node_files);
    if (!files) return base::error(files.error());
    const auto installed = install(kind, *files);
    if (installed) write_receipt();
    connection_.send({{"installed", installed.has_value()}});
    if (!installed) {
      return refuse(installed.error().exit_code,
                    installed.error().message + "\nThe token is used up; ask for a new one.");
    }
    AdminResult report = report_on(kind, start_node(setup_options_of(options_), *installed));
    const std::string clash = kind == Invitation::Kind::node ? name_clash(*files) : "";
    if (report && !clash.empty()) {
      report->lines.push_back("WARNING: " + clash);
      report->details["warning"] = clash;
    }
    return report;
  }

  AdminReport already_joined(const JoinOffer& offer) {
    write_receipt();
    connection_.send({{"unneeded", true}});
    const std::string id = std::to_string(old_->own.id);
    AdminReport report{false,
                       {"this machine is already node " + id + " of the cluster"},
                       {{"node", old_->own.id}}};
    if (!options_.addresses.empty() && own_addresses() != offer.members.at(id)) {
      report.lines.push_back(
          "--address was not applied. To change it, run \"lockctl members remove " + id +
          "\" on a member, and join with a new token");
    }
    return start_if_new(options_, std::move(report));
  }

  void write_receipt() const {
    base::replace_private_file(folder_ + kReceiptFile, base::bytes_of(token_.id + "\n"));
  }

  base::Result<void, Failure> check_machine(Invitation::Kind kind, const JoinOffer& offer) const {
    const std::string id = std::to_string(offer.node);
    if (kind != Invitation::Kind::node && !options_.addresses.empty())
      return refuse(kUsage, "the cluster has already assigned addresses to node " + id +
                                "; leave out --address");
    if (kind != Invitation::Kind::node && !offer.members.contains(id))
      return refuse(kBusy,
                    "node " + id + " has been removed; run \"lockctl invite\" to add it again");
    const auto addresses = kind == Invitation::Kind::node ? own_addresses() : offer.members.at(id);
    const bool keeps_addresses = keeps_config_ && kind == Invitation::Kind::replacement;
    if (!keeps_addresses && !addresses.empty() && !find_self({{1, {addresses.front()}}})) {
      return refuse(kUsage, "the node is assigned the address " + printable(addresses.front()) +
                                ", which does not belong to this machine; use the token on the "
                                "right machine, or correct the address");
    }
    if (file_exists(folder_ + "/agent.toml"))
      return refuse(kConfig, "this machine is an agent; stop it and delete agent.toml first");
    return require_program("lockd");
  }

  // By default the node uses the address from which it has reached the member, and the same port.
  std::vector<std::string> own_addresses() const {
    if (options_.addresses.empty())
      return {to_string(
          base::Address{connection_.own_host(), base::parse_address(token_.address)->port})};
    std::vector<std::string> addresses = options_.addresses;
    for (std::string& address : addresses) address = with_port(address);
    return addresses;
  }

  base::Result<SetupReport, Failure> install(Invitation::Kind kind,
                                             const JoinNodeFiles& files) const {
    SetupOptions setup = setup_options_of(options_);
    setup.replace = kind != Invitation::Kind::founder;
    NodePlan plan;
    plan.self = files.node;
    plan.file = files.config;
    plan.key = files.key;
    plan.stored_authority = files.authority;
    plan.stored_listen = files.listen;
    const auto nodes = nodes_in(plan.file);
    if (!nodes) return refuse(kConfig, "the member's configuration: " + nodes.error());
    OwnPart own = keeps_config_ ? own_part_in(old_->text) : own_part(setup, plan.self);
    own.key_file = "key";
    if (keeps_config_) {
      plan.file = setup.replace ? with_nodes(old_->text, *nodes)
                                : with_founders(old_->text, identity_in(plan.file).name, *nodes);
    }
    plan.file = adopted_file(plan.file, own);
    plan.replaces_config = keeps_config_;

    // A machine without a configuration can still have a key or a record.
    LocalNode leftovers;
    leftovers.folder = folder_;
    leftovers.own.state_dir = std::filesystem::path(folder_) / own.state_dir;
    leftovers.own.socket = std::filesystem::path(folder_) / own.socket;
    if (old_ || kind == Invitation::Kind::replacement || options_.force) {
      const auto retired = retire(old_.value_or(leftovers), keeps_config_);
      if (!retired) return base::error(retired.error());
    }
    return install_node(setup, plan);
  }

  AdminResult report_on(Invitation::Kind kind, const SetupReport& installed) const {
    AdminReport report{
        true, installed.said, {{"node", installed.node}, {"started", installed.started}}};
    if (!installed.started || kind == Invitation::Kind::founder) return report;
    const std::string name = "node " + std::to_string(installed.node);
    if (!await_vote(keeps_config_ ? old_->own.socket : kSystemSocket, installed.node)) {
      return refuse(kBusy,
                    name +
                        " is set up, but has no vote yet; check that UDP reaches it, and see "
                        "\"lockctl members\"");
    }
    report.lines.push_back(name + " is a member");
    return report;
  }

  const JoinOptions& options_;
  const JoinToken& token_;
  std::string folder_;
  JoinConnection connection_;
  std::optional<LocalNode> old_;  // The node that this machine has been so far.
  bool keeps_config_ = false;
};

}  // namespace

AdminResult join(const JoinOptions& options) try {
  std::string text = options.token;
  if (text == "-") {
    text.assign(1024, ' ');
    std::cin.read(text.data(), std::ssize(text));
  }
  const auto token = parse_join_token(text);
  if (!token) return refuse(kUsage, "the token is mistyped or incomplete; copy all of it again");

  const std::string folder = options.folder.empty() ? kSystemFolder : options.folder;
  const std::string receipt = folder + kReceiptFile;
  const bool is_set_up = LocalNode::exists(options.folder) || file_exists(folder + "/agent.toml");
  if (is_set_up && read_file(receipt).value_or("") == token->id + "\n")
    return start_if_new(options, {false, {"this machine has already joined with this token"}});
  if (const auto made = make_folder(folder, 0755, std::nullopt); !made)
    return base::error(made.error());
  if (access(folder.c_str(), W_OK) != 0) return not_written(folder, errno);

  auto connection = JoinConnection::connect(*token);
  if (!connection) return base::error(connection.error());
  return Joiner(options, *token, std::move(*connection)).run();
} catch (const Json::exception&) {
  return refuse(kInternal, "the member's answer is malformed; install the same version here");
}

}  // namespace tools::lockctl
