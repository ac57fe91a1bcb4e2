#include "tools/lockctl/members_verb.h"
#include "base/ids.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kFooter = R"(Without a verb it shows who the members are, and how they are.
A second table shows the links of this node, as lockctl status does.

To add a machine, or to replace its disk, use "lockctl invite". It runs add or replace for you.

Locks and programs go on through every change. Root and the user of lockd may change members.

Exit codes: 75 refused, or not done in time; the text says why and what to do.
69 no daemon; 64 usage, 77 permission, 78 configuration, 70 internal.)";

std::string checked_node_name(const std::string& text) {
  return base::is_node_name(text)
             ? std::string()
             : "the name of a node has 1 to 64 printable ASCII characters, and no spaces";
}

}  // namespace

CLI::App* MembersVerb::add_change(const std::string& name, const std::string& help) {
  CLI::App* verb = verb_->add_subcommand(name, help);
  verb->footer(kFooter);
  add_change_terms(*verb, options_.dry_run, options_.from, wait_);
  return verb;
}

CLI::App* MembersVerb::add_change_of_node(const std::string& name, const std::string& help) {
  CLI::App* verb = add_change(name, help);
  verb->add_option("ID", node_, "The id of the node, or the name of a member")
      ->required()
      ->check(checked_node);
  return verb;
}

void MembersVerb::add_addresses(CLI::App& verb) {
  verb.add_option("ADDRESS", options_.address,
                  "As the members reach it: 192.0.2.4:5500, or node4.example:5500")
      ->required();
  verb.add_option("ADDRESS2", options_.second_address,
                  "The same on another network, over which the ring goes on if the first fails");
}

void MembersVerb::add_to(CLI::App& app) {
  verb_ = app.add_subcommand("members", "The members of the cluster; add, remove, replace them");
  verb_->footer(kFooter);
  verb_->require_subcommand(0, 1);
  add_ = add_change_of_node("add", "Let a node in; it votes when it has the table");
  add_addresses(*add_);
  add_->add_option("--votes", options_.votes, "Its votes (1)")
      ->type_name("N")
      ->check(CLI::Range(0u, 255u));
  add_->add_flag("--witness", options_.witness, "It votes, and serves no programs");
  add_->add_option("--name", options_.name, "What it is called; else the name that it tells itself")
      ->type_name("NAME")
      ->check(checked_node_name);
  remove_ = add_change_of_node(
      "remove", "Take a node out; its locks are free when its programs have stopped");
  replace_ = add_change_of_node("replace", "A node has a new disk: give its vote to that one");
  set_votes_ = add_change_of_node("set-votes", "Change the votes of a node");
  set_votes_->add_option("N", options_.votes, "0 to 255")->required()->check(CLI::Range(0u, 255u));
  set_name_ = add_change_of_node("set-name", "Change what a node is called");
  set_name_->add_option("NAME", options_.name, "The new name")
      ->required()
      ->check(checked_node_name);
  set_addresses_ = add_change_of_node(
      "set-addresses",
      "Change where a node is reached. Run it on that node, or on any member while it is away");
  add_addresses(*set_addresses_);
  set_sessions_ =
      add_change("set-sessions", "Change how many sessions one user may have on a node");
  set_sessions_->add_option("N", options_.votes, "1 to 16384; 0 for the usual number, which is 256")
      ->required()
      ->check(CLI::Range(0u, 16384u));
}

std::optional<Verb> MembersVerb::options() const {
  using Change = ChangeMembersOptions::Change;
  if (!verb_->parsed()) return std::nullopt;
  ChangeMembersOptions options = options_;
  options.wait = duration_of(wait_).value_or(options.wait);
  options.node = node_id_of(node_);
  if (options.node == 0) options.node_name = node_;
  if (add_->parsed()) {
    if (options.node == 0) throw CLI::ValidationError("ID", "a new node needs a number as its id");
    options.change = Change::add;
  } else if (remove_->parsed()) {
    options.change = Change::remove;
  } else if (replace_->parsed()) {
    options.change = Change::replace;
  } else if (set_votes_->parsed()) {
    options.change = Change::set_votes;
  } else if (set_addresses_->parsed()) {
    options.change = Change::set_addresses;
  } else if (set_sessions_->parsed()) {
    options.change = Change::set_sessions;
  } else if (set_name_->parsed()) {
    options.change = Change::set_name;
  } else {
    return MembersOptions{};
  }
  return options;
}

}  // namespace tools::lockctl
