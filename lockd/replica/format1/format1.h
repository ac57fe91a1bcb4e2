// What the replica needs only for format 1, in which the members are a list in the file of each
// node.
#pragma once

#include <optional>
#include <vector>

#include "lockd/replica/choice.h"

namespace lockd {

base::Result<Choice, NoChoice> choose_by_list(const ReplicaConfig& config,
                                              const evs::Configuration& ring,
                                              const Exchanges& exchanges);

std::uint32_t votes_in_list(const ReplicaConfig& config,
                            const std::vector<base::Processor>& written);

// The role that a node claims in its plain EXCHANGE.
RecordRole role_in_list(const ReplicaConfig& config, const Record& record,
                        const evs::Configuration& ring);

// Once the cluster may use member sets, this EXCHANGE prevents nodes of the first version from
// continuing.
Exchange exchange_that_stops_old_nodes(const ReplicaConfig& config);

// Leaving format 1 needs all disks. If one does not write, the cluster stays in format 1, and
// retries after a pause that doubles each time.
class UpgradeBackoff {
 public:
  // The attempt of this choice has timed out.
  void on_timeout(base::Instant now, const Choice& choice, base::Duration first_pause);
  void on_upgraded() { since_.reset(); }

  bool is_waiting(base::Instant now) const {
    return since_ && base::elapsed_at_least(*since_, now) < pause_;
  }

 private:
  std::optional<base::Instant> since_;
  base::Duration pause_{0};
};

}  // namespace lockd
