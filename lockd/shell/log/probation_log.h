// Writes one line to the log when a node goes on probation, and one when its probation ends. The
// ring member decides on probation (docs/operating.md, "Unhealthy nodes").
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "evs/node.h"
#include "evs/node_status.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class ProbationLog {
 public:
  // The log must outlive this object.
  explicit ProbationLog(const Log& log) : log_(log) {}

  // Reads the node's status after each change of the ring, and otherwise once in kInterval. It is
  // cheap enough to be called in every turn of the event loop.
  void attend(base::Instant now, const evs::Node& node);

  // Logs how these peers differ from those of the previous call.
  void update(base::Duration now, const std::vector<evs::PeerStatus>& peers);

 private:
  static constexpr base::Duration kInterval = std::chrono::seconds(1);

  struct Logged {
    base::Duration began{0};
    std::uint32_t relapses = 0;
  };

  void log_beginning(base::NodeId node, const evs::ProbationStatus& probation) const;

  const Log& log_;
  std::map<base::NodeId, Logged> logged_;  // One entry for each node on probation.
  base::Duration read_at_{0};
  std::uint64_t installs_ = 0;
};

}  // namespace lockd
