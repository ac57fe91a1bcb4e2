#include "lockd/replica/table_wait.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "lockd/replica/united.h"

namespace lockd {

void TableWait::on_choice(Instant now, const Round& round) {
  const Choice& choice = *round.choice();
  // A founding needs all its nodes, and counts from its own ring [safety rule 73].
  if (choice.donor || choice.basis->last_active.number == 0) return;
  count_from_first_ring(round);
  if (MUTANT("cold_start_ignores_absent_table")) return;
  for (const Member& member : choice.basis->set->members) {
    if (!choice.leases.node_leases.contains(member.id)) absent_.push_back(member.id);
  }
  if (absent_.empty() || wait_) return;
  Duration length = config_.table_wait;
  if (length <= kDefaultTableWait) length = std::min(length, choice.cold_lease);
  wait_.emplace(now, length);
}

// An epoch needs a voter of the first ring, and every attempt raises the ceilings of its voters. So
// no epoch has been active in between if all those voters are here with the same ceilings. The
// number of the latest epoch would not show that, because numbers repeat after a restore.
void TableWait::count_from_first_ring(const Round& round) {
  std::map<Disk, std::uint64_t> ceilings;
  for (const Processor& voter : round.choice()->voters) {
    const Exchange& claim = round.exchanges().at(voter);
    if (claim.record) ceilings[disk_of(voter, claim)] = claim.record->token_ceiling;
  }
  const RingId& ring = ring_.regular().id;
  if (first_ring_ && (std::ranges::includes(ceilings, first_ring_->ceilings) ||
                      MUTANT("cold_wait_outlives_epoch"))) {
    first_ring_->valid_in = ring;
  } else {
    first_ring_ = {*ring_.stamps().install(ring), std::move(ceilings), ring};
  }
}

void TableWait::end(Instant now) {
  if (wait_) wait_.emplace(now, Duration::zero());
}

Instant TableWait::cold_since() const {
  const RingId& ring = ring_.regular().id;
  if (first_ring_ && first_ring_->valid_in == ring) return first_ring_->installed;
  return *ring_.stamps().install(ring);
}

}  // namespace lockd
