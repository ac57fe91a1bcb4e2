// SAVED: checks what stopping daemons leave behind, and what their successors make of it, against
// what really happened [safety rules 110 to 113]. A wrong step here costs a lock only after several
// further faults, which few runs have.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lockd/record/record.h"
#include "lockd/replica/ring_message.h"
#include "tests/sim/lock_checker.h"

namespace sim {

class SavedTableChecker {
 public:
  // The stop of a daemon has changed its node's record from `before` to `after`.
  void stopped(const lockd::Record& before, const lockd::Record& after);

  // `clock_ceiling` is the highest token that the wall clock allows now, or 0 if clocks are wrong.
  void loaded(const base::Processor& daemon, const lockd::Record& record,
              std::uint64_t clock_ceiling);

  // Restored disks deny epochs that were active, which may then count as void [safety rule 32 b].
  void disks_restored() { active_.clear(); }

  void has_table(const base::Processor& daemon) { holders_.insert(daemon); }
  bool is_holder(const base::Processor& daemon) const { return holders_.contains(daemon); }

  // The daemon is stopping, and has decided not to save its table.
  void relies_on_others(const base::Processor& daemon, const std::vector<base::Processor>& ring,
                        std::size_t nodes);

  void activated(const base::Processor& by, const lockd::Epoch& epoch, const Activation& activation,
                 std::uint64_t token_base, bool in_regular);

  const std::optional<Violation>& violation() const { return violation_; }

 private:
  void check_saved_donor(const Activation& activation, std::uint64_t token_base);
  void check_not_both(const lockd::Epoch& epoch);
  void report(std::string what);

  std::map<base::NodeId, lockd::Record> record_at_stop_;
  std::map<base::Processor, std::uint64_t> ceiling_at_load_;
  std::set<base::Processor> holders_;
  std::set<base::Processor> veterans_;  // They have delivered an ACTIVATE.
  std::set<lockd::Epoch> delivered_;
  std::set<lockd::Epoch> active_;
  std::set<lockd::Epoch> void_;
  std::uint64_t last_cold_ = 0;
  std::optional<Violation> violation_;
};

}  // namespace sim
