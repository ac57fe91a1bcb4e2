// Begins and ends minimum holds. lockd/state/minimum_holds.h explains how they appear in the lock
// table.
#pragma once

#include "lockd/state/state_context.h"

namespace lockd {

class HoldRules : private StateContext {
 public:
  HoldRules(const StateContext& context, MinimumHolds& holds, dlm::Table& locks,
            dlm::Effects& changes)
      : StateContext(context), holds_(holds), locks_(locks), changes_(changes) {}

  void on(const Step& step, const KeepLock& keep);
  void on(const Step& step, const HoldTick& tick);

  // The caller of the following functions settles their changes to the lock table.
  Status begin_hold(const Session& session, const liblock::operations::KeepLock& keep,
                    Effects& effects);
  void end_hold(SessionId id, Effects& effects);

  // Ends the minimum holds that wait at the head of the queue, and would be granted next.
  void end_holds_on(const dlm::ResourceName& name, Effects& effects);

 private:
  Status end_own_holds(const Session& session, RequestId request, Effects& effects);
  std::vector<SessionId> holds_on(const dlm::ResourceName& name);
  void release_hold(SessionId id);

  MinimumHolds& holds_;
  dlm::Table& locks_;
  dlm::Effects& changes_;
};

}  // namespace lockd
