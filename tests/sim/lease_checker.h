// Checks the properties LEASE and WAIT, and a part of REVOKE (testing.md): programs get the
// lease that they ask for, and nothing waits for much longer than its lease. The lock checker
// checks that nothing is freed too early.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/time.h"
#include "tests/sim/evs_checker.h"

namespace sim {

using base::Duration;

// The lease that a program asks for. A length of zero asks for nothing.
struct AskedLease {
  Duration length{};
  bool or_less = false;
};

// All times are true times, and all calls come in their order.
class LeaseChecker {
 public:
  struct Bounds {
    Duration node_lease_max{};
    double stretch = 1;  // The clocks can prolong a wait by this factor.
    Duration slack{};    // The ring needs this long to order the end of a wait.
  };

  // Maps a description of each running wait to the lease that it has to outlast.
  using Waits = std::map<std::string, Duration>;

  explicit LeaseChecker(Bounds bounds) : bounds_(bounds) {}

  // An epoch has begun in which sessions can get at most this lease.
  void activated(Duration limit);

  void granted(Duration now, const AskedLease& asked, Duration lease);
  void refused(Duration now, const AskedLease& asked);

  // A daemon has applied the revocation of a session in a regular configuration.
  void revoked(Duration now, const base::Processor& daemon, base::SessionId session);

  // A daemon has sent time to a session.
  void promised(Duration now, const base::Processor& daemon, base::SessionId session);

  // Reports all waits of a healthy cluster. Each one counts from the first of an unbroken series of
  // reports in one epoch.
  void waiting(Duration now, const Waits& waits);

  const std::optional<Violation>& violation() const { return violation_; }

 private:
  struct Wait {
    Duration since{};
    Duration lease{};
  };

  void report(Duration now, const char* property, const std::string& what);

  const Bounds bounds_;
  Duration lowest_limit_ = Duration::max();
  Duration highest_limit_{};
  std::map<std::pair<base::Processor, base::SessionId>, Duration> revoked_at_;
  std::map<std::string, Wait> waits_;
  std::optional<Violation> violation_;
};

}  // namespace sim
