// Decides which locks are retained, and creates the failures that own them
// [safety rules 100 to 103]. RecoveryRules ends those failures.
#pragma once

#include <cstdint>

#include "lockd/state/state_context.h"

namespace lockd {

class RetentionRules : private StateContext {
 public:
  RetentionRules(const StateContext& context, Failures& failures, SessionTable& sessions,
                 std::uint32_t second)
      : StateContext(context), failures_(failures), sessions_(sessions), second_(second) {}

  void on(const Step& step, const NodeStopping& stopping);
  void note_stop(base::NodeId node);
  void note_return(base::NodeId node);
  void forget_stops_of_former_members();

  // These record what is known about a holder, in case its locks have to be retained.
  void note_unreported_grants(const Session& session);
  void note_conversion(const Session& session);
  void note_request(SessionId id);
  void note_resume(SessionId id);
  void note_loss(const Session& session, Loss loss);
  void note_close(const Session& session, Close::Cause cause);
  void note_expiry(const Session& session);

  // The session is about to end, and its remaining locks will join the failures that expect them.
  void note_end(const Session& session, Effects& effects);

  // The lock table asks the result about each lock that it frees. It is valid for one command.
  dlm::Retainer retainer_at_end(const Session* holder, Effects& effects);
  dlm::Retainer retainer_at_release(const Session& holder, const dlm::Release& release,
                                    base::LockFlags flags, Effects& effects);

  // Gives each retaining lockspace a failure for the holders from before a cold start.
  void close_retaining_lockspaces();

 private:
  // An `aborted` lock is retained although its holder lives.
  dlm::Retainer retainer_of(const Session& holder, const Suspect& suspect, bool aborted,
                            Effects& effects);
  void extend_failure(SessionId id, const Session& holder, const Suspect& suspect,
                      Effects& effects);
  SessionId add_failure(const Session& holder, const Failure& failure, bool waits);

  Failures& failures_;
  SessionTable& sessions_;
  std::uint32_t second_;
};

}  // namespace lockd
