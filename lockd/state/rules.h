// Creates the rule classes of State, and so decides which tables each of them may change. They own
// no data and refer to one State, which can be copied and moved. They must therefore never be
// stored, but are created for each call.
#pragma once

#include <type_traits>

#include "lockd/state/barrier_rules.h"
#include "lockd/state/group_rules.h"
#include "lockd/state/hold_rules.h"
#include "lockd/state/http_rules.h"
#include "lockd/state/lease_rules.h"
#include "lockd/state/lockspace_rules.h"
#include "lockd/state/machine_rules.h"
#include "lockd/state/node_return_rules.h"
#include "lockd/state/orphan_rules.h"
#include "lockd/state/recovery_rules.h"
#include "lockd/state/retention_rules.h"
#include "lockd/state/revocation_rules.h"
#include "lockd/state/state_context.h"

namespace lockd {

template <typename Part, typename Body>
concept Applies = requires(Part part, const StateCore::Step& step, const Body& body) {
  part.on(step, body);
};

class State::Rules {
 public:
  explicit Rules(State& state) : state_(state) {}

  BarrierRules barriers() const { return {context(), state_.barriers_, state_.http_}; }
  RetentionRules retention() const {
    return {context(), state_.failures_, state_.sessions_, state_.second_};
  }
  RecoveryRules recovery() const {
    return {context(), state_.failures_, state_.sessions_, state_.locks_, state_.changes_};
  }
  MachineRules machines() const { return {context(), state_.machines_, state_.sessions_}; }
  GroupRules groups() const { return {context(), state_.copies_, state_.locks_}; }
  HoldRules holds() const {
    return {context(),       state_.holds_, state_.hold_storage_, state_.http_, state_.locks_,
            state_.changes_, recovery()};
  }
  LeaseRules leases() const { return {context(), state_.sessions_}; }
  RevocationRules revocation() const {
    return {context(), state_.sessions_, holds(), retention(), recovery()};
  }
  HttpRules http() const {
    return {context(),       state_.http_, state_.sessions_, state_.locks_,
            state_.changes_, holds(),      retention(),      barriers()};
  }
  OrphanRules orphans() const { return {context(), state_.drops_, state_.locks_, state_.changes_}; }
  LockspaceRules lockspaces() const {
    return {context(), state_.lockspaces_, state_.ring_, barriers(), retention()};
  }
  NodeReturnRules node_returns() const {
    return {context(),    state_.boots_, state_.sessions_, state_.lockspaces_,
            lockspaces(), retention(),   recovery()};
  }

  // Passes a command to the class that has an on() for it.
  template <typename Body>
  void apply(const Step& step, const Body& body) const {
    if constexpr (Applies<BarrierRules, Body>) {
      barriers().on(step, body);
    } else if constexpr (Applies<RetentionRules, Body>) {
      retention().on(step, body);
    } else if constexpr (Applies<RecoveryRules, Body>) {
      recovery().on(step, body);
    } else if constexpr (Applies<HoldRules, Body>) {
      holds().on(step, body);
    } else if constexpr (Applies<LeaseRules, Body>) {
      leases().on(step, body);
    } else if constexpr (Applies<RevocationRules, Body>) {
      revocation().on(step, body);
    } else if constexpr (Applies<HttpRules, Body>) {
      http().on(step, body);
    } else if constexpr (Applies<OrphanRules, Body>) {
      orphans().on(step, body);
    } else if constexpr (Applies<LockspaceRules, Body>) {
      lockspaces().on(step, body);
    } else if constexpr (std::is_same_v<Body, NodePresent>) {
      base::finish(arrive(step, body));
    } else if constexpr (Applies<NodeReturnRules, Body>) {
      node_returns().on(step, body);
    } else if constexpr (Applies<MachineRules, Body>) {
      machines().on(step, body);
    } else if constexpr (Applies<GroupRules, Body>) {
      groups().on(step, body);
    } else {
      state_.on(step, body);
    }
  }

  [[nodiscard]] base::Steps arrive(const Step& step, const NodePresent& present) const {
    machines().note_presence(step.origin.node, present);
    NodeReturnRules rules = node_returns();
    co_yield base::elements_of(rules.arrive(step, present));
  }

 private:
  StateContext context() const { return {state_, state_, state_.work_}; }

  State& state_;
};

}  // namespace lockd
