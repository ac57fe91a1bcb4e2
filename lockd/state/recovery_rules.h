// Advances failures through their stages, and ends them [safety rules 103 to 106]. RetentionRules
// creates them.
#pragma once

#include <span>
#include <string>

#include "lockd/state/state_context.h"

namespace lockd {

class RecoveryRules : private StateContext {
 public:
  RecoveryRules(const StateContext& context, Failures& failures, SessionTable& sessions,
                dlm::Table& locks, dlm::Effects& changes)
      : StateContext(context),
        failures_(failures),
        sessions_(sessions),
        locks_(locks),
        changes_(changes) {}

  void on(const Step& step, const Recover& recover);
  void on(const Step& step, const ConfirmFencing& confirm);
  void on(const Step& step, const HolderGone& gone);

  // The leases from before a cold start have run out.
  void end_cold_wait(Effects& effects);

  // Whether a lockspace for members only is in the fencing stage of a cold start.
  bool awaits_machines(base::Bytes lockspace) const;

  // Executes an admitted request that adopts a retained lock.
  void adopt_retained(const Step& step, const Acquire& acquire);

  // The EXPIRE of the failure's mark has been ordered.
  void end_wait_of_failure(SessionId id, Effects& effects);

  // A release in this retaining lockspace has had these flags [safety rule 126].
  void follow_release(SessionId holder, const std::string& lockspace, base::LockFlags flags,
                      Effects& effects);

  // Returns whether a part would wait for a failure that in turn waits for this holder.
  bool waits_for_own_failure(SessionId holder, std::span<const dlm::Part> parts) const;

  // The holder's session ends. Only a failure that expects more locks stays open.
  void complete_failures_of(SessionId holder, Effects& effects);

  // The holder has no more locks to lose, so all its failures are complete.
  void forget_holder(SessionId holder, Effects& effects);

  // Makes requests for the resource wait until the failure has ended. It returns false at a limit.
  bool put_gate(SessionId failure, const dlm::ResourceName& name, dlm::LockFlags flags = 0);

  // The same, also for the requests that already wait. The table must be cold.
  bool put_gate_first(SessionId failure, const dlm::ResourceName& name);

 private:
  dlm::LockName name_of_gate(SessionId failure, const dlm::ResourceName& name) const;
  bool may_have_been_fenced(const Session& session) const;
  bool covers(const ConfirmFencing& confirm, const Session& session) const;
  bool account_for(const Step& step, SessionId by, SessionId cold, base::NodeId node,
                   FailureChanged::Kind proof);
  void declare_harmless(const Step& step, SessionId by, SessionId id, FailureChanged::Kind proof);
  void end_waits_that_delay(const Failure& failure);
  void advance_failure(SessionId id, bool harmless, Effects& effects);
  void complete_failure(SessionId id, Effects& effects);
  void end_failure_if_done(SessionId id, Effects& effects);
  void end_failure(SessionId id, SessionId by, Effects& effects);

  Failures& failures_;
  SessionTable& sessions_;
  dlm::Table& locks_;
  dlm::Effects& changes_;
};

}  // namespace lockd
