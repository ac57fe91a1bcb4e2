// Revokes a grant [safety rules 93, 94]. It frees no lock that a program can still rely on: a
// revoked session only stops being renewed.
#pragma once

#include "lockd/state/hold_rules.h"
#include "lockd/state/recovery_rules.h"
#include "lockd/state/retention_rules.h"
#include "lockd/state/state_context.h"

namespace lockd {

class RevocationRules : private StateContext {
 public:
  RevocationRules(const StateContext& context, SessionTable& sessions, const HoldRules& hold_rules,
                  const RetentionRules& retention_rules, const RecoveryRules& recovery_rules)
      : StateContext(context),
        sessions_(sessions),
        hold_rules_(hold_rules),
        retention_rules_(retention_rules),
        recovery_rules_(recovery_rules) {}

  void on(const Step& step, const Revoke& revoke);

 private:
  Status revoke_grant(const Step& step, const Revoke& revoke);
  void revoke_session(const Session& session, const Revocation& author, Effects& effects);

  SessionTable& sessions_;
  HoldRules hold_rules_;
  RetentionRules retention_rules_;
  RecoveryRules recovery_rules_;
};

}  // namespace lockd
