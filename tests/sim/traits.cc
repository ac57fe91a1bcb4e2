#include "tests/sim/traits.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string_view>
#include <utility>
#include <vector>

namespace sim {

namespace {

using base::Random;
using std::chrono::milliseconds;

struct Trait {
  enum class Kind : std::uint8_t { feature, fault };

  Kind kind;
  std::string_view name;
  std::string_view counter;  // Above 0 after a run in which the trait occurred.

  // Null if the trait cannot be added to a run, but is drawn with it (run_options.cc).
  void (*enable)(RunOptions&, Random&);
};

constexpr Trait::Kind kFeature = Trait::Kind::feature;
constexpr Trait::Kind kFault = Trait::Kind::fault;

Duration every(Random& random, int least_ms, int most_ms) {
  return random.between(milliseconds(least_ms), milliseconds(most_ms));
}

template <bool Traffic::*kind>
void with_traffic(RunOptions& o, Random&) {
  o.traffic.*kind = true;
}

void with_lending(RunOptions& o, Random&) {
  o.traffic.own = o.traffic.alone = o.traffic.brief = true;
}

void with_agents(RunOptions& o, Random& random) {
  o.agents = 1 + random.below(2);
}

void with_crashes(RunOptions& o, Random& random) {
  o.crash_every = every(random, 500, 2500);
}

void with_pauses(RunOptions& o, Random& random) {
  o.pause_every = every(random, 300, 2500);
}

void with_client_faults(RunOptions& o, Random& random) {
  o.client_fault_every = every(random, 100, 1000);
}

void with_member_changes(RunOptions& o, Random& random) {
  o.change_every = every(random, 200, 1500);
}

void with_tiny_limits(RunOptions& o, Random& random) {
  o.users = true;
  o.limits = {2 + random.below(3), 2 + random.below(3),
              random.chance(1, 3) ? 8 + random.below(16) : 0};
  // Only the table and a user's share of it limit a session.
  if (o.limits->locks == 0) o.limits->locks = 4 * o.limits->locks_per_session;
  o.purge_step = 1 + random.below(3);
}

void with_orphans_in_restarts(RunOptions& o, Random& random) {
  o.traffic.orphans = o.farewells = o.quick_restarts = true;
  o.client_fault_every = every(random, 50, 250);
  o.crash_every = every(random, 300, 1000);
}

void with_many_holders(RunOptions& o, Random& random) {
  o.many_holders = 40 + random.below(120);
  if (random.chance(1, 2)) o.purge_step = 8 + random.below(56);
}

void with_quick_update(RunOptions& o, Random& random) {
  with_member_changes(o, random);
  o.updates = o.quick_restarts = true;
}

constexpr Trait kTraits[] = {
    {kFeature, "caching", "rights.granted_under", with_traffic<&Traffic::own>},
    {kFeature, "lending", "client.lent_grants", with_lending},
    {kFeature, "conversions", "client.conversions", with_traffic<&Traffic::modes>},
    {kFeature, "value_blocks", "client.value_grants", with_traffic<&Traffic::values>},
    {kFeature, "notifications", "client.blocks", with_traffic<&Traffic::cached>},
    {kFeature, "transactions", "client.transaction_grants", with_traffic<&Traffic::transactions>},
    {kFeature, "multiple_locks", "client.multiple_grants", with_traffic<&Traffic::several>},
    {kFeature, "persistent_locks", "client.persistent_grants", with_traffic<&Traffic::orphans>},
    {kFeature, "orphans_in_restarts", "locks.orphans_returned", with_orphans_in_restarts},
    {kFeature, "grant_notes", "client.alternate_mode_grants",
     [](RunOptions& o, Random&) { o.traffic.modes = o.traffic.jumps = o.lost_results = true; }},
    {kFeature, "minimum_holds", "client.minimum_holds", with_traffic<&Traffic::holds>},
    {kFeature, "semaphores", "client.semaphore_grants", with_traffic<&Traffic::slots>},
    {kFeature, "lockspaces", "client.lockspace_changes", with_traffic<&Traffic::lockspaces>},
    {kFeature, "time_outs", "client.time_outs",
     [](RunOptions& o, Random&) { o.traffic.time_outs = o.traffic.patience = true; }},
    {kFeature, "forced_leaves", "locks.forced_leaves",
     [](RunOptions& o, Random&) { o.traffic.lockspaces = o.traffic.force = true; }},
    {kFeature, "barriers", "barriers.released",
     [](RunOptions& o, Random& random) { o.barrier_clients = 2 + random.below(3); }},
    {kFeature, "process_groups", "processes.views",
     [](RunOptions& o, Random&) { o.processes = true; }},
    {kFeature, "agents", "client.behind_agent", with_agents},
    {kFeature, "gateways", "client.gateway_grants",
     [](RunOptions& o, Random& random) {
       o.traffic.gateways = true;
       with_client_faults(o, random);
     }},
    {kFeature, "witness", "runs.with_witness", [](RunOptions& o, Random&) { o.witness = true; }},
    {kFeature, "users", "client.user_grants", [](RunOptions& o, Random&) { o.users = true; }},
    {kFeature, "access_rules", "rules.denied",
     [](RunOptions& o, Random& random) {
       o.users = o.rules = true;
       if (random.chance(1, 2)) o.rule_change_every = every(random, 300, 1500);
     }},
    {kFeature, "tiny_limits", "limits.locks_refused", with_tiny_limits},
    {kFeature, "many_holders", "client.ended_with_many", with_many_holders},
    {kFeature, "member_changes", "members.changed", with_member_changes},
    {kFeature, "updates", "members.updated", nullptr},
    {kFeature, "long_leases", "leases.long", nullptr},
    {kFeature, "changed_limits", "leases.limit_lowered", nullptr},
    {kFeature, "revocations", "revoke.done", nullptr},
    {kFeature, "sealing", "runs.sealed", nullptr},

    {kFault, "packet_loss", "ring.packets_retransmitted",
     [](RunOptions& o, Random& random) {
       o.loss = static_cast<std::uint32_t>(10 + random.below(150));
       o.straggling = static_cast<std::uint32_t>(random.below(40));
     }},
    {kFault, "partition", "fault.partition",
     [](RunOptions& o, Random& random) { o.partition_every = every(random, 200, 1500); }},
    {kFault, "flapping_link", "fault.flap",
     [](RunOptions& o, Random& random) { o.flap_every = every(random, 5, 400); }},
    {kFault, "lasting_partition", "fault.core", [](RunOptions& o, Random&) { o.core = true; }},
    {kFault, "crash", "fault.crash", with_crashes},
    {kFault, "blackout", "fault.blackout",
     [](RunOptions& o, Random& random) {
       with_crashes(o, random);
       o.blackouts = true;
     }},
    {kFault, "orderly_stop", "fault.farewell",
     [](RunOptions& o, Random& random) {
       with_crashes(o, random);
       o.farewells = true;
     }},
    {kFault, "daemon_pause", "fault.pause", with_pauses},
    {kFault, "client_pause", "fault.client_pause", with_pauses},
    {kFault, "broken_connection", "fault.client_connection", with_client_faults},
    {kFault, "lost_result", "fault.lost_result",
     [](RunOptions& o, Random&) { o.lost_results = true; }},
    {kFault, "client_death", "fault.client_death", with_client_faults},
    {kFault, "garbage", "fault.client_nonsense",
     [](RunOptions& o, Random& random) {
       with_client_faults(o, random);
       o.nonsense = true;
     }},
    {kFault, "agent_failure", "fault.agent",
     [](RunOptions& o, Random& random) {
       with_agents(o, random);
       o.agent_fault_every = every(random, 200, 1500);
     }},
    {kFault, "slow_disk", "fault.slow_disk", [](RunOptions& o, Random&) { o.slow_disks = true; }},
    {kFault, "disk_error", "fault.disk_error",
     [](RunOptions& o, Random&) { o.disk_errors = true; }},
    {kFault, "lost_disk", "fault.disk_loss",
     [](RunOptions& o, Random& random) {
       with_crashes(o, random);
       o.disk_loss = true;
     }},
    {kFault, "wrong_files", "files.wrong",
     [](RunOptions& o, Random& random) {
       with_member_changes(o, random);
       o.wrong_files = true;
     }},
    {kFault, "lying_client", "fault.lie",
     [](RunOptions& o, Random& random) {
       with_lending(o, random);
       o.liars = true;
     }},
    {kFault, "aimed_fault", "fault.aimed", [](RunOptions& o, Random&) { o.aimed_faults = true; }},
    {kFault, "bad_clocks", "clocks.astray", nullptr},
};
static_assert(std::size(kTraits) <= 8 * sizeof(TraitSet));

constexpr std::pair<std::string_view, std::string_view> kImpossiblePairs[] = {
    {"tiny_limits", "many_holders"},  // A session with room for four locks cannot hold many.
    {"transactions", "grant_notes"},  // Deadlock detection ignores ALTPR and ALTCW requests.
};

void add_some(RunOptions& options, Random& random, Trait::Kind kind, std::size_t count) {
  std::vector<const Trait*> left;
  for (const Trait& trait : kTraits) {
    if (trait.kind == kind && trait.enable != nullptr) left.push_back(&trait);
  }
  for (; count > 0; --count) {
    const auto drawn = left.begin() + static_cast<std::ptrdiff_t>(random.below(left.size()));
    (*drawn)->enable(options, random);
    left.erase(drawn);
  }
}

}  // namespace

void add_traits(RunOptions& options, Random& random, std::size_t features, std::size_t faults) {
  add_some(options, random, kFeature, features);
  add_some(options, random, kFault, faults);
}

void add_rare_combination(RunOptions& options, Random& random) {
  options.faulty_time = milliseconds(8000);
  options.sealed = random.chance(1, 2);
  switch (random.below(4)) {
    case 0:
      with_orphans_in_restarts(options, random);
      with_quick_update(options, random);
      break;
    case 1:
      with_orphans_in_restarts(options, random);
      options.clocks = Clocks::astray;
      break;
    case 2:
      with_many_holders(options, random);
      with_quick_update(options, random);
      break;
    default:
      with_lending(options, random);
      options.liars = options.slow_disks = true;
  }
}

TraitSet traits_met(const Coverage& coverage) {
  TraitSet met = 0;
  for (std::size_t i = 0; i < std::size(kTraits); ++i) {
    const auto found = coverage.counts().find(std::string(kTraits[i].counter));
    if (found != coverage.counts().end() && found->second > 0) met |= TraitSet{1} << i;
  }
  return met;
}

std::map<std::string, std::uint64_t> count_pairs(const std::map<TraitSet, std::uint64_t>& runs) {
  std::map<std::string, std::uint64_t> pairs;
  for (std::size_t a = 0; a < std::size(kTraits); ++a) {
    for (std::size_t b = a + 1; b < std::size(kTraits); ++b) {
      const std::pair names(kTraits[a].name, kTraits[b].name);
      if (std::ranges::count(kImpossiblePairs, names) != 0) continue;
      const TraitSet both = TraitSet{1} << a | TraitSet{1} << b;
      std::uint64_t& together = pairs[std::string(names.first) + "+" + std::string(names.second)];
      for (const auto& [met, count] : runs) together += (met & both) == both ? count : 0;
    }
  }
  return pairs;
}

}  // namespace sim
