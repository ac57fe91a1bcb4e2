#include "tools/lockctl/ask/revocable.h"

#include "base/agents.h"
#include "liblock/client/holders.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "liblock/reports/range.h"

namespace tools::lockctl {

bool Revocable::is_minimum_hold() const {
  return liblock::holder_kind(lock) == liblock::HolderKind::minimum_hold;
}

std::vector<Revocable> revocable_grants(const Showing& showing) {
  std::vector<Revocable> grants;
  for (const ShownLock& lock : showing.locks) {
    if (lock.granted && !lock.is_retained() &&
        liblock::holder_kind(lock) != liblock::HolderKind::daemon)
      grants.push_back({lock});
  }
  return grants;
}

std::string text_of(const std::string& name, const Revocable& grant) {
  const ShownLock& lock = grant.lock;
  const std::string held = printable(name) + " is held in mode " +
                           std::string(to_string(lock.mode)) +
                           (lock.range.whole() ? "" : " on " + format_range(lock.range)) +
                           " with token " + std::to_string(grant.token());
  if (grant.is_minimum_hold()) return held + " by a minimum hold.\n";
  std::string out = held + ".\n  holder:      " + printable(lock.command) + "\n";
  if (grant.session.http) {
    out += "  HTTP client: " + printable(grant.session.http->address);
  } else {
    out += "  process:     pid " + std::to_string(lock.pid);
    if (lock.uid < base::kFirstUidOfAgents) out += ", uid " + std::to_string(lock.uid);
    out += ", on " + machine_text(lock.node, lock.identity);
    if (!lock.identity.user.empty()) out += " as " + lock.identity.user_text();
  }
  out += lock.orphan ? " (it has exited)\n" : lock.orphaned ? " (unreachable)\n" : "\n";
  out += "  lease:       " + format_duration(grant.session.lease) +
         (grant.session.revoked ? " (already revoked)\n" : "\n");
  return out + "  other locks: " + std::to_string(grant.other_locks()) + "\n";
}

Json holder_json(const Revocable& grant) {
  Json json = lock_json(grant.lock);
  json["minimum_hold"] = grant.is_minimum_hold();
  json["lease_seconds"] = seconds(grant.session.lease);
  json["other_locks"] = grant.other_locks();
  return json;
}

}  // namespace tools::lockctl
