// REVOKE: a revocation hits exactly the grant that it names, and its session never resumes. RX and
// ME apply to a revoked session as to any other.
#include "tests/sim/lock_checker_impl.h"

namespace sim {

void LockChecker::Impl::begin_revocation(const Applied& applied, const OrderedRevoke& revoke) {
  const auto wrong = [&](const std::string& what) {
    report("REVOKE", text(applied.at) + "the revocation of " + text(revoke.lock) + " with " +
                         text(revoke.token) + " by " + text(applied.place) + " " + what);
  };
  const auto lock = locks_.find(revoke.lock);
  const bool is_held =
      lock != locks_.end() && lock->second.held && lock->second.token == revoke.token;
  const SessionId holder = revoke.lock.session;
  if (!revoke.by_root) return wrong("comes from an ordinary user");
  if (revoke.outcome != OrderedRevoke::Outcome::revoked) {
    const bool missed = revoke.outcome == OrderedRevoke::Outcome::nothing_to_do;
    if (missed && is_held && !sessions_[holder].revoked) wrong("misses a lock that is held");
    return;
  }
  if (!is_held) return wrong("hits another grant");
  const auto is_another = [&](const auto& other) {
    return other.first.session == holder && other.first != revoke.lock && other.second.held;
  };
  if (!revoke.force && std::ranges::any_of(locks_, is_another)) wrong("hits other locks too");

  // No hold waits for a null lock.
  const Lock& revoked = lock->second;
  for (auto& [hold, until] : holds_until_) {
    const bool ends =
        revoked.granted_mode != Mode::nl && locks_[hold].resource == revoked.granted_on;
    if (ends && !locks_[hold].gone) until = kNever;
  }
  if (holds_until_.contains(revoke.lock)) return;
  sessions_[holder].revoked = true;
  sessions_[holder].keeps_orphans = false;
}

void LockChecker::Impl::check_revoked(const Applied& applied) {
  for (const auto& [session, daemon] : applied.attached) {
    if (!sessions_[session].revoked) continue;
    report("REVOKE",
           text(applied.at) + text(session) + " is revoked, but resumes by " + text(applied.place));
  }
  if (!applied.revoke) return;
  for (const auto& [hold, until] : holds_until_) {
    if (until != kNever || locks_[hold].gone) continue;
    report("REVOKE", text(applied.at) + text(hold) + " is a hold that outlasts its revocation");
  }
}

}  // namespace sim
