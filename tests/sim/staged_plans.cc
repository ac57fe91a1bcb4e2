// The plans of the workload `staged`. Each one sets up a situation for which one rule of the ring
// exists, and which the plans of `sick` draw too rarely. The seeds take them in turn.
#include <chrono>
#include <iterator>
#include <numeric>
#include <utility>
#include <vector>

#include "tests/sim/fault_plan.h"

namespace sim {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// A cluster in which as many nodes as possible are sick. Their places in the ring are random.
struct Stage {
  Stage(base::Random& source, std::string_view name, std::size_t nodes, Duration length)
      : random(source), plan(name, nodes, length) {
    std::vector<std::size_t> order(nodes);
    std::iota(order.begin(), order.end(), 0);
    for (std::size_t i = 1; i < nodes; ++i) std::swap(order[i], order[random.below(i + 1)]);
    for (const std::size_t node : order) (sick.size() < nodes / 2 ? sick : healthy).push_back(node);
    plan.promise.majorities = {0};
    for (const std::size_t node : healthy) plan.promise.majorities[0] |= only(node);
  }

  Duration between_ms(int least, int most) {
    return random.between(milliseconds(least), milliseconds(most));
  }
  Duration onset() { return plan.promise.from + between_ms(0, 1000); }

  // A short run judges only membership and locks, and so needs few requests.
  void probe_seldom() {
    plan.probe_every = milliseconds(200);
    plan.promise.gap_free = 2 * plan.probe_every;
  }

  Episode& add(std::string_view name, std::size_t node, Duration from, LinkFault links = {}) {
    return plan.episodes.emplace_back(Episode{name, node, from, links});
  }

  Episode& add_absences(std::string_view name, std::size_t node, Duration from, Absence absence,
                        Duration down, Duration up) {
    return plan.episodes.emplace_back(Episode{name, node, from, {}, absence, down, up});
  }

  void add_relapses(std::size_t node, Duration from, Absence absence) {
    const Duration down = between_ms(700, 900);
    add_absences("relapses", node, from, absence, down, milliseconds(20)).relapses = true;
  }

  base::Random& random;
  FaultPlan plan;
  std::vector<std::size_t> sick;
  std::vector<std::size_t> healthy;
};

std::size_t three_or_five(base::Random& random) {
  return 3 + 2 * random.below(2);
}

// A node wakes from a pause and reads old Joins, in a cluster that has no heartbeats.
FaultPlan wakes_up(base::Random& random) {
  Stage stage(random, "wakes_up", three_or_five(random), seconds(5));
  stage.plan.heartbeats = false;
  stage.probe_seldom();
  const Duration from = stage.onset();
  const Duration down = stage.between_ms(800, 3000);
  stage.add_absences("single_pause", stage.sick[0], from, Absence::pause, down, seconds(60));
  return stage.plan;
}

// Two nodes are cut off together while one of them is removed from the cluster. Then they return,
// and neither knows. This cluster has no heartbeats either.
FaultPlan removed_returns(base::Random& random) {
  Stage stage(random, "removed_returns", 5, seconds(8));
  stage.plan.heartbeats = false;
  stage.probe_seldom();
  stage.plan.removed = only(stage.sick[0]);
  stage.plan.removal_at = seconds(7);
  stage.plan.promise.from = seconds(8);
  const Duration back = stage.onset();
  for (const std::size_t node : stage.sick) {
    stage.add("away", node, seconds(4), LinkFault::cut_from(stage.plan.judged()));
    stage.add("well", node, back + stage.between_ms(1, 300));
  }
  return stage.plan;
}

// Some nodes fail again and again, and so are kept out for a long time. Then they recover, and the
// others die. The majority needs all of them at once.
FaultPlan needed_again(base::Random& random) {
  Stage stage(random, "needed_again", three_or_five(random), seconds(3));
  stage.probe_seldom();
  const Duration turn = stage.plan.promise.from + stage.between_ms(8000, 12000);
  for (const std::size_t node : stage.healthy) {
    if (node != stage.healthy[0] && random.chance(1, 2)) continue;
    stage.add_relapses(node, stage.onset(), Absence::outage);
    stage.add("well", node, turn);
  }
  for (const std::size_t node : stage.sick) {
    stage.add_absences("dies", node, turn, Absence::crash, seconds(60), {});
  }
  stage.plan.promise.from = turn + milliseconds(1300);
  stage.plan.promise.until = turn + seconds(5);
  return stage.plan;
}

// A node that has dropped out gets its links back, but the last one loses most datagrams. It must
// not take the place of the member at the other end.
FaultPlan one_lossy_link(base::Random& random) {
  Stage stage(random, "one_lossy_link", three_or_five(random), seconds(8));
  stage.probe_seldom();
  const std::size_t node = stage.sick[0];
  const NodeSet other_end = only(stage.healthy[0]);
  const LinkLoss loss{other_end, static_cast<std::uint32_t>(70 + random.below(20))};
  const Duration from = stage.onset();
  stage.add("away", node, from, LinkFault::cut_from(stage.plan.all()));
  stage.add("dead_links", node, from + seconds(1), LinkFault::cut_from(other_end));
  stage.add("loss", node, from + seconds(2), {loss, loss});
  return stage.plan;
}

// All links lose datagrams, and all daemons wait for a processor equally often. No node may be
// removed.
FaultPlan loss_on_busy_machines(base::Random& random) {
  Stage stage(random, "loss_on_busy_machines", three_or_five(random), seconds(20));
  stage.plan.promise.majorities = {stage.plan.all()};
  stage.plan.promise.gaps_max = Duration::max();
  const auto percent = static_cast<std::uint32_t>(10 + random.below(21));
  const Duration down = stage.between_ms(15, 25);
  const Duration up = stage.between_ms(20, 60);
  for (std::size_t node = 0; node < stage.plan.nodes(); ++node) {
    stage.add_absences("shared_loss", node, stage.plan.promise.from, Absence::pause, down, up)
        .links.out = {stage.plan.all() & ~only(node), percent};
  }
  return stage.plan;
}

// The pauses are so short that the node's links stay usable.
FaultPlan short_pauses(base::Random& random) {
  Stage stage(random, "short_pauses", 3, seconds(60));
  const Duration from = stage.onset();
  const Duration down = stage.between_ms(105, 130);
  stage.add_absences("pauses", stage.sick[0], from, Absence::pause, down,
                     stage.between_ms(300, 600));
  return stage.plan;
}

// A node with short time-outs stops hearing most others, and accuses them before the heartbeats
// show that the fault is its own.
FaultPlan hasty_accuser(base::Random& random) {
  Stage stage(random, "hasty_accuser", 5, seconds(3));
  stage.probe_seldom();
  const Duration timeout = stage.between_ms(50, 80);
  const NodeSet unheard = stage.plan.all() & ~only(stage.sick[0]) & ~only(stage.healthy[0]);
  stage.add("shorter_time_outs", stage.sick[0], {}).token_timeout = timeout;
  stage.add("dead_links", stage.sick[0], stage.onset(), {{}, {unheard, 100}}).token_timeout =
      timeout;
  return stage.plan;
}

// One node has missed a few heartbeats when another one begins to stall the ring. Only the second
// one may be removed.
FaultPlan bystander(base::Random& random) {
  Stage stage(random, "bystander", 5, seconds(3));
  stage.probe_seldom();
  stage.plan.promise.majorities[0] |= only(stage.sick[0]);
  const Duration from = stage.onset();
  stage.add_absences("single_pause", stage.sick[0], from, Absence::pause,
                     stage.between_ms(130, 150), seconds(60));
  stage.add_absences("dies", stage.sick[1], from + stage.between_ms(1000, 1500), Absence::crash,
                     seconds(60), {});
  return stage.plan;
}

// A node restarts while the others still trust its heartbeats, and at first reaches only a member
// that has missed a few of its own. That member reports the restart, and must not be removed for
// it.
FaultPlan reported_restart(base::Random& random) {
  Stage stage(random, "reported_restart", 5, seconds(3));
  stage.probe_seldom();
  const std::size_t reporter = stage.sick[0];
  const std::size_t restarted = stage.sick[1];
  const NodeSet others = stage.plan.judged();
  stage.plan.promise.majorities[0] |= only(reporter);
  const Duration from = stage.onset();
  stage.add_absences("single_pause", reporter, from, Absence::pause, stage.between_ms(130, 150),
                     seconds(60));
  const Duration crash = from + stage.between_ms(1000, 1500);
  const Duration down = stage.between_ms(5, 20);
  stage.add_absences("restarts", restarted, crash, Absence::crash, down, seconds(60)).links =
      LinkFault{{others, 100}, {}};
  stage.add("well", restarted, crash + stage.between_ms(100, 140));
  return stage.plan;
}

// A long pause uses up most of the stall budget. Later another node pauses for less than the token
// time-out, and must not be removed for that.
FaultPlan second_pause(base::Random& random) {
  Stage stage(random, "second_pause", 5, seconds(6));
  stage.probe_seldom();
  stage.plan.promise.majorities[0] |= only(stage.sick[1]);
  const Duration from = stage.onset();
  stage.add_absences("single_pause", stage.sick[0], from, Absence::pause,
                     stage.between_ms(580, 620), seconds(60));
  stage.add_absences("single_pause", stage.sick[1], from + seconds(4), Absence::pause,
                     stage.between_ms(220, 260), seconds(60));
  return stage.plan;
}

// Seven nodes, of which `first` and the next one have most of the votes and are healthy.
FaultPlan two_heavy_nodes(std::string_view name, std::size_t first) {
  FaultPlan plan(name, 7, seconds(60));
  plan.votes[first] = plan.votes[first + 1] = 3;
  plan.promise.majorities = {only(first) | only(first + 1)};
  return plan;
}

// One node after the other begins to lose most of what it is sent. That delays every request, but
// seldom stops the ring for a whole heartbeat interval.
FaultPlan inbound_loss(base::Random& random) {
  FaultPlan plan = two_heavy_nodes("inbound_loss", random.below(6));
  Duration from = plan.promise.from;
  for (std::size_t node = 0; node < plan.nodes(); ++node) {
    if (contains(plan.judged(), node)) continue;
    plan.episodes.push_back({"loss", node, from, {{}, {plan.all() & ~only(node), 70}}});
    from += seconds(11);
  }
  return plan;
}

// Each of the other nodes has a good link with only one of the healthy ones. The faults begin at
// different times, so that the nodes do not ask to be admitted together.
FaultPlan one_good_link(base::Random& random) {
  const std::size_t first = random.below(6);
  FaultPlan plan = two_heavy_nodes("one_good_link", first);
  const bool hears_all = random.chance(1, 2);
  Duration from = plan.promise.from;
  for (std::size_t node = 0; node < plan.nodes(); ++node) {
    if (contains(plan.judged(), node)) continue;
    const NodeSet linked = only(node) | only(first + random.below(2));
    from += random.between(seconds(1), seconds(3));
    LinkFault links = LinkFault::cut_from(plan.all() & ~linked);
    if (hears_all) links.in = {};
    plan.episodes.push_back({"dead_links", node, from, links});
  }
  return plan;
}

// The ring forms anew so often that a node on probation could always join in.
FaultPlan frequent_changes(base::Random& random) {
  Stage stage(random, "frequent_changes", three_or_five(random), seconds(60));
  stage.plan.change_every = stage.between_ms(200, 500);
  for (const std::size_t node : stage.sick) stage.add_relapses(node, stage.onset(), Absence::pause);
  return stage.plan;
}

// A node is paused or cut off once, for up to a second. Its client must keep its lock. Other
// clients do not run, because a cached lock that was only just granted may expire.
FaultPlan brief_absence(base::Random& random) {
  Stage stage(random, "brief_absence", three_or_five(random), seconds(4));
  stage.probe_seldom();
  stage.plan.only_probes = true;
  stage.plan.promise.briefly_absent = only(stage.sick[0]);
  const Duration from = stage.onset();
  const Absence absence = random.chance(1, 2) ? Absence::pause : Absence::outage;
  const Duration down = random.chance(1, 3) ? seconds(1) : stage.between_ms(300, 1000);
  stage.add_absences("single_failure", stage.sick[0], from, absence, down, seconds(60));
  return stage.plan;
}

// Several nodes are away, and in most runs one of them is removed meanwhile. They return at about
// the same time, and the majority must not wait for any time-out.
FaultPlan return_together(base::Random& random) {
  constexpr Absence kAbsences[] = {Absence::crash, Absence::stop, Absence::pause, Absence::outage};
  Stage stage(random, "return_together", random.chance(1, 4) ? 7 : 5, seconds(7));
  if (random.chance(3, 4)) stage.plan.removed = only(stage.sick[0]);
  stage.plan.removal_at = seconds(7);
  const Absence common = kAbsences[random.below(std::size(kAbsences))];
  const Duration back = stage.between_ms(8000, 8500);
  const int spread_ms = random.chance(1, 2) ? 10 : 300;
  for (const std::size_t node : stage.sick) {
    const Absence absence =
        random.chance(3, 4) ? common : kAbsences[random.below(std::size(kAbsences))];
    stage.add_absences("away", node, stage.onset(), absence, seconds(60), {});
    stage.add("well", node, back + stage.between_ms(0, spread_ms));
  }
  stage.plan.promise.from = seconds(8);
  stage.plan.promise.gap_max = milliseconds(200);
  return stage.plan;
}

}  // namespace

FaultPlan draw_staged_plan(std::uint64_t number, base::Random& random) {
  constexpr FaultPlan (*kPlans[])(base::Random&) = {
      wakes_up,         removed_returns,       needed_again,    bystander,
      hasty_accuser,    short_pauses,          one_good_link,   frequent_changes,
      one_lossy_link,   loss_on_busy_machines, inbound_loss,    second_pause,
      reported_restart, brief_absence,         return_together, draw_distant_failure};
  return kPlans[(number - 1) % std::size(kPlans)](random);
}

}  // namespace sim
