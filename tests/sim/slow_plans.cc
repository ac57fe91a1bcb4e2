// The plans of the workload `slow`: all nodes suffer alike, so none of them may be removed.
#include <chrono>

#include "tests/sim/fault_plan.h"

namespace sim {

FaultPlan draw_slow_plan(base::Random& random) {
  using std::chrono::milliseconds;
  using std::chrono::seconds;
  const std::size_t nodes = 3 + 2 * random.below(random.chance(1, 4) ? 3 : 2);
  const std::uint64_t kind = random.below(4);
  FaultPlan plan = kind == 0   ? FaultPlan("far", nodes, seconds(30))
                   : kind == 1 ? FaultPlan("busy", nodes, seconds(2))
                               : FaultPlan("lossy", nodes, seconds(30));
  plan.promise.majorities = {plan.all()};
  plan.promise.gaps_max = Duration::max();
  plan.large_requests = random.chance(1, 2);
  plan.probe_every = kind == 1             ? milliseconds(1)
                     : random.chance(1, 2) ? milliseconds(50)
                                           : seconds(1);
  if (kind == 0) plan.delay = milliseconds(25);
  std::uint32_t percent = 0;
  if (kind >= 2) percent = kind == 2 ? 30 : static_cast<std::uint32_t>(1 + random.below(30));
  const auto links_of = [&](std::size_t node) {
    return LinkFault{{plan.all() & ~only(node), percent}, {}};
  };
  for (std::size_t node = 0; node < nodes && percent > 0; ++node) {
    plan.episodes.push_back({"shared_loss", node, plan.promise.from, links_of(node)});
  }
  if (random.chance(1, 2)) {
    const std::size_t node = random.below(nodes);
    const Duration at = random.between(plan.promise.from, plan.promise.until - seconds(1));
    const Duration pause = random.between(milliseconds(100), milliseconds(200));
    plan.promise.keeps_locks = plan.delay * static_cast<int>(nodes) <= milliseconds(125);
    plan.episodes.push_back(
        {"single_pause", node, at, links_of(node), Absence::pause, pause, plan.promise.until});
  }
  return plan;
}

}  // namespace sim
