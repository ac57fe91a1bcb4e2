// When this node may stop without costing the programs of other nodes their locks. Its departure
// ends the epoch, and no lease grows until a majority has written the next one [safety rules 4,
// 21].
#include <algorithm>
#include <set>

#include "lockd/replica/impl.h"

namespace lockd {

void Replica::Impl::prepare_stop(Instant now) {
  if (stopping_) return;
  stopping_ = Stopping{StopCheck(config_.disk_limit(), config_.lease), now, {}};
  test_disks(now);
}

bool Replica::Impl::may_stop(Instant now) const {
  if (!stopping_) return false;
  if (stop_reason_ || stopping_->check.passed() || !stop_may_cost_locks()) return true;
  // After a whole lease without an epoch, no lock is left to protect.
  return !in_epoch() && base::elapsed_at_least(stopping_->last_in_epoch, now) >= config_.lease;
}

// Waiting is of no use if no program has a session, or if the others are no majority anyway.
bool Replica::Impl::stop_may_cost_locks() const {
  if (!round_ || round_->no_choice()) return false;
  if (follows() && table_->state.sessions().size() == table_->state.houses().size()) return false;
  const Choice* choice = round_->choice();
  if (choice == nullptr) return true;
  std::set<Processor> others(choice->voters.begin(), choice->voters.end());
  others.erase(self_);
  return round_->is_majority(others);
}

void Replica::Impl::test_disks(Instant now) {
  if (!stopping_ || !in_epoch()) return;
  stopping_->last_in_epoch = now;
  if (stopping_->check.poll_failure(now.boot)) {
    stopping_->late_disks = voters_without(active_->raised);
    std::erase(stopping_->late_disks, self_.node);
    after_written();
  }
  // A new RAISE would make the votes for a pending one worthless.
  const bool pending = active_->raise_to > active_->token_ceiling;
  if (stopping_->check.is_due(now.boot) && !pending && stop_may_cost_locks()) {
    stopping_->check.raise_sent(now.boot);
    send(Raise{active_->token_ceiling + 1});
  }
}

std::vector<base::NodeId> Replica::Impl::disks_delaying_stop() const {
  return stopping_ ? stopping_->late_disks : std::vector<base::NodeId>();
}

}  // namespace lockd
