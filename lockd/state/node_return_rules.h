// Keeps a node's orphan locks and lockspaces through a short absence of its daemon
// [safety rule 85]. No client resumes them, so the daemon itself does.
#pragma once

#include "lockd/state/lockspace_rules.h"
#include "lockd/state/recovery_rules.h"
#include "lockd/state/retention_rules.h"
#include "lockd/state/state_context.h"

namespace lockd {

class NodeReturnRules : private StateContext {
 public:
  NodeReturnRules(const StateContext& context, NodeBoots& boots, SessionTable& sessions,
                  LockspaceTable& lockspaces, const LockspaceRules& lockspace_rules,
                  const RetentionRules& retention_rules, const RecoveryRules& recovery_rules)
      : StateContext(context),
        boots_(boots),
        sessions_(sessions),
        lockspaces_(lockspaces),
        lockspace_rules_(lockspace_rules),
        retention_rules_(retention_rules),
        recovery_rules_(recovery_rules) {}

  [[nodiscard]] base::Steps arrive(const Step& step, const NodePresent& present);
  void on(const Step& step, const NodeStopped& stopped);

  // Makes what the departed daemon held without a client wait for its successor.
  [[nodiscard]] base::Steps await_return(const Departure& departure, Effects& effects);

  // How the locks of a session end when its wait is over.
  dlm::Ending ending_at_expiry(const Session& session) const;

 private:
  base::Steps return_orphans(const Step& step);
  base::Steps return_lockspaces(const Step& step);

  NodeBoots& boots_;
  SessionTable& sessions_;
  LockspaceTable& lockspaces_;
  LockspaceRules lockspace_rules_;
  RetentionRules retention_rules_;
  RecoveryRules recovery_rules_;
};

}  // namespace lockd
