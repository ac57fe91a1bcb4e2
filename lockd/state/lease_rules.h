// Keeps the length of each session's lease [safety rule 87]. The replica measures the leases.
#pragma once

#include "lockd/state/state_context.h"

namespace lockd {

class LeaseRules : private StateContext {
 public:
  LeaseRules(const StateContext& context, SessionTable& sessions)
      : StateContext(context), sessions_(sessions) {}

  void on(const Step& step, const RaiseLease& raise);

  // The lease of a session that is opened at this node.
  LeaseState first_lease_state(base::NodeId node) const;

  // The session has been resumed, possibly at a node with a longer lease.
  void raise_to_node_lease(const Session& session);

 private:
  SessionTable& sessions_;
};

}  // namespace lockd
