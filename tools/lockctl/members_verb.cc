#include "tools/lockctl/members_verb.h"
#include "base/ids.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kFooter = R"(Without a subcommand, this lists the members and their states.
A second table shows the links of this node, as lockctl status does.

To add a machine, or to replace its disk, use "lockctl invite". It runs add or replace for you.

Locks stay held and programs keep running during a change. Only root and lockd's user may change
the membership.

Exit codes: 75 refused or timed out; the message says why and what to do.
69 no daemon; 64 usage, 77 permission, 78 configuration, 70 internal.
Without the rights of root or lockd's user, a change is refused with 75.)";

std::string checked_node_name(const std::string& text) {
  return base::is_node_name(text)
             ? std::string()
             : "a node name must be 1 to 64 printable ASCII characters without spaces";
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
                  "The address at which the members reach the node, such as 192.0.2.4:5500 or "
                  "node4.example:5500")
      ->required();
  verb.add_option(
      "ADDRESS2", options_.second_address,
      "The node's address on a second network, which keeps the ring running if the first fails");
}

void MembersVerb::add_to(CLI::App& app) {
  verb_ = app.add_subcommand("members", "List, add, remove or replace the members of the cluster");
  verb_->footer(kFooter);
  verb_->require_subcommand(0, 1);
  add_ = add_change_of_node("add", "Add a node; it votes once it has received the lock table");
  add_addresses(*add_);
  add_->add_option("--votes", options_.votes, "The number of votes of the node (default: 1)")
      ->type_name("N")
      ->check(CLI::Range(0u, 255u));
  add_->add_flag("--witness", options_.witness,
                 "Add a witness, which votes but serves no programs");
  add_->add_option("--name", options_.name,
                   "The name of the node (default: the name that it reports)")
      ->type_name("NAME")
      ->check(checked_node_name);
  remove_ = add_change_of_node(
      "remove", "Remove a node; its locks are released once its programs have stopped");
  replace_ = add_change_of_node("replace", "Restore the vote of a node that has a new disk");
  set_votes_ = add_change_of_node("set-votes", "Change the votes of a node");
  set_votes_->add_option("N", options_.votes, "0 to 255")->required()->check(CLI::Range(0u, 255u));
  set_name_ = add_change_of_node("set-name", "Rename a node");
  set_name_->add_option("NAME", options_.name, "The new name")
      ->required()
      ->check(checked_node_name);
  set_addresses_ = add_change_of_node("set-addresses",
                                      "Change the addresses of a node. Run this on that node, or "
                                      "on any member while that node is absent");
  add_addresses(*set_addresses_);
  set_sessions_ =
      add_change("set-sessions", "Change how many sessions one user may have on a node");
  set_sessions_->add_option("N", options_.votes, "1 to 16384, or 0 for the default of 256")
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
    if (options.node == 0) throw CLI::ValidationError("ID", "a new node needs a numeric id");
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
