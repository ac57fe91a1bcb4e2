#include "tests/sim/run_options.h"

#include <algorithm>
#include <chrono>

#include "base/random.h"
#include "lockd/replica/config.h"
#include "tests/sim/traits.h"

namespace sim {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr std::size_t kNodesWithDaemonsMax = 8;

// A datagram of a large ring goes to all its members, and each of them answers: large rings are
// rare, short and without daemons, so that they cost no more than the others together.
void draw_size(RunOptions& o, base::Random& random) {
  if (random.chance(1, 16)) {
    o.nodes = random.between(std::uint64_t{6}, std::uint64_t{8});
  } else if (o.workload == Workload::ring && random.chance(1, 6)) {
    o.nodes = random.between(std::uint64_t{9}, std::uint64_t{32});
    o.faulty_time = std::min<Duration>(o.faulty_time, milliseconds(1500));
    o.message_every = std::max<Duration>(o.message_every, milliseconds(20));
    o.large_messages = false;
  }
}

// Whether the wait is long enough shows where clocks are at the bound and clients use up their
// lease: a margin hides that the one ends before the other.
void draw_clocks(RunOptions& o, base::Random& random) {
  const std::uint64_t kind = random.below(8);
  if (kind < 3) o.clocks = Clocks::at_bound;
  if (kind == 3 || kind == 4) o.clocks = Clocks::one_far;
  if (kind == 5 && random.chance(1, 3)) o.clocks = Clocks::astray;
  if (random.chance(1, 3)) o.lease_margin = o.lease / 10;
}

void draw_members(RunOptions& o, base::Random& random) {
  if (!o.with_daemons() || o.faultless || random.chance(1, 2)) return;
  o.updates = random.chance(1, 3);
  o.change_every = random.between(milliseconds(100), milliseconds(1500));
}

// From a stream of its own: the other runs stay as they were.
void draw_agents(RunOptions& o) {
  base::Random random(o.seed ^ 0x6167656e7473u);
  if (!o.with_daemons() || !random.chance(1, 6)) return;
  o.agents = random.between(std::uint64_t{1}, std::uint64_t{2});
  if (!o.faultless) o.agent_fault_every = random.between(milliseconds(100), milliseconds(1500));
}

// Likewise.
void draw_processes(RunOptions& o) {
  base::Random random(o.seed ^ 0x70726f636573u);
  o.processes = o.with_daemons() && random.chance(1, 3);
}

// Likewise. The members are near, so the floor stays with the token.
void draw_turns(RunOptions& o) {
  base::Random random(o.seed ^ 0x7475726e73u);
  o.turns = !o.faultless && !o.lone_sender && o.nodes <= 3 && random.chance(1, 4);
  if (!o.turns) return;
  o.floor_moves = true;
  o.delay_min /= 4;
  o.delay_max /= 6;
  o.delay_max = std::max(o.delay_min, o.delay_max);
  o.message_every = milliseconds(6);
}

// A third of the runs have only PR and EX: conflicts on few locks are what shows most mistakes in
// the order and in leases.
void draw_traffic(RunOptions& o, base::Random& random) {
  const bool plain = random.chance(1, 3);
  Traffic& t = o.traffic;
  for (bool* kind : {&t.modes, &t.values, &t.cached, &t.transactions, &t.several, &t.orphans,
                     &t.lockspaces, &t.patience}) {
    *kind = random.chance(1, 3) && !plain;
  }
  t.jumps = random.chance(1, 4) && !plain;
  t.force = random.chance(1, 6) && !plain;
  t.time_outs = random.chance(1, 3) && !plain;
}

std::string text_of(const Traffic& traffic) {
  std::string text;
  text += traffic.modes ? " modes" : "";
  text += traffic.values ? " values" : "";
  text += traffic.cached ? " cached" : "";
  text += traffic.transactions ? " transactions" : "";
  text += traffic.several ? " several" : "";
  text += traffic.orphans ? " orphans" : "";
  text += traffic.lockspaces ? " lockspaces" : "";
  text += traffic.patience ? " patience" : "";
  text += traffic.jumps ? " jumps" : "";
  text += traffic.force ? " force" : "";
  text += traffic.time_outs ? " time-outs" : "";
  text += traffic.own ? " own" : "";
  text += traffic.alone ? " alone" : "";
  text += traffic.brief ? " brief" : "";
  text += traffic.gateways ? " gateways" : "";
  text += traffic.slots ? " slots" : "";
  text += traffic.holds ? " holds" : "";
  text += traffic.ranges ? " ranges" : "";
  text += traffic.abandons ? " abandons" : "";
  return text;
}

void take_faults_away(RunOptions& o) {
  o.faultless = true;
  o.loss = std::min(o.loss, 20u);
  o.straggle_max = std::min<Duration>(o.straggle_max, milliseconds(100));
  o.partition_every = o.crash_every = o.pause_every = o.client_fault_every = Duration(0);
  o.flap_every = Duration(0);
  o.strike_at_delivery = o.core = o.disk_loss = false;
  if (o.clocks == Clocks::astray) o.clocks = Clocks::drift;
}

RunOptions draw(std::uint64_t seed, base::Random& random) {
  RunOptions o;
  o.seed = seed;
  o.nodes = random.chance(1, 12) ? random.between(std::uint64_t{1}, std::uint64_t{8})
                                 : random.between(std::uint64_t{3}, std::uint64_t{5});
  o.faulty_time = random.between(milliseconds(1000), milliseconds(5000));
  if (random.chance(2, 3)) {
    o.loss = static_cast<std::uint32_t>(random.below(random.chance(1, 4) ? 300 : 60));
  }
  if (random.chance(1, 2)) o.duplication = static_cast<std::uint32_t>(random.below(100));
  if (random.chance(1, 2)) o.straggling = static_cast<std::uint32_t>(random.below(40));
  if (random.chance(1, 2)) o.attack = static_cast<std::uint32_t>(random.below(50));
  o.delay_min = random.between(microseconds(30), microseconds(400));
  o.delay_max = o.delay_min + random.between(microseconds(0), microseconds(2000));
  o.straggle_max = random.between(milliseconds(2), milliseconds(400));
  if (random.chance(4, 5))
    o.partition_every = random.between(milliseconds(100), milliseconds(1500));
  if (random.chance(1, 2)) o.crash_every = random.between(milliseconds(300), milliseconds(4000));
  if (random.chance(1, 2)) o.pause_every = random.between(milliseconds(200), milliseconds(3000));
  o.message_every = random.chance(1, 10) ? random.between(microseconds(300), milliseconds(2))
                                         : random.between(milliseconds(4), milliseconds(60));
  o.workload = random.chance(1, 4) ? Workload::ring : Workload::cluster;
  o.lease = random.between(milliseconds(600), milliseconds(1500));
  o.witness = o.nodes >= 3 && random.chance(1, 6);
  o.slow_disks = random.chance(1, 4);
  o.blackouts = random.chance(1, 4);
  o.clients = random.between(std::uint64_t{1}, std::uint64_t{6});
  o.one_way_cuts = random.chance(1, 3);
  o.strike_at_delivery = random.chance(1, 2);
  if (random.chance(3, 4)) o.drift_ppm = static_cast<std::uint32_t>(random.below(10000));
  o.small_windows = random.chance(1, 4);
  o.large_messages = !o.small_windows && random.chance(1, 8);
  if (random.chance(1, 2)) {
    o.client_fault_every = random.between(milliseconds(100), milliseconds(2000));
  }
  // The others have to be a majority.
  o.disk_loss = o.nodes >= 3 && random.chance(1, 6);
  o.multicast = random.chance(1, 4);
  draw_size(o, random);
  o.adjacency = random.chance(1, 5);
  if (random.chance(1, 6)) o.flap_every = random.between(milliseconds(5), milliseconds(400));
  o.core = o.nodes > 1 && random.chance(1, 4);
  o.numbers_near_32_bits = random.chance(1, 8);
  draw_clocks(o, random);
  o.sluggish_disks = o.slow_disks && random.chance(1, 2);
  o.farewells = random.chance(1, 3);
  if (random.chance(1, 16)) take_faults_away(o);
  draw_traffic(o, random);
  const bool barriers = o.with_daemons() && random.chance(1, 3);
  if (barriers) o.barrier_clients = random.between(std::uint64_t{2}, std::uint64_t{6});
  o.nonsense = random.chance(1, 4);
  draw_members(o, random);
  o.traffic.own = o.with_daemons() && random.chance(1, 2);
  o.floor_moves = random.chance(1, 2);
  o.traffic.slots = o.with_daemons() && random.chance(1, 2);
  o.wrong_files = o.change_every > Duration(0) && random.chance(2, 3);
  o.traffic.alone = o.traffic.own && random.chance(1, 2);
  o.lone_sender = !o.faultless && o.nodes <= 5 && random.chance(1, 10);
  if (o.lone_sender) o.message_every = std::min<Duration>(o.message_every, milliseconds(4));
  draw_agents(o);
  draw_processes(o);
  draw_turns(o);
  o.aimed_faults = o.with_daemons() && !o.faultless && random.chance(3, 4);
  o.disk_errors = o.with_daemons() && !o.faultless && random.chance(1, 8);
  if (o.with_daemons() && !o.faultless) add_traits(o, random, 2, 1);
  return o;
}

// A healthy network and short leases, so that the processor time goes to locks.
RunOptions draw_focused(std::uint64_t seed, base::Random& random) {
  RunOptions o;
  o.seed = seed;
  o.workload = Workload::focused;
  o.sealed = false;
  o.nodes = random.chance(3, 4) ? 3 : 2 + random.below(4);
  o.clients = 3 + random.below(3);
  o.faulty_time = random.between(milliseconds(2000), milliseconds(4000));
  o.delay_min = random.between(microseconds(30), microseconds(400));
  o.delay_max = o.delay_min + random.between(microseconds(0), microseconds(1000));
  o.straggle_max = random.between(milliseconds(2), milliseconds(400));
  o.lease = random.between(milliseconds(600), milliseconds(900));
  if (random.chance(3, 4)) o.drift_ppm = static_cast<std::uint32_t>(random.below(10000));
  draw_clocks(o, random);
  if (random.chance(1, 4)) o.lease_margin = o.lease / 4;
  o.floor_moves = random.chance(1, 2);
  o.one_way_cuts = random.chance(1, 3);
  o.strike_at_delivery = random.chance(1, 2);
  // Most promises are only put to the test when a node is cut off or a link ends.
  if (random.chance(1, 3))
    o.partition_every = random.between(milliseconds(200), milliseconds(1000));
  if (random.chance(1, 6)) o.agents = 1;
  o.traffic.jumps = random.chance(1, 6);
  o.traffic.own = random.chance(1, 2);
  o.traffic.alone = o.traffic.own && random.chance(2, 3);
  o.traffic.brief = o.traffic.own && random.chance(1, 2);
  o.aimed_faults = random.chance(2, 3);
  const std::size_t features = 2 + random.below(3);
  add_traits(o, random, features, 1 + random.below(3));
  return o;
}

// Of the default mix. A simulated minute costs as much as some dozen other runs, so it is rare.
std::optional<Workload> planned_workload(std::uint64_t seed) {
  if (seed % 397 == 50) return Workload::sick;
  if (seed % 397 == 150) return Workload::slow;
  if (seed % 199 == 100) return Workload::outages;
  if (seed % 41 == 20) return Workload::onset;
  if (seed % 13 == 6) return Workload::disaster;
  return std::nullopt;
}

// The cluster is configured as the product is by default.
RunOptions draw_planned(std::uint64_t seed, Workload workload, base::Random& random) {
  RunOptions o;
  o.seed = seed;
  o.workload = workload;
  o.plan = workload == Workload::sick      ? draw_sick_plan(random)
           : workload == Workload::onset   ? draw_onset_plan(random)
           : workload == Workload::lossy   ? draw_lossy_plan(random)
           : workload == Workload::staged  ? draw_staged_plan(seed, random)
           : workload == Workload::slow    ? draw_slow_plan(random)
           : workload == Workload::outages ? draw_outage_plan(random)
                                           : dead_link_plan(seed);
  o.nodes = o.plan->nodes();
  o.witness = o.plan->promise.witnesses != 0;
  o.faulty_time = o.plan->promise.until;
  o.floor_moves = true;
  o.sealed = workload != Workload::links && random.chance(1, 8);
  o.delay_min = o.plan->delay + random.between(microseconds(30), microseconds(200));
  o.delay_max = o.delay_min + random.between(microseconds(0), microseconds(300));
  const lockd::ReplicaConfig defaults;
  o.lease = o.plan->lease.value_or(defaults.lease);
  o.lease_margin = o.lease / (defaults.lease / defaults.lease_margin);
  o.lease_limit = o.plan->session_lease;
  o.limit_change_every = o.plan->limit_change_every;
  o.drift_ppm = defaults.clock_drift_ppm;
  o.clients = o.nodes - (o.witness ? 1 : 0);
  if (workload != Workload::links && !o.plan->only_probes &&
      random.chance(1, workload == Workload::onset ? 8 : 2)) {
    o.clients += 2;
    o.traffic.own = random.chance(1, 4);
    o.traffic.modes = random.chance(1, 2);
    o.traffic.cached = random.chance(1, 2);
  }
  return o;
}

// Until the disaster, the members and their disks stay as they are.
void draw_disaster(RunOptions& o, base::Random& random) {
  o.disaster = random.chance(2, 3) ? Disaster::lost_majority : Disaster::restore;
  if (random.chance(1, 2)) o.nodes = 4 + random.below(2);
  o.faulty_time += milliseconds(2000);
  o.change_every = Duration(0);
  o.core = o.disk_loss = o.wrong_files = false;
  if (o.clocks == Clocks::astray) o.clocks = Clocks::drift;
  if (random.chance(1, 2)) return;
  // Clients that share a cached lock make their node return it and reserve new tokens all the time.
  o.clients = 2 * o.nodes;
  o.traffic.own = o.traffic.brief = true;
  o.traffic.alone = o.liars;
}

// These come from a stream of their own, so that they do not change what else a seed draws.
void draw_administration(RunOptions& o) {
  base::Random random(o.seed ^ 0x61646d696eu);
  if (!o.with_daemons()) return;
  const bool calm = o.disaster == Disaster::none;
  if (!calm || random.chance(1, 2))
    o.wall_clocks = calm && random.chance(1, 2) ? WallClocks::wrong : WallClocks::correct;
  if (!o.is_focused()) return;
  // A minimum hold makes no allowance for drift, and its checker allows only one percent.
  if (random.chance(1, 6) && !o.traffic.holds) o.poor_clock = random.below(o.nodes);
  if (o.agents > 0 && !o.core && random.chance(1, 3))
    o.ban_every = random.between(milliseconds(200), milliseconds(1000));
  if (calm && random.chance(1, 16)) o.raise_every = milliseconds(1000);
}

// Long leases matter when a holder is away for longer than its node's lease, or the table is lost.
void draw_faults_for_leases(RunOptions& o, base::Random& random) {
  o.faulty_time += milliseconds(1000);
  if (o.disaster == Disaster::restore) {
    o.faulty_time += o.lease_limit - o.lease;  // The snapshots must know the limit from the start.
  } else if (random.chance(1, 2)) {
    o.limit_change_every = random.between(milliseconds(300), milliseconds(2000));
  }
  if (random.chance(1, 4)) o.pause_every = random.between(milliseconds(500), milliseconds(2000));
  if (o.disaster != Disaster::none || !random.chance(1, 3)) return;
  o.crash_every = random.between(milliseconds(800), milliseconds(2500));
  o.blackouts = random.chance(2, 3);
}

// These have a stream of their own too. Leases stay short, so that waits end within a run.
void draw_leases(RunOptions& o) {
  base::Random random(o.seed ^ 0x6c6561736573u);
  if (!o.with_daemons()) return;
  const bool long_leases = random.chance(o.updates ? 2 : 1, 3);
  if (o.clients > 1 && random.chance(long_leases ? 5 : 1, 12))
    o.revoke_every = random.between(milliseconds(100), milliseconds(800));
  // These would seldom meet a revocation by chance.
  if (o.revoke_every > Duration(0) && o.is_focused() && random.chance(1, 3)) {
    o.traffic.holds |= !o.poor_clock;
    o.traffic.orphans = true;
    o.client_fault_every = random.between(milliseconds(200), milliseconds(1000));
  }
  if (!long_leases) return;
  o.lease_limit = std::min<Duration>(random.between(2 * o.lease, 4 * o.lease), milliseconds(3000));
  if (random.chance(1, 3)) o.longer_node_lease = random.between(o.lease * 5 / 4, 2 * o.lease);
  o.new_uuid = random.chance(1, 2);
  if (!o.faultless) draw_faults_for_leases(o, random);
}

// Drops what was drawn but does not go together with the rest.
void reconcile(RunOptions& o) {
  // The others have to be a majority. People who change members lose one disk at a time.
  if (o.nodes < 3) o.witness = o.disk_loss = false;
  if (o.change_every > Duration(0)) o.disk_loss = false;
  if (o.updates) {
    // A rolling update needs time, and so does what follows it.
    o.change_every = std::min<Duration>(o.change_every, milliseconds(300));
    o.faulty_time = std::max<Duration>(o.faulty_time, milliseconds(4000));
  }
  // A liar would seldom meet a lent lock amid the faults of an update.
  if (o.updates && o.seed % 6 == 0) {
    o.liars = o.traffic.own = o.traffic.alone = o.traffic.brief = true;
    o.faulty_time = milliseconds(8000);
  }
  if (o.limits) o.many_holders = 0;
  o.traffic.good_clocks = o.clocks != Clocks::one_far && o.clocks != Clocks::astray;
  o.traffic.writers = o.many_holders > 0;
  if (o.clients > 0 && (o.liars || o.traffic.writers))
    o.clients = std::max<std::size_t>(o.clients, 3);
  if (o.clients == 0) o.liars = false;
  if (o.traffic.alone) o.faulty_time = std::max(o.faulty_time, 3 * o.lease);  // Rights expire.
}

void set_workload(RunOptions& o, Workload other) {
  if (other == Workload::barriers) {
    if (o.barrier_clients == 0) o.barrier_clients = o.clients + 1;
    o.clients = 0;
    o.nodes = std::min(o.nodes, kNodesWithDaemonsMax);
  }
  o.workload = other;
  if (!o.with_daemons()) {
    o.updates = false;
    o.change_every = o.rule_change_every = Duration(0);
    o.agents = 0;
    o.processes = o.liars = false;
  }
}

void draw_http_faults(RunOptions& o, base::Random& random) {
  HttpOptions& http = o.http;
  if (random.chance(2, 3)) http.loss = static_cast<std::uint32_t>(random.below(150));
  if (random.chance(2, 3)) http.lateness = static_cast<std::uint32_t>(random.below(150));
  if (random.chance(1, 2))
    http.server_fault_every = random.between(milliseconds(200), milliseconds(1500));
  if (random.chance(2, 3))
    http.client_fault_every = random.between(milliseconds(500), milliseconds(4000));
}

// Adds HTTP sessions to a run of another workload.
RunOptions draw_http(std::uint64_t seed) {
  base::Random random(seed ^ 0x68747470u);
  const Workload basis = random.chance(3, 4)   ? Workload::focused
                         : random.chance(2, 3) ? Workload::cluster
                                               : Workload::disaster;
  RunOptions o;
  do {
    o = RunOptions::from_seed(random.u64(), basis);
  } while (o.nodes > kNodesWithDaemonsMax);
  o.seed = seed;
  o.workload = Workload::http;
  // Such a run can begin with a founding, for which all nodes have to meet.
  if (o.change_every > Duration(0)) o.core = false;
  o.faulty_time += milliseconds(1000);
  o.http.clients = 1 + random.below(4);
  if (random.chance(5, 6)) o.http.repetition = static_cast<std::uint32_t>(random.below(400));
  o.traffic.holds |= !o.poor_clock && random.chance(1, 4);
  if (!o.faultless) draw_http_faults(o, random);
  if (o.clients > 1 && random.chance(1, 6)) o.revoke_every = milliseconds(300);
  return o;
}

// Each way to lose a lock would be rare if it had to be drawn among all other traits.
void draw_storage_faults(RunOptions& o, base::Random& random) {
  const auto every = [&](int least, int most) {
    return random.between(milliseconds(least), milliseconds(most));
  };
  if (random.chance(1, 2)) o.client_fault_every = every(200, 1000);
  if (random.chance(1, 3)) o.pause_every = every(500, 2000);
  if (random.chance(1, 2)) o.storage.fence_every = every(300, 1500);
  if (o.clients > 1 && random.chance(1, 5)) o.revoke_every = every(300, 1000);
  if (random.chance(1, 5)) o.traffic.lockspaces = o.traffic.force = true;
  if (o.agents == 0 && random.chance(1, 6)) {
    o.agents = 1;
    o.agent_fault_every = every(500, 1500);
  }
  o.traffic.orphans |= random.chance(1, 4);
  if (o.traffic.orphans && random.chance(1, 2)) o.storage.purge_every = every(100, 600);
  o.traffic.abandons = random.chance(2, 5);
}

RunOptions draw_storage(std::uint64_t seed) {
  base::Random random(seed ^ 0x73746f72616765u);
  RunOptions o = draw_http(random.u64());
  o.seed = seed;
  o.workload = Workload::storage;
  if (random.chance(3, 4)) o.http = {};
  // A daemon needs its clocks to rule out that a program has lost its locks.
  if (o.clocks == Clocks::astray) o.clocks = Clocks::one_far;
  o.traffic.retention = true;
  o.traffic.ranges = random.chance(2, 3);
  o.traffic.modes |= random.chance(1, 3);
  o.traffic.jumps |= random.chance(1, 6);
  o.storage.repairers = 2;
  o.storage.recovery_pace = random.chance(1, 2) ? 2 : 12;
  for (const char* name : {"default", "team"}) {
    if (random.chance(7, 8))
      o.storage.marks.push_back({name, random.chance(1, 2), random.chance(1, 2)});
  }
  for (base::RetainingLockspace& mark : o.storage.marks)
    mark.exceptions = mark.dead_writers && seed % 3 != 0;
  // A disaster preserves only the marks that all records have. A new mark needs a new ring.
  const bool marked_before = o.faultless || o.disaster != Disaster::none ||
                             (o.change_every == Duration(0) && random.chance(1, 3));
  if (!marked_before) o.storage.mark_at = random.between(Duration(0), o.faulty_time / 2);
  if (!o.faultless) draw_storage_faults(o, random);
  if (o.agents > 0) o.users = true;  // Otherwise the daemons do not learn the names of agents.
  return o;
}

RunOptions draw_recovery(std::uint64_t seed) {
  base::Random random(seed ^ 0x7265636f76657279u);
  RunOptions o;
  do {
    o = RunOptions::from_seed(random.u64(), Workload::focused);
  } while (o.nodes < 3 || o.changes() || o.limits || o.liars || o.many_holders > 0);
  o.seed = seed;
  o.workload = Workload::recovery;
  o.faulty_time += milliseconds(3000);
  o.agents = o.barrier_clients = 0;
  o.revoke_every = Duration(0);
  o.core = o.witness = o.disk_loss = o.users = o.rules = o.traffic.lockspaces = false;
  o.sluggish_disks = false;
  if (o.clocks == Clocks::astray) o.clocks = Clocks::one_far;
  o.crash_every = random.between(milliseconds(1000), milliseconds(6000));
  o.blackouts = random.chance(1, 2);
  o.client_fault_every = random.between(milliseconds(300), milliseconds(2000));

  RecoveryOptions& recovery = o.recovery;
  recovery.is_on = o.traffic.retention = true;
  recovery.fault_every = random.between(milliseconds(700), milliseconds(3000));
  recovery.is_unattended = o.traffic.only_aborts = random.chance(1, 2);
  recovery.is_orderly = recovery.is_unattended && random.chance(1, 2);
  recovery.loses_notes = !recovery.is_orderly && random.chance(1, 2);
  recovery.replaces_machines = !recovery.is_unattended && random.chance(2, 3);
  recovery.lacks_machine_id = !recovery.is_unattended && random.chance(1, 3);
  recovery.lacks_tmpfs = !recovery.is_unattended && random.chance(1, 3);
  o.traffic.gateways = !recovery.is_unattended && random.chance(2, 3);
  if (!recovery.is_unattended && random.chance(1, 2)) {
    o.agents = 2;
    o.users = true;
    o.storage.fence_every = random.between(milliseconds(500), milliseconds(2000));
  }
  o.traffic.orphans = !recovery.is_orderly && random.chance(1, 3);
  o.traffic.ranges = random.chance(1, 2);
  o.traffic.abandons = random.chance(1, 2);
  if (recovery.is_orderly) o.pause_every = Duration(0);
  if (recovery.is_orderly) o.aimed_faults = false;

  o.storage.repairers = 2;
  o.traffic.lingers = random.chance(3, 4);
  o.storage.recovery_pace = recovery.is_unattended ? 2 : 60;
  for (const char* name : {"default", "team"}) {
    o.storage.marks.push_back({.name = name,
                               .dead_writers = true,
                               .repair = random.chance(1, 2),
                               .exceptions = true,
                               .trust_exits = recovery.is_orderly || random.chance(2, 3),
                               .members_only = recovery.is_unattended || random.chance(1, 2)});
  }
  if (!recovery.is_orderly && random.chance(1, 3))
    o.storage.mark_at = random.between(Duration(0), o.faulty_time / 2);
  return o;
}

RunOptions draw_updates(std::uint64_t seed) {
  base::Random random(seed ^ 0x75706461746573u);
  RunOptions o;
  while (!o.updates || o.nodes > 5) o = RunOptions::from_seed(random.u64(), Workload::cluster);
  o.seed = seed;
  o.workload = Workload::updates;
  o.format_held = true;
  o.core = false;
  o.faulty_time += milliseconds(2000);
  return o;
}

void keep_only_orderly_stops(RunOptions& o) {
  o.restarts.orderly = true;
  o.crash_every = o.storage.fence_every = Duration(0);
  o.aimed_faults = o.disk_errors = o.disk_loss = o.blackouts = o.core = false;
}

RunOptions draw_restarts(std::uint64_t seed) {
  base::Random random(seed ^ 0x72657374617274u);
  const std::uint64_t kind = random.below(10);
  const bool restores = kind >= 7;
  const Workload basis = restores    ? Workload::disaster
                         : kind == 6 ? Workload::updates
                         : kind % 3 == 2
                             ? (random.chance(1, 2) ? Workload::http : Workload::storage)
                             : Workload::focused;
  const bool orderly = kind < 3;
  RunOptions o;
  do {
    o = RunOptions::from_seed(random.u64(), basis);
  } while (o.faultless || o.disaster != (restores ? Disaster::restore : Disaster::none) ||
           (orderly && o.changes()));
  o.seed = seed;
  o.workload = Workload::restarts;
  o.restarts.every = random.between(milliseconds(200), milliseconds(1200));
  o.faulty_time += milliseconds(restores ? 6000 : 1000);
  o.strike_at_delivery = true;
  if (orderly) keep_only_orderly_stops(o);
  if (!orderly && o.crash_every == Duration(0) && random.chance(1, 2))
    o.crash_every = random.between(milliseconds(800), milliseconds(3000));
  if (basis != Workload::updates && !o.changes() && random.chance(1, 5)) {
    o.nodes = 1;
    o.poor_clock.reset();
    o.witness = o.disk_loss = o.core = false;
  }
  return o;
}

// Returns the options of another workload with daemons, faults and a small cluster.
RunOptions draw_basis(base::Random& random) {
  constexpr Workload kBases[] = {Workload::focused,  Workload::focused, Workload::cluster,
                                 Workload::barriers, Workload::http,    Workload::storage,
                                 Workload::restarts};
  const Workload basis = kBases[random.below(std::size(kBases))];
  RunOptions o;
  do {
    o = RunOptions::from_seed(random.u64(), basis);
  } while (o.faultless || o.nodes > 8);
  return o;
}

RunOptions draw_backlogs(std::uint64_t seed) {
  base::Random random(seed ^ 0x6261636b6c6f67u);
  RunOptions o = draw_basis(random);
  o.seed = seed;
  o.workload = Workload::backlogs;
  constexpr Duration kSteps[] = {milliseconds(2), milliseconds(30), milliseconds(400)};
  o.backlogs.longest_step = kSteps[random.below(std::size(kSteps))];
  o.backlogs.events_per_long_step =
      1 + random.below(static_cast<std::uint64_t>(o.backlogs.longest_step / milliseconds(2)));
  o.backlogs.work_in_flight = 1 + random.below(4);
  o.backlogs.results_per_turn = 1 + random.below(4);
  return o;
}

RunOptions draw_loads(std::uint64_t seed) {
  base::Random random(seed ^ 0x6c6f616473u);
  RunOptions o;
  do {
    o = random.chance(1, 4) ? draw_backlogs(random.u64()) : draw_basis(random);
  } while (o.nodes < 3 || o.many_holders > 0 || o.small_windows);
  o.chunk_bytes = 2 + random.below(14);
  o.faulty_time += milliseconds(2000);
  if (o.pause_every == Duration(0) && !o.restarts.orderly)
    o.pause_every = random.between(milliseconds(800), milliseconds(3000));

  // Sessions are revoked, move to other daemons or have cached locks while their node loads.
  if (o.workload != Workload::focused) return o;
  if (o.clients > 1 && random.chance(1, 3))
    o.revoke_every = random.between(milliseconds(100), milliseconds(400));
  if (!o.core && random.chance(1, 2)) {
    o.agents = 2;
    o.agent_fault_every = random.between(milliseconds(100), milliseconds(600));
  }
  if (random.chance(1, 2)) o.traffic.own = o.traffic.alone = true;
  return o;
}

RunOptions draw_holds(std::uint64_t seed) {
  base::Random random(seed ^ 0x686f6c6473U);
  RunOptions o;
  do {
    o = random.chance(1, 8)   ? draw_loads(random.u64())
        : random.chance(1, 5) ? RunOptions::from_seed(random.u64(), Workload::members)
                              : draw_basis(random);
  } while (o.nodes > 5 || o.clients == 0 || o.poor_clock || !o.traffic.good_clocks || o.limits ||
           o.many_holders > 0 || o.liars || o.core);
  o.seed = seed;
  o.workload = Workload::holds;
  o.faulty_time += milliseconds(5000);
  o.traffic.holds = o.traffic.long_holds = o.strike_at_delivery = true;
  o.slow_disks |= random.chance(1, 4);
  if (o.clients > 1 && random.chance(1, 2)) o.revoke_every = milliseconds(400);
  if (o.disaster == Disaster::none && random.chance(1, 3)) o.wall_clocks = WallClocks::wrong;
  if (o.restarts.orderly) return o;
  if (o.change_every > Duration(0) && !o.updates && random.chance(2, 3)) {
    // The members change only while the cluster is calm.
    o.change_every = milliseconds(150);
    o.crash_every = milliseconds(5000);
    return o;
  }
  o.crash_every = random.between(milliseconds(600), milliseconds(3000));
  o.blackouts = random.chance(3, 4);
  o.disk_errors |= random.chance(1, 3);
  o.damages_holds = random.chance(1, 3);
  return o;
}

// A restore of all disks undoes changes of the callers, so the only disaster is a lost majority.
RunOptions draw_callers(std::uint64_t seed) {
  base::Random random(seed ^ 0x746f6b656e73u);
  const Workload basis = random.chance(2, 3) ? Workload::focused : Workload::disaster;
  RunOptions o;
  do {
    o = RunOptions::from_seed(random.u64(), basis);
  } while (o.wrong_files || o.faultless || o.clocks == Clocks::astray ||
           o.disaster == Disaster::restore || o.rules || o.limits || o.liars ||
           o.lease_limit > Duration(0) || o.revoke_every > Duration(0));
  o.seed = seed;
  o.workload = Workload::callers;
  o.clients = 1;
  o.barrier_clients = o.many_holders = 0;
  o.traffic = {.good_clocks = o.traffic.good_clocks};
  o.core = false;
  o.faulty_time += milliseconds(2000);
  if (random.chance(1, 2))
    o.partition_every = random.between(milliseconds(300), milliseconds(1200));
  return o;
}

// A declined epoch matters if its members fail before their records call it active.
RunOptions draw_declines(std::uint64_t seed) {
  base::Random random(seed ^ 0x6465636c696e65u);
  const Workload basis = random.chance(3, 4) ? Workload::focused : Workload::cluster;
  RunOptions o;
  do {
    o = RunOptions::from_seed(random.u64(), basis);
  } while (o.faultless || o.nodes < 3 || o.nodes > 5);
  o.seed = seed;
  o.workload = Workload::declines;
  o.outdated_one_in = o.nodes * (o.nodes - 1) * (1 + random.below(2));
  o.faulty_time += milliseconds(2000);
  o.crash_every = random.between(milliseconds(500), milliseconds(2000));
  o.strike_at_delivery = true;
  o.quick_restarts |= random.chance(1, 2);
  o.slow_disks |= random.chance(1, 3);
  if (random.chance(1, 2))
    o.partition_every = random.between(milliseconds(300), milliseconds(1200));
  return o;
}

// The programs and their faults are drawn in group_play.cc.
RunOptions draw_groups(std::uint64_t seed) {
  base::Random random(seed ^ 0x67726f757073u);
  const Workload basis = random.chance(7, 8) ? Workload::focused : Workload::cluster;
  const bool has_churn = seed % 4 == 1;
  RunOptions o;
  do {
    o = RunOptions::from_seed(random.u64(), basis);
  } while (o.nodes > 5 || o.rules || o.limits || o.liars || o.wrong_files || o.faultless ||
           o.lease_limit > Duration(0) || o.revoke_every > Duration(0) ||
           (has_churn && (o.nodes != 3 || o.changes())));
  o.seed = seed;
  o.workload = Workload::groups;
  o.clients = 1;
  o.barrier_clients = o.many_holders = 0;
  o.traffic = {.good_clocks = o.traffic.good_clocks};
  o.core = false;
  if (has_churn) {
    // The group causes all faults itself, so that it gets many grants between them.
    take_faults_away(o);
    o.has_churn = true;
    o.faultless = o.aimed_faults = o.disk_errors = o.sluggish_disks = false;
    o.faulty_time = milliseconds(7000);
    return o;
  }
  // The first grant has to wait for the window of the cold start.
  o.faulty_time += milliseconds(random.chance(1, 3) ? 7000 : 3500);
  if (o.agents == 0 && random.chance(1, 4)) o.agents = 1;
  if (random.chance(1, 2))
    o.partition_every = random.between(milliseconds(300), milliseconds(1200));
  // In a healthy cluster, only the programs can be the cause of a time-out.
  if (!o.changes() && random.chance(1, 6)) {
    take_faults_away(o);
    o.aimed_faults = o.disk_errors = o.slow_disks = o.sluggish_disks = o.lost_results = false;
    o.agent_fault_every = Duration(0);
  } else if (random.chance(1, 4)) {
    o.blackouts = true;
    o.crash_every = random.between(milliseconds(600), milliseconds(2000));
  } else if (random.chance(1, 4)) {
    o.restarts.every = random.between(milliseconds(600), milliseconds(2500));
  }
  return o;
}

RunOptions draw_ballast(std::uint64_t seed) {
  base::Random random(seed ^ 0x62616c6c617374u);
  RunOptions o;
  do {
    o = random.chance(1, 8) ? draw_groups(random.u64()) : draw_basis(random);
  } while (o.updates || o.nodes > 4 || o.limits || o.many_holders > 0 || o.small_windows ||
           o.sluggish_disks || o.delay_max > milliseconds(3));
  o.has_ballast = true;
  o.faulty_time += milliseconds(3000);
  return o;
}

}  // namespace

const std::map<std::string, Workload>& workloads() {
  static const std::map<std::string, Workload> by_name = {
      {"ring", Workload::ring},         {"cluster", Workload::cluster},
      {"barriers", Workload::barriers}, {"members", Workload::members},
      {"focused", Workload::focused},   {"sick", Workload::sick},
      {"onset", Workload::onset},       {"slow", Workload::slow},
      {"links", Workload::links},       {"staged", Workload::staged},
      {"disaster", Workload::disaster}, {"outages", Workload::outages},
      {"http", Workload::http},         {"storage", Workload::storage},
      {"groups", Workload::groups},     {"updates", Workload::updates},
      {"lossy", Workload::lossy},       {"restarts", Workload::restarts},
      {"loads", Workload::loads},       {"ballast", Workload::ballast},
      {"backlogs", Workload::backlogs}, {"recovery", Workload::recovery},
      {"callers", Workload::callers},   {"declines", Workload::declines},
      {"holds", Workload::holds}};
  return by_name;
}

std::string to_string(Workload workload) {
  return std::ranges::find_if(workloads(), [&](const auto& one) { return one.second == workload; })
      ->first;
}

RunOptions RunOptions::from_seed(std::uint64_t seed, std::optional<Workload> workload) {
  if (workload == Workload::http) return draw_http(seed);
  if (workload == Workload::storage) return draw_storage(seed);
  if (workload == Workload::recovery) return draw_recovery(seed);
  if (workload == Workload::groups) return draw_groups(seed);
  if (workload == Workload::callers) return draw_callers(seed);
  if (workload == Workload::declines) return draw_declines(seed);
  if (workload == Workload::updates) return draw_updates(seed);
  if (workload == Workload::restarts) return draw_restarts(seed);
  if (workload == Workload::backlogs) return draw_backlogs(seed);
  if (workload == Workload::holds) return draw_holds(seed);
  if (workload == Workload::loads) return draw_loads(seed);
  if (workload == Workload::ballast) return draw_ballast(seed);
  base::Random random(seed ^ 0x72696e676c6f636bu);
  if (!workload) workload = planned_workload(seed);
  if (workload >= Workload::sick) return draw_planned(seed, *workload, random);
  const bool drawn_focused = random.chance(2, 3);
  const bool focused =
      workload ? workload == Workload::focused || workload == Workload::disaster : drawn_focused;
  RunOptions o = focused ? draw_focused(seed, random) : draw(seed, random);
  if (!workload && focused && seed % 43 == 7) add_rare_combination(o, random);
  // To draw again keeps the rules by which options go together.
  while (workload == Workload::members && !(o.change_every > Duration(0) && o.traffic.own)) {
    o = draw(seed, random);
  }
  if (workload) set_workload(o, *workload);
  if (workload == Workload::disaster) draw_disaster(o, random);
  reconcile(o);
  draw_administration(o);
  draw_leases(o);
  return o;
}

std::string RunOptions::to_string() const {
  const auto ms = [](Duration d) {
    return std::to_string(std::chrono::duration<double, std::milli>(d).count()).substr(0, 6);
  };
  std::string text = "seed=" + std::to_string(seed);
  text += " workload=" + sim::to_string(workload);
  text += " nodes=" + std::to_string(nodes);
  if (plan) text += " " + plan->to_string();
  text += " faulty_ms=" + ms(faulty_time);
  text += " loss=" + std::to_string(loss) + " duplication=" + std::to_string(duplication);
  text += " straggling=" + std::to_string(straggling) + " attack=" + std::to_string(attack);
  text += " delay_ms=" + ms(delay_min) + ".." + ms(delay_max);
  text += " partition_ms=" + ms(partition_every) + " crash_ms=" + ms(crash_every);
  text += " pause_ms=" + ms(pause_every) + " message_ms=" + ms(message_every);
  if (with_daemons()) {
    text += " lease_ms=" + ms(lease) + " clients=" + std::to_string(clients);
    if (lease_limit > Duration(0)) text += " lease_limit_ms=" + ms(lease_limit);
    if (longer_node_lease > Duration(0)) text += " longer_lease_ms=" + ms(longer_node_lease);
    if (limit_change_every > Duration(0)) text += " limit_change_ms=" + ms(limit_change_every);
    if (revoke_every > Duration(0)) text += " revoke_ms=" + ms(revoke_every);
    text += new_uuid ? " new-uuid" : "";
    text += " client_fault_ms=" + ms(client_fault_every);
    text += disk_loss ? " disk-loss" : "";
    text += witness ? " witness" : "";
    text += sluggish_disks ? " sluggish-disks" : slow_disks ? " slow-disks" : "";
    text += blackouts ? " blackouts" : "";
    text += quick_restarts ? " quick-restarts" : "";
    text += lost_results ? " lost-results" : "";
    text += nonsense ? " nonsense" : "";
    text += lease_margin > Duration(0) ? " margin" : "";
    text += updates ? " updates" : "";
    text += disk_errors ? " disk-errors" : "";
    text += damages_holds ? " damaged-holds" : "";
    text += aimed_faults ? " aimed-faults" : "";
    text += rules ? " rules" : users ? " users" : "";
    if (rule_change_every > Duration(0)) text += " rule_change_ms=" + ms(rule_change_every);
    if (limits) {
      text += " locks_per_session=" + std::to_string(limits->locks_per_session);
      text += " sessions_per_user=" + std::to_string(limits->sessions_per_user);
      text += " locks=" + std::to_string(limits->locks);
    }
    if (purge_step > 0) text += " purge_step=" + std::to_string(purge_step);
    if (many_holders > 0) text += " holders=" + std::to_string(many_holders);
    text += liars ? " liars" : "";
    if (change_every > Duration(0)) text += " change_ms=" + ms(change_every);
    text += wrong_files ? " wrong-files" : "";
    if (outdated_one_in > 0) text += " outdated_one_in=" + std::to_string(outdated_one_in);
    text += processes ? " processes" : "";
    if (agents > 0) text += " agents=" + std::to_string(agents);
    text += ban_every > Duration(0) ? " bans" : "";
    text += raise_every > Duration(0) ? " raised-tokens" : "";
    text += disaster == Disaster::restore ? " restore" : "";
    text += disaster == Disaster::lost_majority ? " lost-majority" : "";
    text += wall_clocks == WallClocks::correct ? " wall-clocks" : "";
    text += wall_clocks == WallClocks::wrong ? " wrong-wall-clocks" : "";
    if (poor_clock) text += " poor_clock=" + std::to_string(*poor_clock + 1);
    text += text_of(traffic);
    if (barrier_clients > 0) text += " barrier-clients=" + std::to_string(barrier_clients);
  }
  if (http.clients > 0) {
    text += " http_clients=" + std::to_string(http.clients);
    text += " http_loss=" + std::to_string(http.loss);
    text += " http_repetition=" + std::to_string(http.repetition);
    text += " http_lateness=" + std::to_string(http.lateness);
    text += " http_server_fault_ms=" + ms(http.server_fault_every);
    text += " http_client_fault_ms=" + ms(http.client_fault_every);
  }
  for (const base::RetainingLockspace& mark : storage.marks) {
    text += " retain=" + mark.name + (mark.dead_writers ? ",dead-writers" : "") +
            (mark.exceptions ? ",exceptions" : "") + (mark.repair ? ",repair" : "");
  }
  if (storage.mark_at) text += " mark_at_ms=" + ms(*storage.mark_at);
  if (storage.fence_every > Duration(0)) text += " fence_ms=" + ms(storage.fence_every);
  if (storage.purge_every > Duration(0)) text += " purge_ms=" + ms(storage.purge_every);
  if (has_restarts()) text += " restart_ms=" + ms(restarts.every);
  text += restarts.orderly ? " orderly" : "";
  if (has_backlogs()) text += " longest_step_ms=" + ms(backlogs.longest_step);
  if (chunk_bytes > 0) text += " chunk_bytes=" + std::to_string(chunk_bytes);
  text += has_ballast ? " ballast" : "";
  text += farewells ? " farewells" : "";
  text += faultless ? " faultless" : "";
  text += one_way_cuts ? " one-way" : "";
  text += strike_at_delivery ? " striking" : "";
  text += " drift_ppm=" + std::to_string(drift_ppm);
  text += clocks == Clocks::at_bound  ? " clocks-at-bound"
          : clocks == Clocks::one_far ? " one-clock-far"
          : clocks == Clocks::astray  ? " clocks-astray"
                                      : "";
  text += ring_heartbeats() ? " heartbeats" : "";
  text += multicast ? " multicast" : "";
  text += floor_moves ? " floor-moves" : "";
  text += lone_sender ? " lone-sender" : "";
  text += turns ? " turns" : "";
  text += adjacency ? " adjacency" : "";
  if (flap_every > Duration(0)) text += " flap_ms=" + ms(flap_every);
  text += core ? " core" : "";
  text += numbers_near_32_bits ? " numbers-near-32-bits" : "";
  text += small_windows ? " small-windows" : "";
  text += large_messages ? " large-messages" : "";
  return text;
}

}  // namespace sim
