// The active epoch and the table. Only Replica::Impl changes them; the other parts of the replica
// read them.
#pragma once

#include <iterator>
#include <optional>
#include <set>
#include <vector>

#include "lockd/replica/lineage.h"
#include "lockd/replica/replica.h"
#include "lockd/replica/ring_channel.h"

namespace lockd {

using base::Duration;
using base::Processor;

struct EpochState {
  struct Table {
    State state;
    Lineage lineage;
    std::uint64_t position = 0;  // The number of its epoch's steps that it reflects.
    Attempt attempt{};           // The attempt that created its epoch.
    std::uint64_t origin = 0;    // See OriginClaim.
    bool is_saved = false;
  };

  // An epoch whose ACTIVATE was delivered in the current ring or its transitional configuration.
  struct Active {
    Epoch epoch;
    std::vector<Processor> voters;
    std::set<Processor> holders;
    Processor server;  // Of snapshots: the lowest of the first holders.

    // The ring was seen in Operational after the delivery, which was therefore not part of an
    // install step [safety rule 25].
    bool confirmed = false;

    std::uint64_t steps = 0;  // Commands, SNAPSHOTs and READYs ordered in it.
    std::uint64_t digest_step = 0;
    bool purge_sent = false;
  };

  // Whether the table is that of the active epoch.
  bool follows() const { return active && table && table->lineage.label().epoch == active->epoch; }

  bool in_epoch() const { return ring.is_operational() && active && active->confirmed; }
  bool serving() const {
    return active && active->confirmed && !ring.in_transition() && follows() && !ring.stop_reason();
  }

  // Returns the lineage for a table that is entering the active epoch.
  Lineage new_lineage() const {
    Lineage lineage(active->epoch, ring.regular());
    if (ring.in_transition()) lineage.pass(ring.configuration());
    return lineage;
  }

  const RingChannel& ring;
  std::optional<Active> active{};
  std::optional<Table> table{};
};

// What every part of the replica can reach. The parts inherit it privately.
struct ReplicaContext {
  // Every holder may order a time-out. They speak one after another, so that usually one does.
  Duration stagger() const {
    const std::set<Processor>& holders = epoch_.active->holders;
    return config_.expire_stagger * std::distance(holders.begin(), holders.find(self_));
  }

  const ReplicaConfig& config_;
  const Processor self_;
  RingChannel& ring_;
  const EpochState& epoch_;
  ReplicaStatistics& statistics_;
  Discards& discards_;
};

}  // namespace lockd
