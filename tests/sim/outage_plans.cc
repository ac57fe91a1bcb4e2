// The plans of the workload `outages`, in which no program may lose a lock: long leases outlast
// outages, and the limit changes under load.
#include <chrono>
#include <iterator>

#include "tests/sim/fault_plan.h"

namespace sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// docs/leases.md promises that a program survives an outage of its lease minus this.
constexpr Duration kLeaseReserve = seconds(3);

FaultPlan plan_with_leases(std::string_view name, Duration length, base::Random& random) {
  FaultPlan plan(name, random.chance(2, 3) ? 3 : 5, length);
  plan.only_probes = true;
  plan.probe_every = milliseconds(200);
  plan.promise.gaps_max = Duration::max();
  plan.session_lease = random.between(seconds(4), seconds(8));
  return plan;
}

// One node is away, or so many that the quorum is lost. The last node keeps the table. Where the
// quorum remains, the other programs have the default lease.
FaultPlan long_outage(bool loses_quorum, base::Random& random) {
  constexpr Absence kAbsences[] = {Absence::outage, Absence::pause, Absence::crash, Absence::stop};
  FaultPlan plan = plan_with_leases(loses_quorum ? "lost_quorum" : "long_absence", {}, random);
  const std::size_t first = random.below(plan.nodes());
  const std::size_t count = loses_quorum ? plan.nodes() - 1 : 1;
  const Duration from = plan.promise.from + random.between(Duration(0), seconds(1));
  const Duration longest = plan.session_lease - kLeaseReserve;
  const Duration down = random.chance(1, 2) ? longest : random.between(seconds(1), longest);
  NodeSet away = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t node = (first + i) % plan.nodes();
    // An orderly stop would wait for the others if they needed this node.
    const Absence absence = kAbsences[random.below(std::size(kAbsences) - (loses_quorum ? 1 : 0))];
    plan.episodes.push_back({"away", node, from, {}, absence, seconds(60), {}});
    plan.episodes.push_back({"well", node, from + down});
    away |= only(node);
  }
  plan.pauses_programs = random.chance(1, 2);
  plan.with_session_lease = plan.promise.briefly_absent = loses_quorum ? plan.all() : away;
  plan.promise.majorities = {loses_quorum ? NodeSet{0} : plan.all() & ~away};
  plan.promise.until = from + plan.session_lease + seconds(1);
  return plan;
}

FaultPlan changing_limit(base::Random& random) {
  FaultPlan plan = plan_with_leases("changing_limit", seconds(4), random);
  plan.promise.majorities = {plan.all()};
  plan.with_session_lease = only(0) | only(2);
  plan.limit_change_every = random.between(milliseconds(200), seconds(1));
  return plan;
}

}  // namespace

FaultPlan draw_outage_plan(base::Random& random) {
  return random.chance(1, 5) ? changing_limit(random) : long_outage(random.chance(1, 2), random);
}

}  // namespace sim
