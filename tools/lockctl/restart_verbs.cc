#include "tools/lockctl/restart_verbs.h"

#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kColdStartFooter =
    R"(A cluster that has lost its lock table grants nothing until the leases of all earlier holders have
expired. Without a subcommand, this shows how long that takes.

Exit codes: 69 no daemon; 64 usage, 77 permission, 78 configuration.)";

constexpr const char* kEndColdStartFooter = R"(Example, on a node:
  lockctl cold-start end --holders-stopped

Use this only if every program that held a lock has stopped, on all nodes, behind all agents and over
HTTP. If one still runs, it works at the same time as the next holder of its lock. The command also
gives up a table that an absent node may still have. Retaining lockspaces stay closed.

Only root and lockd's user can do this. Every node logs the statement with its author.

Exit codes: 75 refused or timed out; 69 no daemon or no quorum; 64 usage, 78 lockd is too old.)";

constexpr const char* kMayStopFooter =
    R"(A node may stop if the other nodes have the lock table and a majority of the votes, no program on it
is in a process group, and its daemon could start again. The answer reserves nothing, so stop one node
at a time, or take the lock "restart" in the lockspace "lockd" first, as lockd-restart does.

Members that rejoin may stay, unless "lockctl groups" lists them as unprotected. The node must not
stop while it has the only complete copy of a state, and another copy is incomplete or running.

With --restart, the others need no majority if all nodes are present. If they do not keep the table,
this node must be able to save it, and it must have at most 200,000 locks and sessions.

With --json, a refusal has a "reason": fencing, groups, quorum, table, members or start.

Exit codes: 0 the node may stop; 75 it may not yet; 78 lockd could not start again; 69 no daemon;
64 usage.)";

}  // namespace

void RestartVerbs::add_to(CLI::App& app) {
  may_stop_ = app.add_subcommand("may-stop", "Exit with 0 only if the cluster can spare this node");
  may_stop_->footer(kMayStopFooter);
  may_stop_->add_option("-w,--wait", wait_, "Wait up to this long until it can (default: 0)")
      ->type_name("TIME")
      ->check(checked_duration);
  may_stop_->add_flag("--restart", restart_,
                      "Ask about a restart of lockd, and not of the machine");
  may_stop_
      ->add_option(
          "--locks-max", locks_max_,
          "Refuse if the cluster has more than N locks, and a program is connected to this node")
      ->type_name("N")
      ->needs("--restart");
  cold_start_ = app.add_subcommand("cold-start", "Show or end the wait after a cold start");
  cold_start_->footer(kColdStartFooter)->require_subcommand(0, 1);
  CLI::App* end = cold_start_->add_subcommand("end", "Grant locks again without further waiting");
  end->footer(kEndColdStartFooter);
  end->add_flag("--holders-stopped", holders_stopped_,
                "State that every program that held a lock before the cold start has stopped");
}

std::optional<Verb> RestartVerbs::options() const {
  if (may_stop_->parsed())
    return MayStopOptions{duration_of(wait_).value_or(base::Duration(0)), restart_, locks_max_};
  if (!cold_start_->parsed()) return std::nullopt;
  return ColdStartOptions{cold_start_->got_subcommand("end"), holders_stopped_};
}

}  // namespace tools::lockctl
