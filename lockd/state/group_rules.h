// Applies the commands on the copies of groups (lockd/state/group_copies.h). They have no effects,
// because a daemon reads its answers from the table.
#pragma once

#include "lockd/state/state_context.h"

namespace lockd {

class GroupRules : private StateContext {
 public:
  GroupRules(const StateContext& context, GroupCopies& copies, dlm::Table& locks)
      : StateContext(context), copies_(copies), locks_(locks) {}

  void on(const Step& step, const ClaimGroup& claim) {
    const ClaimJudgement judgement = copies_.judge(claim, step.ring);
    if (judgement.outcome == ClaimJudgement::Outcome::grantable)
      copies_.grant(claim, judgement, base::value(locks_.draw_token()));
  }

  void on(const Step&, const UpdateCopies& command) { copies_.update(command); }

 private:
  GroupCopies& copies_;
  dlm::Table& locks_;
};

}  // namespace lockd
