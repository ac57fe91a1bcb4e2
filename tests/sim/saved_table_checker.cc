#include "tests/sim/saved_table_checker.h"

#include <algorithm>
#include <utility>

namespace sim {

void SavedTableChecker::stopped(const lockd::Record& before, const lockd::Record& after) {
  record_at_stop_.insert_or_assign(after.node, after);
  for (const lockd::Overruled& mark : after.overruled) {
    if (std::ranges::count(before.overruled, mark) > 0) continue;
    void_.insert(mark.epoch);
    check_not_both(mark.epoch);
  }
}

void SavedTableChecker::loaded(const base::Processor& daemon, const lockd::Record& record,
                               std::uint64_t clock_ceiling) {
  ceiling_at_load_[daemon] = clock_ceiling;
  if (!(record_at_stop_.at(daemon.node) == record))
    report(base::to_string(daemon) + " loads a saved table, although its disk was rolled back");
}

void SavedTableChecker::relies_on_others(const base::Processor& daemon,
                                         const std::vector<base::Processor>& ring,
                                         std::size_t nodes) {
  const auto holds = [&](const auto& one) { return one != daemon && holders_.contains(one); };
  if (2 * static_cast<std::size_t>(std::ranges::count_if(ring, holds)) < nodes)
    report(base::to_string(daemon) + " would not save, although its ring has too few tables");
}

void SavedTableChecker::activated(const base::Processor& by, const lockd::Epoch& epoch,
                                  const Activation& activation, std::uint64_t token_base,
                                  bool in_regular) {
  const bool donor_has_saved_table = !activation.cold && !veterans_.contains(activation.donor);
  if (delivered_.insert(epoch).second && donor_has_saved_table)
    check_saved_donor(activation, token_base);
  veterans_.insert(by);
  if (!in_regular) return;
  active_.insert(epoch);
  check_not_both(epoch);
  if (activation.cold) last_cold_ = std::max(last_cold_, activation.epoch);
}

void SavedTableChecker::check_saved_donor(const Activation& activation, std::uint64_t token_base) {
  const std::string epoch = "epoch " + std::to_string(activation.epoch);
  if (activation.donor_epoch < last_cold_)
    report(epoch + " revives a saved table that a cold start has replaced");
  const auto is_veteran = [&](const base::Processor& one) { return veterans_.contains(one); };
  if (std::ranges::none_of(activation.members, is_veteran) &&
      token_base < ceiling_at_load_.at(activation.donor)) {
    report(epoch + " has only saved tables, but its tokens begin below the clock's ceiling");
  }
}

void SavedTableChecker::check_not_both(const lockd::Epoch& epoch) {
  if (active_.contains(epoch) && void_.contains(epoch))
    report("a stop has marked the active epoch " + lockd::to_string(epoch) + " as void");
}

void SavedTableChecker::report(std::string what) {
  if (!violation_) violation_ = {"SAVED", std::move(what)};
}

}  // namespace sim
