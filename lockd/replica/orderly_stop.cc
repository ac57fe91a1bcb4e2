#include "lockd/replica/orderly_stop.h"

#include <set>

namespace lockd {

void OrderlyStop::begin_ring() {
  check_.restart();
  late_disks_.clear();
}

bool OrderlyStop::may_stop(Instant now) const {
  if (ring_.stop_reason() || check_.passed() || !stop_may_cost_locks()) return true;
  // After a whole lease without an epoch, no lock is left to protect.
  return !epoch_.in_epoch() && base::elapsed_at_least(last_in_epoch_, now) >= config_.lease;
}

// Waiting is of no use if no program has a session, or if the others are no majority anyway.
bool OrderlyStop::stop_may_cost_locks() const {
  if (!activation_.round() || activation_.round()->no_choice()) return false;
  if (epoch_.follows() &&
      epoch_.table->state.sessions().size() == epoch_.table->state.houses().size())
    return false;
  const Choice* choice = activation_.choice();
  if (choice == nullptr) return true;
  std::set<Processor> others(choice->voters.begin(), choice->voters.end());
  others.erase(self_);
  return activation_.round()->is_majority(others);
}

bool OrderlyStop::poll_failed_test(Instant now) {
  last_in_epoch_ = now;
  if (!check_.poll_failure(now.boot)) return false;
  late_disks_ = activation_.voters_without(ceiling_.raised());
  std::erase(late_disks_, self_.node);
  return true;
}

// A new RAISE would make the votes for a pending one worthless.
void OrderlyStop::start_test_if_due(Instant now) {
  if (!check_.is_due(now.boot) || ceiling_.is_rising() || !stop_may_cost_locks()) return;
  check_.raise_sent(now.boot);
  ring_.send(Raise{ceiling_.value() + 1});
}

std::optional<Duration> OrderlyStop::next_timeout() const {
  const std::optional<Duration> due =
      epoch_.in_epoch() ? check_.next_timeout() : last_in_epoch_.boot + config_.lease;
  return due > ring_.now().boot ? due : std::nullopt;
}

}  // namespace lockd
