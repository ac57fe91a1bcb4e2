// What the replica must be told before it starts. Nodes and votes must be the same on all founders
// of a cluster; the limits and intervals are this node's own.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "base/token_clock.h"
#include "lockd/members/member_set.h"
#include "lockd/record/record.h"
#include "lockd/state/state.h"

namespace lockd {

using base::Duration;

struct ReplicaNode {
  base::NodeId id{};
  std::uint32_t votes = 1;

  // Votes, keeps a record and the table, and serves no clients.
  bool witness = false;
  std::string name{};  // As the file has it; empty: it does not.
};

constexpr std::uint64_t kTokenRangeOfSets = std::uint64_t{1} << 20;

constexpr Duration kDefaultTableWait = std::chrono::seconds(8);

struct ReplicaConfig {
  ClusterId cluster{};
  base::NodeId self{};

  // Every node that the file names, self included, sorted by id and without repetition. They found
  // the member set.
  std::vector<ReplicaNode> nodes;

  // The highest format that this node reads, and what else it reports about itself. Only tests
  // lower the format, to stand in for the last release.
  Format reads = kNewestFormat;
  std::string program;  // Its version, for people.
  std::string name;
  std::vector<std::string> addresses;

  // Part of the replicated behaviour: must be the same on every node.
  StateLimits state_limits;

  // L: a client may rely on its locks this long after a token's release that every member has heard
  // since.
  Duration lease = std::chrono::seconds(2);

  // The longest lease that a session may ask for. A value below `lease` counts as `lease`.
  Duration lease_limit{0};

  // A majority without a table waits this long for absent members [safety rule 114]. Unless it is
  // above the default, the wait also ends when the old leases have expired, and so delays no grant.
  Duration table_wait = kDefaultTableWait;

  // The cluster's uuid was generated together with this node's record [safety rule 91].
  bool new_uuid = false;

  // C: the longest time from a client's last look at its deadline to the last effect of what it
  // guards.
  Duration lease_margin = std::chrono::milliseconds(200);

  // rho, in millionths: no clock that leases rest upon runs faster or slower than true time by
  // more.
  std::uint32_t clock_drift_ppm = 1000;

  // A voter that has not written its record this long after the choice is an observer until it has.
  Duration persist_timeout = std::chrono::milliseconds(500);

  // Who would found a cluster alone listens so long for one that it belongs to already. It is
  // longer than members take to be heard again.
  Duration listen_first{0};

  // Nobody has confirmed that this node was meant to found a new cluster. It gives up its vote if
  // it hears the cluster that it should have joined [safety rule 27].
  bool founding_unconfirmed = false;

  // The last set of a cluster that has lost its majority, if this node is among its survivors. The
  // cluster that they found takes over its settings [safety rule 73].
  MemberSetPtr inherited;
  std::uint32_t inherited_drift_ppm = 0;

  // A digest of the table is compared after this many deliveries.
  std::uint64_t digest_interval = 1024;

  // Seconds from 1970 to the zero of the boot clock, by the wall clock as it was at start: for
  // people who ask since when a lock is held.
  std::uint32_t booted_at = 0;

  // All daemons on one boot of a machine have the same value [safety rule 85].
  std::uint64_t boot_id = 0;

  // It is a hash of /etc/machine-id, or 0 if that file is missing or empty [safety rule 129].
  std::uint64_t machine_id = 0;

  // Fencing tokens reserved by an activation; more are reserved when half of them are used. There
  // are at most kTokenRangeOfSets, so that tokens stay below those which `lockd init` begins with
  // later [safety rule 39].
  std::uint64_t token_range = kTokenRangeOfSets;
  base::TokenClock token_clock;

  // Commands of local sessions that may be under way; submit() answers try_again above it.
  std::size_t commands_max = 4096;
  std::size_t command_bytes_max = 4 * 1024 * 1024;

  // A snapshot travels in chunks of this size. The number under way adapts to the link.
  std::size_t chunk_bytes = 16 * 1024;
  std::size_t chunks_under_way = 4;
  std::size_t chunks_under_way_max = 64;

  // A newcomer's log of commands may exceed the loaded part of the snapshot by this much. The
  // senders pause at a quarter of it, and above it the transfer starts again [safety rule 54].
  std::size_t staging_log_bytes_max = 16 * 1024 * 1024;

  // And when it has loaded, it replays of that about as much at a time as makes so many changes.
  std::size_t replay_step = 1024;

  // Work that visits all sessions, HTTP requests or barriers visits about this many in one step.
  std::size_t records_per_step = 2048;

  // EXPIRE and PURGE steps, and time-outs of barriers, of this node that may be under way.
  std::size_t housekeeping_under_way = 256;

  // The time-out of a step of a barrier is ordered once more after this, if it has not come to be.
  Duration barrier_time_out_again = std::chrono::seconds(1);

  // A request that begins or ends a minimum hold waits this long for a majority of the disks. That
  // allows for two syncs of 2 s, and is less than a client waits by default.
  Duration hold_store_timeout = std::chrono::milliseconds(4500);

  // One write stores at most this many changes of holds, from 8 up to HoldLog::kChangesMax. A file
  // is used at least up to this size.
  std::size_t holds_per_write = 2048;
  std::size_t hold_file_bytes_min = std::size_t{1} << 20;

  // Effects for local sessions held until they may be told. Above it submit() answers try_again.
  std::size_t held_effects_max = 16384;

  // Witnesses of an orphan order its EXPIRE one after another, this far apart, so that usually one
  // does.
  Duration expire_stagger = std::chrono::milliseconds(20);

  // The first thing wrong with these values, naming the field; or nothing.
  base::Result<void, std::string> validate() const;

  bool has(base::NodeId node) const;
  std::uint32_t votes_of(base::NodeId node) const;  // 0 for a stranger.
  std::uint32_t all_votes() const;
  std::uint32_t majority() const;  // Votes that are more than half of all.

  // A disk is slow if a write takes longer. The leases must outlast two writes in a row, because
  // the record of an attempt can wait behind an earlier write.
  Duration disk_limit() const { return lease / 4; }

  // A number that is equal on nodes whose clusters, nodes, votes and state limits are.
  std::uint64_t fingerprint() const;

  // W for leases of this length: lease (1 + rho) / (1 - rho), rounded up [internals/safety.md, the
  // inequality]. Rho is the larger of `drift_ppm` and this node's own setting.
  Duration wait_for(Duration lease_promised, std::uint32_t drift_ppm = 0) const;
};

inline MachineId machine_of(const ReplicaConfig& config, const std::optional<Record>& record) {
  return identify_machine(config.self, record ? record->store : StoreId{}, config.machine_id);
}

}  // namespace lockd
