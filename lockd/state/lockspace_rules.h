// Decides which nodes and sessions are in each lockspace, and when a failed member counts as
// recovered (docs/concepts/locks.md, "Lockspaces").
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lockd/state/barrier_rules.h"
#include "lockd/state/retention_rules.h"
#include "lockd/state/state_context.h"

namespace lockd {

class LockspaceRules : private StateContext {
 public:
  LockspaceRules(const StateContext& context, LockspaceTable& lockspaces, const RingId& ring,
                 const BarrierRules& barrier_rules, const RetentionRules& retention_rules)
      : StateContext(context),
        lockspaces_(lockspaces),
        ring_(ring),
        barrier_rules_(barrier_rules),
        retention_rules_(retention_rules) {}

  void on(const Step& step, const JoinLockspace& wanted);
  void on(const Step& step, const LeaveLockspace& wanted);
  void on(const Step& step, const SetPermissions& change);

  // These daemons have departed at an ACTIVATE.
  [[nodiscard]] base::Steps depart(const std::vector<Processor>& failed, Effects& effects);

  // The session has been resumed. Until then, the daemon `before` served it.
  void note_resume(SessionId id, const Processor& before, Effects& effects);

  // The session has died, or its node has departed.
  void note_dead(const Session& session);

  // Reports the failed members whose locks have all been freed as recovered.
  void recover_members(Effects& effects);

  // Notifies the users and the barriers of a lockspace that its members have changed.
  void tell_members(const std::string& name, Effects& effects);

 private:
  Status join(const Step& step, const Session& session, const JoinLockspace& wanted);
  Status leave(const Step& step, const Session& session, const LeaveLockspace& wanted);
  std::uint64_t generation_of(const std::string& name) const;
  void tell_lockspace(const std::string& name, Effects& effects);
  void tell_user(SessionId id, const std::string& name, Effects& effects);
  base::Steps keep_earlier_lives(const Processor& gone);
  bool is_waited_for(const Processor& gone);
  bool has_long_lease_in(const Processor& gone, const std::string& name) const;
  std::optional<RingId> ring_of_later_orphans() const;

  // Gives a node that has returned new slots, just before its old ones are reported as recovered.
  void rejoin_lockspaces(const Processor& gone, const std::vector<std::string>& names,
                         Effects& effects);

  // Whether the node is back, and only waits for the recovery of its old slot.
  bool is_returning(const Lockspace& lockspace, const Processor& daemon) const;

  LockspaceTable& lockspaces_;
  const RingId& ring_;
  BarrierRules barrier_rules_;
  RetentionRules retention_rules_;
};

}  // namespace lockd
