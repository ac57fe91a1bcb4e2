// KEPT: a confirmed minimum hold lasts its time through cold starts, ends on time, and stays gone
// once its end is confirmed [safety rules 146 to 151].
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/lock_checker.h"

namespace sim {

class HoldChecker {
 public:
  // A member and its disk. The times say when something last happened to it.
  struct Voter {
    std::uint32_t votes = 0;
    std::set<base::SessionId> stored;
    TrueTime damaged = TrueTime::min();
    TrueTime clock_ahead = TrueTime::min();
    TrueTime clock_back = TrueTime::min();
  };

  // Without `judges_time`, the clocks are too bad or the daemons too slow for either bound.
  explicit HoldChecker(bool judges_time) : judges_time_(judges_time) {}

  // These may be repeated, because each node applies the command.
  void began(TrueTime now, base::SessionId hold, dlm::LockName request, base::Duration length);
  void ended_by_request(base::SessionId hold, dlm::LockName request);
  void expired(TrueTime now, base::SessionId hold);

  // Returns whether the answer promises something new.
  bool answered(dlm::LockName request, bool is_stored, const std::set<base::SessionId>& holds);

  // The ring begins an epoch whose table has to be restored.
  void restores(TrueTime now, const std::vector<Voter>& members, std::uint32_t votes_in_all);

  // A table of the newest epoch has these holds, and is not being restored.
  void has(TrueTime now, const std::set<base::SessionId>& holds);

  // A request has been answered, or the members have changed. Lost disks are not listed.
  void disks_have(TrueTime now, const std::vector<Voter>& members, std::uint32_t votes_in_all);

  // The disks are rolled back, or a majority of them is given up.
  void promise_nothing();

  void add_time_without_quorum(base::Duration time) { without_quorum_ += time; }
  bool is_idle() const { return holds_.empty(); }

  void report(std::string what);
  const std::optional<Violation>& violation() const { return violation_; }

 private:
  struct Hold {
    dlm::LockName request;
    TrueTime began{};
    base::Duration length{};
    TrueTime earliest{};
    TrueTime latest{};  // The time without a quorum comes on top.
    bool is_confirmed = false;
    bool may_be_gone = false;
    std::optional<dlm::LockName> ended_by{};
    bool must_be_gone = false;
  };

  bool must_still_exist(const Hold& hold, TrueTime now) const;

  bool judges_time_;
  base::Duration without_quorum_{0};
  std::map<base::SessionId, Hold> holds_;
  std::optional<Violation> violation_;
};

}  // namespace sim
