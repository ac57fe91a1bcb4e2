// Checks the property RENEW (docs/testing.md): each promise counts from a token that was released
// while the session was attached, and a loading daemon resumes the orphans that it checks. The lock
// checker sees a promise that is too long only if a second fault follows at the right moment.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "base/ids.h"
#include "base/time.h"
#include "tests/sim/evs_checker.h"

namespace sim {

// The arguments `now` are readings of the daemon's boot clock.
class RenewalChecker {
 public:
  // A session that is neither ended nor revoked.
  struct Session {
    std::optional<base::Processor> at;  // An orphan has no daemon.
    base::Duration lease{};             // The margin is deducted.
  };
  using Sessions = std::map<base::SessionId, Session>;

  // The cluster's newest table has these sessions.
  void ordered(Sessions sessions);

  void released_token(const base::Processor& daemon, base::Duration now);
  void activated(const base::Processor& daemon);
  void sent_check(const base::Processor& daemon, base::Duration now,
                  std::span<const base::SessionId> sessions);
  void got_answer(const base::Processor& daemon, base::Duration now, base::SessionId session);

  // A daemon has sent time to a session.
  void promised(const base::Processor& daemon, bool is_loading, base::Duration now,
                base::SessionId session, base::Duration remaining);

  const std::optional<Violation>& violation() const { return violation_; }

 private:
  struct Checks {
    base::Duration last_release{};      // The release that preceded the latest CHECK.
    base::Duration covered_release{};   // The same, for the latest CHECK that can have succeeded.
    base::Duration first_in_vain{};     // Since then, each CHECK has been for an orphan.
    std::uint32_t answers_in_vain = 0;  // So many of them were answered.
  };

  struct Daemon {
    base::Duration last_release{};
    base::Duration release_before_load{};
    std::map<base::SessionId, base::Duration> release_before_loss;  // For its former sessions.
    std::map<base::SessionId, Checks> checks;
  };

  bool is_attached(const base::Processor& daemon, base::SessionId id) const;
  void cover_if_attached(const base::Processor& daemon, base::SessionId id, Checks& checks) const;
  void report(const base::Processor& daemon, base::SessionId session, const std::string& what);

  Sessions sessions_;
  std::map<base::SessionId, base::Duration> longest_leases_;
  std::map<base::Processor, Daemon> daemons_;
  std::optional<Violation> violation_;
};

}  // namespace sim
