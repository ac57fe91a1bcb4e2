// A grant that `lockctl revoke` can end, and the description of whom that would affect.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "liblock/reports/showing.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

struct Revocable {
  ShownLock lock;
  protocol::SessionLease session{};

  std::uint64_t token() const { return value(lock.token); }
  bool is_minimum_hold() const;

  // The session's other locks and waiting requests.
  std::uint32_t other_locks() const { return session.locks > 0 ? session.locks - 1 : 0; }
};

// Returns the grants of programs and the minimum holds, without their leases.
std::vector<Revocable> revocable_grants(const Showing& showing);

// These describe the holder, and what a revocation would cost it.
std::string text_of(const std::string& name, const Revocable& grant);
Json holder_json(const Revocable& grant);

}  // namespace tools::lockctl
