#include "tools/lockctl/failures_verb.h"

#include "base/agents.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kFailuresFooter =
    R"(Without a subcommand, this lists the retaining lockspaces and their failures. A failure consists of
the locks that one holder has left behind. It waits for the holder's lease to expire, then for a
confirmation that the holder is harmless, and then for a repair if its lockspace asks for one.

Ringlock cannot verify what you state with confirm, fenced and recovered, and a false statement can
corrupt your data. They need the administer permission. Only root and lockd's user can use fenced.

Take the ticket before you fence a machine:
  ticket=$(lockctl failures ticket)
  ./power-off node3 && lockctl failures fenced --node 3 --ticket "$ticket"

Exit codes:
  75 the failure is not in the repair stage yet
  79 there is no such failure; it may have ended already
  69 no daemon or no quorum; 64 usage, 77 permission, 78 lockd is too old, 70 internal)";

std::string checked_failure(const std::string& text) {
  return number_of(text) ? "" : "expected the id of a failure, as \"lockctl failures\" prints it";
}

std::string checked_ticket(const std::string& text) {
  return number_of(text).value_or(0) != 0 ? ""
                                          : "expected the output of \"lockctl failures ticket\"";
}

std::string checked_fenced_agent(const std::string& text) {
  return base::names_agent_machine(text)
             ? ""
             : "an agent name has 1 to 64 letters, digits, dots, hyphens and underscores, and so "
               "has an instance after a slash";
}

}  // namespace

CLI::App* FailuresVerb::add_to(CLI::App& app) {
  verb_ = app.add_subcommand("failures", "List failed holders, and free their retained locks");
  verb_->footer(kFailuresFooter);
  verb_->require_subcommand(0, 1);
  show_ = verb_->add_subcommand("show", "Show a failure, its locks and the next step");
  ticket_ = verb_->add_subcommand("ticket", "Print the ticket that you need before you fence");
  add_fenced();
  confirm_ = verb_->add_subcommand("confirm", "State that a failed holder can no longer write");
  confirm_->add_flag("--tokens-checked", options_.tokens_checked,
                     "The holder may still run, but the resource rejects its fencing tokens");
  recovered_ = verb_->add_subcommand("recovered", "State that the data needs no further repair");
  for (CLI::App* one : {show_, confirm_, recovered_}) {
    one->add_option("FAILURE", failure_text_, "The failure's id")
        ->required()
        ->check(checked_failure);
  }
  return verb_;
}

void FailuresVerb::add_fenced() {
  fenced_ = verb_->add_subcommand("fenced", "State that a machine has been fenced");
  auto* node = fenced_->add_option("--node", options_.node, "The id or name of the fenced node");
  node->type_name("NODE")->check(checked_node);
  fenced_
      ->add_option("--agent", options_.agent,
                   "The agent on the fenced machine, as NAME or NAME/INSTANCE")
      ->type_name("AGENT")
      ->check(checked_fenced_agent)
      ->excludes(node);
  fenced_->add_option("--ticket", ticket_text_, "A ticket that you took before the fencing began")
      ->type_name("TICKET")
      ->required()
      ->check(checked_ticket);
}

std::optional<Verb> FailuresVerb::options() const {
  using Action = FailuresOptions::Action;
  if (!verb_->parsed()) return std::nullopt;
  FailuresOptions options = options_;
  options.failure = number_of(failure_text_).value_or(0);
  options.ticket = number_of(ticket_text_).value_or(0);
  if (show_->parsed()) options.action = Action::show;
  if (ticket_->parsed()) options.action = Action::ticket;
  if (confirm_->parsed()) options.action = Action::confirm;
  if (recovered_->parsed()) options.action = Action::recovered;
  if (!fenced_->parsed()) return options;
  options.action = Action::fenced;
  if (options.node.empty() && options.agent.empty()) throw CLI::RequiredError("--node or --agent");
  if (verb_->count("--lockspace") > 0)
    throw CLI::ValidationError("--lockspace",
                               "does not apply, because fencing covers all lockspaces");
  return options;
}

}  // namespace tools::lockctl
