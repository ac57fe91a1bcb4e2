// Counts the ring changes that a fault has caused, as opposed to an administrator's command, an
// orderly stop or a start. It only reads the flight recorder, and serves the metrics.
#pragma once

#include <cstdint>
#include <set>
#include <span>

#include "base/ids.h"
#include "evs/flight_recorder.h"

namespace lockd {

class UnplannedChanges {
 public:
  // Call this after one or more rings have been installed. `nodes` are those that may be in a ring.
  void update(const evs::FlightRecorder& recorder, std::span<const base::NodeId> nodes);

  std::uint64_t count() const { return count_; }

 private:
  void on_change(std::span<const evs::FlightRecord> records, std::span<const base::NodeId> nodes);

  std::uint64_t count_ = 0;
  std::uint64_t last_install_ = 0;  // The number of its record.
  std::set<base::NodeId> dropped_;  // The allowed nodes that have failed and not yet returned.
};

}  // namespace lockd
