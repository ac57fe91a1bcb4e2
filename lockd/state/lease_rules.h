// Keeps the length of each session's lease [safety rules 87, 92]. The replica measures the leases.
#pragma once

#include <optional>

#include "lockd/state/state_context.h"

namespace lockd {

class LeaseRules : private StateContext {
 public:
  LeaseRules(const StateContext& context, std::optional<LeaseTerms>& terms,
             base::Duration& longest_lease, SessionTable& sessions)
      : StateContext(context), terms_(terms), longest_lease_(longest_lease), sessions_(sessions) {}

  void on(const Step& step, const RaiseLease& raise);

  // See State::set_lease_terms() and State::drop_lease_terms().
  void set_terms(const LeaseTerms& terms);
  void drop_terms();

  // The lease of a session that is opened at this node.
  LeaseState first_lease_state(base::NodeId node) const;

  // The session has been resumed, possibly at a node with a longer lease.
  void raise_to_node_lease(const Session& session);

 private:
  std::optional<LeaseTerms>& terms_;
  base::Duration& longest_lease_;
  SessionTable& sessions_;
};

}  // namespace lockd
