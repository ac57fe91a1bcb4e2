// What one simulated run is like: everything is drawn from its seed, so that a seed names a run.
// Each run has its own mixture of faults, some none of a kind, because faults that always come
// together hide each other.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/retention.h"
#include "base/time.h"
#include "tests/sim/fault_plan.h"
#include "tests/sim/virtual_clock.h"

namespace sim {

enum class Workload : std::uint8_t {
  ring,      // Ring members alone, multicasting.
  cluster,   // Whole daemons, with clients that take locks; in some runs others are at barriers.
  barriers,  // Whole daemons, with clients at barriers alone.
  members,   // As `cluster`, but each run changes members and has locks that earn rights.
  focused,   // A small cluster with a few features and faults (traits.h).
  disaster,  // As `focused`, but the majority is lost, or all disks are restored from snapshots.
  http,      // As `focused`, `cluster` or `disaster`, with HTTP sessions beside the other clients.
  storage,   // As `http` or its basis, with retaining lockspaces and byte ranges.
  groups,    // As `focused` or `cluster`, with few locks and with members that share a state.
  recovery,  // As `focused`, with retaining lockspaces, notes, reboots and a fencing service.
  updates,   // As `cluster`, with a held format, and nodes that are updated and set back.
  restarts,  // As `focused`, `disaster` or `updates`, with daemons that stop in order at any
             // moment.
  backlogs,  // As one of those above, with nodes that are slow to apply their deliveries.
  loads,     // As one of those above, with tables that take longer than a lease to load.
  ballast,   // As one of those above, with a large table, and with a bound on the work of a turn.
  callers,   // As `focused` or `disaster`, with commands and servers for the cluster's callers.
  declines,  // As `focused` or `cluster`, with daemons that decline rounds which others finish.
  holds,     // As one of those above, with long minimum holds, cold starts and damaged files.

  // These have a fault plan, and the product's default time-outs and lease.
  sick,     // A minority of the votes is half alive.
  onset,    // The same for a few seconds: most splits happen when a fault begins or ends.
  lossy,    // Several links lose about half of their datagrams.
  staged,   // Situations for which single rules exist.
  slow,     // All links are lossy or long, or all nodes are busy.
  links,    // Some links are dead; the seeds go through all such graphs.
  outages,  // Programs with long leases outlast an outage, or the limit of leases changes.
};

// By the names that people type.
const std::map<std::string, Workload>& workloads();
std::string to_string(Workload workload);

// What clients do beside taking locks in PR and EX and giving them back; each in some runs only.
struct Traffic {
  bool modes = false;         // All six, and conversions between them.
  bool values = false;        // Value blocks, read and written by conversions and releases.
  bool cached = false;        // Locks are kept until somebody waits for them.
  bool transactions = false;  // Several locks in any order, by an owner who waits for each.
  bool several = false;       // Several at one moment.
  bool orphans = false;       // Locks that outlive their process, are adopted and dropped.
  bool lockspaces = false;    // One that is joined and left.
  bool patience = false;      // Waits end by time.
  bool jumps = false;         // Flags with which some overtake others.
  bool force = false;         // What waits is released by force.
  bool time_outs = false;     // Who has waited too long asks again, at once.
  bool own = false;           // Mostly one that a machine has for itself, and for a moment.
  bool alone = false;       // With `own`: each client has such a lock, and asks for one at a time.
  bool brief = false;       // With `own`: such a lock is seldom held for long, so it stays cached.
  bool gateways = false;    // Some clients are gateways, or connect through a forwarding process.
  bool slots = false;       // Semaphores, also within transactions.
  bool holds = false;       // Some holders ask for a minimum hold.
  bool long_holds = false;  // With `holds`: many do, and some holds last for seconds.
  bool good_clocks = true;  // All clocks are within the drift, so a hold has to last its time.
  bool writers = false;     // Clients ask for an exclusive lock on the name that others hoard.
  bool large_requests = false;  // Some requests of a probe fill a datagram.
  bool ranges = false;          // Clients lock byte ranges.
  bool retention = false;       // Lockspaces are marked.
  bool abandons = false;        // Some releases ask for the lock to be retained.
  bool only_aborts = false;     // With `abandons`: the work under such a lock has always stopped.
  bool lingers = false;  // Some locks are held for seconds, so that faults hit their holders.

  bool plain() const {
    return !modes && !values && !cached && !transactions && !several && !orphans && !lockspaces &&
           !time_outs;
  }
};

enum class Disaster : std::uint8_t { none, lost_majority, restore };

// A wrong wall clock shows another time after each start of its daemon.
enum class WallClocks : std::uint8_t { unset, correct, wrong };

// Limits of the table that a few clients can reach.
struct TinyLimits {
  std::size_t locks_per_session = 0;
  std::size_t sessions_per_user = 0;
  std::size_t locks = 0;  // In the whole table.
};

struct HttpOptions {
  std::size_t clients = 0;

  // So many of a thousand requests are affected. Responses are lost and late too.
  std::uint32_t loss = 0;
  std::uint32_t repetition = 0;
  std::uint32_t lateness = 0;

  // The mean time between deaths or pauses, of any server and of each client. Zero means never.
  Duration server_fault_every{};
  Duration client_fault_every{};
};

struct StorageOptions {
  std::vector<base::RetainingLockspace> marks;
  std::optional<Duration> mark_at;  // Without it, the records have the marks from the start.
  std::size_t repairers = 0;
  std::uint64_t recovery_pace = 0;  // A repairer acts on a failure in one of so many listings.
  Duration fence_every{};
  Duration purge_every{};
};

struct RecoveryOptions {
  bool is_on = false;
  bool is_unattended = false;  // Nobody confirms a failure once its lockspace has all options.
  bool is_orderly = false;     // Every holder stops at a loss, so no node may need a reboot.
  bool loses_notes = false;
  bool replaces_machines = false;
  bool lacks_machine_id = false;  // These two are about the first machine.
  bool lacks_tmpfs = false;
  Duration fault_every{};
};

struct RestartOptions {
  Duration every{};  // Some or all daemons stop this often. Zero means never.

  // No daemon fails, no file is lost, and absent nodes are awaited. No start may then be cold.
  bool orderly = false;
};

struct BacklogOptions {
  Duration
      longest_step{};  // An event can take this long to apply. Zero means that none takes time.
  std::uint64_t events_per_long_step = 1;
  std::size_t work_in_flight = 0;
  std::size_t results_per_turn = 0;
};

struct RunOptions {
  std::uint64_t seed = 0;
  Workload workload = Workload::ring;
  std::size_t nodes = 3;
  Duration faulty_time{};  // How long faults go on, before everything heals.

  // Of a thousand datagrams.
  std::uint32_t loss = 0;
  std::uint32_t duplication = 0;
  std::uint32_t straggling = 0;  // Delayed far beyond the others.
  std::uint32_t attack = 0;      // Each datagram sent lets the attacker replay or forge one.

  Duration delay_min{};
  Duration delay_max{};
  Duration straggle_max{};

  // Mean time between faults of a kind; zero for none.
  Duration partition_every{};
  Duration crash_every{};
  Duration pause_every{};
  Duration client_fault_every{};
  Duration message_every{};

  bool sealed = true;  // Datagrams pass the record layer, with a fake cipher and its checker.
  bool one_way_cuts = false;
  bool strike_at_delivery = false;  // A fault right after a safe delivery or an install is likely.
  std::uint32_t drift_ppm = 0;      // Each node's clocks run up to this much fast or slow.
  bool small_windows = false;
  bool adjacency = false;             // Partitions are any set of directed links.
  Duration flap_every{};              // How long one link stays up, and down, between other faults.
  bool core = false;                  // At the end some nodes do not heal: the others come to rest.
  bool numbers_near_32_bits = false;  // Packets and rings are counted from just below 2^32.
  bool floor_moves = false;           // At most nodes; see evs::Config.
  bool lone_sender = false;  // Nearly all is sent by one machine, which keeps the token for it.
  bool turns = false;      // Members often send in turns, and keep the token until it is asked for.
  bool multicast = false;  // What is for several nodes reaches all, the sender too.

  Clocks clocks = Clocks::drift;
  WallClocks wall_clocks = WallClocks::unset;
  Disaster disaster = Disaster::none;

  // The clocks of this machine drift far more, and only its own configuration says so.
  std::optional<std::size_t> poor_clock;
  static constexpr std::uint32_t kPoorDriftPpm = 100'000;

  // Nothing goes wrong but what a ring has to bear: a little loss, copies, stragglers, an attacker.
  bool faultless = false;

  // Of runs with daemons.
  Duration lease{};
  Duration lease_margin{};

  // If there is a limit, clients ask for leases. No node ever has a higher one than this.
  Duration lease_limit{};
  Duration limit_change_every{};  // The nodes then also start with different limits.
  Duration longer_node_lease{};   // Some daemons start with this instead of `lease`.
  bool new_uuid = false;          // The first node has generated the cluster's uuid.
  Duration revoke_every{};

  bool witness = false;  // The last node is one.
  bool slow_disks = false;
  bool sluggish_disks = false;  // Every write is slow.
  bool disk_errors = false;     // Writes fail for a while, and the daemon retries them.
  bool damages_holds = false;   // A file of holds is sometimes damaged while its node is down.
  bool aimed_faults = false;    // Faults hit the moments that product code marks (aim.h).
  bool blackouts = false;       // A crash now and then takes all nodes at once.
  bool farewells = false;       // A node that goes down often leaves in good order.
  bool quick_restarts = false;  // Every daemon that goes down is back within the lease.
  bool lost_results = false;    // Connections break when a queued request ends.
  bool nonsense = false;        // Connections carry what is no message, now and then.
  bool disk_loss = false;       // The first node that crashes comes back without a record.
  std::size_t clients = 0;      // In all, spread over the machines.

  // The daemons are those of the last release at first, and are updated one by one.
  bool updates = false;
  bool format_held = false;  // All nodes begin with a hold.

  // People change the members this often; zero: never.
  Duration change_every{};
  bool wrong_files = false;  // They also put wrong files on machines.

  // A daemon takes one in so many EXCHANGEs for that of an outdated node; zero: none.
  std::uint64_t outdated_one_in = 0;

  // Clients run as two ordinary users instead of root. Access rules deny them some locks, and
  // change this often; zero: never.
  bool users = false;
  bool rules = false;
  Duration rule_change_every{};

  std::optional<TinyLimits> limits;
  std::size_t purge_step = 0;    // Zero keeps the usual one.
  std::size_t many_holders = 0;  // One client holds so many shared locks on one name.
  bool liars = false;            // One client lies in its shared page.

  // Machines outside the ring, with half of the clients.
  std::size_t agents = 0;

  // An administrator bans and unbans agents, or raises the fencing tokens, this often.
  Duration ban_every{};
  Duration raise_every{};

  // A few members of a group lose their connections many times a second (group_churn.h).
  bool has_churn = false;

  // There are processes in groups that tell who is there.
  bool processes = false;
  Duration agent_fault_every{};

  HttpOptions http;
  StorageOptions storage;
  RecoveryOptions recovery;
  RestartOptions restarts;
  BacklogOptions backlogs;
  std::size_t chunk_bytes = 0;  // If it is set, snapshots travel in one such chunk at a time.
  bool has_ballast = false;
  Traffic traffic;
  std::size_t barrier_clients = 0;  // Beside them.
  bool large_messages = false;

  // With a plan, the first client of each node is a probe, and no other faults are drawn.
  std::optional<FaultPlan> plan;

  // The trace of a run with a plan leaves out messages and locks unless this is set.
  bool trace_traffic = false;
  bool trace_bytes = false;  // The trace has a line for each datagram, frame and write.

  // Our own reasoning is checked too; switched off where a planted bug is to be found by a judge.
  bool check_invariants = true;

  // Without a workload the seed draws one.
  static RunOptions from_seed(std::uint64_t seed, std::optional<Workload> workload);

  bool with_daemons() const { return workload != Workload::ring; }
  bool has_restarts() const { return restarts.every > Duration(0); }
  bool has_backlogs() const { return backlogs.longest_step > Duration(0); }
  // Daemons decide this themselves.
  bool ring_heartbeats() const { return !with_daemons() && seed / 4 % 4 != 0; }
  // Whether the member set changes. Access rules are a part of it.
  bool changes() const {
    const bool planned = plan && (plan->change_every > Duration(0) || plan->removed != 0);
    return planned || change_every > Duration(0) || rule_change_every > Duration(0) ||
           ban_every > Duration(0) || raise_every > Duration(0) || workload == Workload::callers ||
           disaster == Disaster::lost_majority || storage.mark_at.has_value();
  }
  bool is_focused() const {
    return workload == Workload::focused || workload == Workload::disaster;
  }
  Duration node_lease_max() const { return std::max(lease, longer_node_lease); }
  Duration lease_max() const { return std::max(lease, lease_limit); }
  std::uint32_t drift_of(std::size_t node) const {
    return poor_clock == node ? kPoorDriftPpm : drift_ppm;
  }
  std::uint32_t drift_max() const { return poor_clock ? kPoorDriftPpm : drift_ppm; }
  std::uint8_t votes_of(std::size_t node) const { return plan ? plan->votes[node] : 1; }
  std::string to_string() const;
};

}  // namespace sim
