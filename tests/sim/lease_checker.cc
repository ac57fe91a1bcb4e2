#include "tests/sim/lease_checker.h"

#include <algorithm>
#include <chrono>

namespace sim {

namespace {

std::string in_ms(Duration time) {
  return std::to_string(time / std::chrono::milliseconds(1)) + " ms";
}

}  // namespace

void LeaseChecker::activated(Duration limit) {
  lowest_limit_ = std::min(lowest_limit_, limit);
  highest_limit_ = std::max(highest_limit_, limit);
  waits_.clear();
}

void LeaseChecker::granted(Duration now, const AskedLease& asked, Duration lease) {
  const Duration least = asked.or_less ? std::min(asked.length, lowest_limit_) : asked.length;
  const Duration most = std::max(bounds_.node_lease_max, std::min(asked.length, highest_limit_));
  if (lease >= least && lease <= most) return;
  report(now, "LEASE", "a program asked for " + in_ms(asked.length) + " and got " + in_ms(lease));
}

void LeaseChecker::refused(Duration now, const AskedLease& asked) {
  if (!asked.or_less && asked.length > lowest_limit_) return;
  report(now, "LEASE", "a program that asked for " + in_ms(asked.length) + " was refused");
}

void LeaseChecker::revoked(Duration now, const base::Processor& daemon, base::SessionId session) {
  revoked_at_.try_emplace({daemon, session}, now);
}

// What the daemon sends at the same instant may have been written before it applied the command.
void LeaseChecker::promised(Duration now, const base::Processor& daemon, base::SessionId session) {
  const auto revoked = revoked_at_.find({daemon, session});
  if (revoked == revoked_at_.end() || now == revoked->second) return;
  report(now, "REVOKE",
         base::to_string(daemon) + " renews the revoked session " +
             std::to_string(base::value(session)));
}

void LeaseChecker::waiting(Duration now, const Waits& waits) {
  std::erase_if(waits_, [&](const auto& wait) { return !waits.contains(wait.first); });
  for (const auto& [what, lease] : waits) {
    Wait& wait = waits_.try_emplace(what, Wait{now, lease}).first->second;
    wait.lease = std::max(wait.lease, lease);
    if (now - wait.since <= wait.lease * bounds_.stretch + bounds_.slack) continue;
    report(now, "WAIT",
           "the wait for " + what + " has lasted " + in_ms(now - wait.since) +
               ", but it has to cover only " + in_ms(wait.lease));
  }
}

void LeaseChecker::report(Duration now, const char* property, const std::string& what) {
  if (!violation_) violation_ = Violation{property, "at " + in_ms(now) + ": " + what};
}

}  // namespace sim
