// Records where the program of each session runs [safety rule 129].
#pragma once

#include "lockd/state/state_context.h"

namespace lockd {

class MachineRules : private StateContext {
 public:
  MachineRules(const StateContext& context, Machines& machines, SessionTable& sessions)
      : StateContext(context), machines_(machines), sessions_(sessions) {}

  void on(const Step& step, const Locate& locate);

  void note_presence(base::NodeId node, const NodePresent& present);

  // The session is being opened.
  Host host_of(const Session& session) const;

  // A session that moves to another machine no longer has any. It returns false, and changes
  // nothing, if that would hide a holder of a lockspace for members only.
  bool note_resume(const Session& session, base::NodeId node);

 private:
  Machines& machines_;
  SessionTable& sessions_;
};

}  // namespace lockd
