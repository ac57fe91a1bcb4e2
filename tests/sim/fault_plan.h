// The plan of a run in which membership is judged while faults last: the votes, which node has
// which fault when, and what the cluster must keep meanwhile. It is a value; sick_nodes.cc carries
// it out. The workloads are described in docs/internals/testing.md, "Unhealthy nodes".
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/time.h"
#include "tests/sim/lease_checker.h"
#include "tests/sim/link_faults.h"
#include "tests/sim/majority_checker.h"
#include "tests/sim/node_set.h"

namespace sim {

// The ways in which a node is away for a while.
enum class Absence : std::uint8_t { none, outage, pause, crash, stop };

// The fault of one node, until its next episode begins or everything heals.
struct Episode {
  std::string_view name;
  std::size_t node = 0;
  Duration from{};
  LinkFault links{};

  // The node is away for `down` and back for `up`, in turn. One that `relapses` stays until it has
  // been admitted, and goes away at most `up` later.
  Absence absence = Absence::none;
  Duration down{};
  Duration up{};
  bool relapses = false;

  // The daemon restarts with this time-out, and with those that follow from it. Zero is the
  // default.
  Duration token_timeout{};

  std::string to_string() const;
};

struct FaultPlan {
  std::string_view name;
  std::vector<std::uint8_t> votes;  // Of each node.
  MajorityPromise promise;
  std::vector<Episode> episodes;

  // The nodes that may have to keep the promise ask for a lock this often, the others seldom.
  Duration probe_every = std::chrono::milliseconds(25);
  bool large_requests = false;    // Now and then a request fills a datagram.
  bool heartbeats = true;         // The storm profile and embedded members have none.
  Duration delay{};               // Between any two nodes; zero for a local network.
  bool only_probes = false;       // No other clients run.
  std::optional<Duration> lease;  // It replaces the default.

  // The probes of these nodes ask for this lease, which is also the limit unless that changes.
  NodeSet with_session_lease = 0;
  Duration session_lease{};
  Duration limit_change_every{};
  bool pauses_programs = false;  // A pause stops the node's clients too.
  bool reboots = true;           // Some starts of a daemon follow a reboot.

  Duration change_every{};  // The member set changes this often, and so the ring forms anew.
  NodeSet removed = 0;      // These nodes are removed from the members at `removal_at`.
  Duration removal_at{};

  // A plan without faults, in which each node has one vote. The promise lasts for `length`.
  FaultPlan(std::string_view plan_name, std::size_t nodes, Duration length);

  std::size_t nodes() const { return votes.size(); }
  NodeSet all() const { return first_nodes(nodes()); }
  bool is_majority(NodeSet set) const;

  AskedLease lease_of_client(std::size_t client) const {
    if (!contains(with_session_lease, client)) return {};
    return {session_lease, limit_change_every > Duration(0)};
  }

  // The nodes of all majorities that may keep the promise.
  NodeSet judged() const;

  // The smallest majorities in which no link loses anything, given that all episodes last.
  std::vector<NodeSet> connected_majorities() const;

  std::string to_string() const;
};

// A minority of the votes is sick (sick_plans.cc).
FaultPlan draw_sick_plan(base::Random& random);

// The same faults for a few seconds, with few requests and many changes of the member set.
FaultPlan draw_onset_plan(base::Random& random);

// Several links lose about half of their datagrams, so that they are usable now and then.
FaultPlan draw_lossy_plan(base::Random& random);

// Situations for which single rules exist, one for each number from 1 on. After the last one they
// repeat (staged_plans.cc).
FaultPlan draw_staged_plan(std::uint64_t number, base::Random& random);

// The network is slow or lossy for all, and no node may be removed (slow_plans.cc).
FaultPlan draw_slow_plan(base::Random& random);

// One of several distant nodes fails once, and the others must keep their locks (slow_plans.cc).
FaultPlan draw_distant_failure(base::Random& random);

// Programs with long leases must keep their locks through an outage (outage_plans.cc).
FaultPlan draw_outage_plan(base::Random& random);

// The sets of dead links that leave a fully connected majority, one for each number from 1 on.
// After the last one they repeat (dead_link_plans.cc).
FaultPlan dead_link_plan(std::uint64_t number);

}  // namespace sim
