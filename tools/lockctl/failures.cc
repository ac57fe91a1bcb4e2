#include "tools/lockctl/failures.h"

#include <algorithm>

#include "liblock/api/handle.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/shared_options.h"
#include "tools/lockctl/run/patience.h"

namespace tools::lockctl {
namespace {

using liblock::operations::Recover;

std::string end_in_words(const ShownFailure& failure) {
  return "Failure " + std::to_string(value(failure.id)) + " has ended, so " +
         (failure.is_cold_start()
              ? "the lockspace " + printable(failure.lockspace) + " grants all requests again."
              : "its locks are freed and their waiters can proceed.");
}

}  // namespace

base::Result<FailureList, Failure> FailureCommands::list() const {
  auto found = query_.failures(lockspace_);
  if (found && !found->quorate) return base::error(query_.failure(LOCK_ERROR_NOT_QUORATE));
  return found;
}

base::Result<FailureDetails, Failure> FailureCommands::show() const {
  auto failure = find();
  if (!failure) return base::error(failure.error());
  auto locks = query_.retained_locks(failure->id);
  if (!locks) return base::error(locks.error());
  return FailureDetails{std::move(*failure), std::move(*locks)};
}

AdminResult FailureCommands::ticket() const {
  const auto found = list();
  if (!found) return base::error(found.error());
  if (const Step supported = query_.check_format(); !supported)
    return base::error(supported.error());
  return AdminReport{false, {std::to_string(found->ticket)}, {{"ticket", found->ticket}}};
}

AdminResult FailureCommands::confirm() const {
  const auto failure = find();
  if (!failure) return base::error(failure.error());
  const Step done = recover(*failure, options_.tokens_checked ? Recover::Step::tokens_checked
                                                              : Recover::Step::holder_stopped);
  if (!done) return base::error(done.error());
  AdminReport report{!failure->harmless,
                     {failure->harmless ? "This failure needs no further confirmation."
                                        : "The holder now counts as harmless."}};
  add_outlook(report, {*failure});
  return report;
}

AdminResult FailureCommands::fenced() const {
  auto before = list();
  if (!before) return base::error(before.error());
  if (const Step supported = query_.check_format(); !supported)
    return base::error(supported.error());
  const auto members = query_.members();
  if (!members) return base::error(members.error());

  // A node that has been removed from the cluster can still have failures.
  protocol::NodeId node{node_id_of(options_.node)};
  const auto ran_there = [&](const ShownFailure& one) {
    return !one.is_cold_start() && one.agent_machine() == options_.agent &&
           (!one.agent.empty() || one.node == node);
  };
  if (options_.agent.empty() && value(node) == 0) {
    const auto member = member_called(*members, options_.node);
    if (!member) return base::error(Failure{kUsage, member.error().message});
    node = protocol::NodeId{*member};
  }
  const Step done = submit([&](lock_client* session) {
    return session->client.confirm_fencing({node, options_.agent, options_.ticket});
  });
  if (!done && done.error().error == LOCK_ERROR_INVALID) {
    return base::error(Failure{kUsage,
                               "this cluster has not issued that ticket; run \"lockctl failures "
                               "ticket\", and then fence the machine again"});
  }
  if (!done && done.error().error != LOCK_ERROR_NOT_FOUND) return base::error(done.error());

  const std::string machine =
      options_.agent.empty() ? "node " + base::to_string(node) : "agent " + options_.agent;
  AdminReport report{
      done.has_value(),
      {done ? "The holders on " + machine + " that are older than the ticket now count as harmless."
            : "Nothing has changed, because " + machine +
                  " has no failed holder that is older than the ticket."}};
  std::erase_if(before->failures, std::not_fn(ran_there));
  add_outlook(report, before->failures);
  return report;
}

AdminResult FailureCommands::recovered() const {
  const auto failure = find();
  if (!failure) return base::error(failure.error());
  if (const Step done = recover(*failure, Recover::Step::finish); !done)
    return base::error(done.error());
  return AdminReport{true,
                     {end_in_words(*failure)},
                     {{"ended", Json::array({options_.failure})}, {"failures", Json::array()}}};
}

base::Result<ShownFailure, Failure> FailureCommands::find() const {
  const auto found = query_.find_failure(protocol::SessionId{options_.failure});
  if (!found) return base::error(found.error());
  if (*found && (lockspace_.empty() || (*found)->lockspace == lockspace_)) return **found;
  return base::error(unknown());
}

Failure FailureCommands::unknown() const {
  return {kLost,
          "there is no failure " + std::to_string(options_.failure) +
              (lockspace_.empty() ? "" : " in the lockspace " + printable(lockspace_)) +
              ". It may have ended already; \"lockctl failures\" lists those that you may see"};
}

FailureCommands::Step FailureCommands::submit(
    const std::function<int(lock_client*)>& statement) const {
  lock_options options{};
  options.command = "lockctl failures";
  Patience patience(std::nullopt);
  const auto session =
      connect(options, socket_, patience, AtLimit::fail, [](const std::string&) {});
  if (!session) return base::error(session.error());
  const int error = statement(session->get());
  if (error == 0) return {};
  if (error != LOCK_ERROR_LOST && !is_transient(error))
    return base::error(failure_of(error, session->get(), socket_));
  return base::error(Failure{kUnavailable,
                             "the daemon or the quorum was lost, so it is unknown whether the "
                             "command took effect; it is safe to repeat it"});
}

FailureCommands::Step FailureCommands::recover(const ShownFailure& failure,
                                               Recover::Step step) const {
  Step done = submit([&](lock_client* session) {
    return session->client.recover({failure.lockspace, failure.id, step});
  });
  if (done) return done;
  if (done.error().error == LOCK_ERROR_NOT_FOUND) return base::error(unknown());
  if (done.error().error != LOCK_ERROR_BUSY) return done;
  return base::error(Failure{
      kBusy,
      "only a failure in the repair stage can be declared recovered. " + explanation_of(failure)});
}

// The statement has been accepted, so a query that fails now does not fail the command.
void FailureCommands::add_outlook(AdminReport& report,
                                  const std::vector<ShownFailure>& affected) const {
  const auto now = list();
  if (!now) {
    report.lines.emplace_back("Run \"lockctl failures\" to see what happens next.");
    return;
  }
  Json ended = Json::array();
  std::vector<ShownFailure> remaining;
  for (const ShownFailure& one : affected) {
    const auto found = std::ranges::lower_bound(now->failures, one.id, {}, &ShownFailure::id);
    if (found == now->failures.end() || found->id != one.id) {
      ended.push_back(value(one.id));
      report.lines.push_back(end_in_words(one));
    } else {
      remaining.push_back(*found);
      report.lines.insert(report.lines.end(), {summary_of(*found), advice_on(*found)});
    }
  }
  report.details = {{"ended", ended}, {"failures", failures_json(remaining)}};
}

}  // namespace tools::lockctl
