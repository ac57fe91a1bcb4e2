#include "lockd/replica/format1/format1.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

using base::Processor;

std::uint32_t votes_in_list(const ReplicaConfig& config, const std::vector<Processor>& written) {
  std::uint32_t votes = 0;
  for (const Processor& processor : written) votes += config.votes_of(processor.node);
  return votes;
}

// A record that has promised nothing gives no vote in the first format, unless all are here:
// whoever is missing may be in a cluster already [safety rule 27].
RecordRole role_in_list(const ReplicaConfig& config, const Record& record,
                        const evs::Configuration& ring) {
  if (record.role != RecordRole::voter) return RecordRole::amnesiac;
  if (config.reads < kFormatOfSets || record.last_active.number != 0) return record.role;
  const bool all =
      std::all_of(config.nodes.begin(), config.nodes.end(), [&](const ReplicaNode& node) {
        return std::any_of(ring.members.begin(), ring.members.end(),
                           [&](const Processor& member) { return member.node == node.id; });
      });
  return all || MUTANT("majority_founds") ? RecordRole::voter : RecordRole::amnesiac;
}

Exchange exchange_that_stops_old_nodes(const ReplicaConfig& config) {
  constexpr std::uint64_t kNotForOldVersions = 0x5e75'5e75'5e75'5e75;
  Exchange exchange;
  exchange.fingerprint = config.fingerprint() ^ kNotForOldVersions;
  exchange.lease = config.lease;
  return exchange;
}

void UpgradeBackoff::on_timeout(base::Instant now, const Choice& choice,
                                base::Duration first_pause) {
  const bool is_upgrade = choice.basis && choice.basis->by_all && choice.last_active.number != 0;
  if (!is_upgrade || is_waiting(now)) return;
  since_ = now;
  pause_ = std::max(first_pause, 2 * pause_);
}

}  // namespace lockd
