#include "tools/lockctl/ask/lease_query.h"

#include <utility>

#include "liblock/api/ask.h"

namespace tools::lockctl {

base::Result<protocol::Leases, Failure> ask_leases(const Query& query,
                                                   std::vector<protocol::SessionId> sessions) {
  const std::size_t count = sessions.size();
  protocol::Leases leases;
  const auto take = [&](const protocol::Leases& answer) {
    leases = answer;
    return answer.sessions.size() == count ? 0 : int{LOCK_ERROR_PROTOCOL};
  };
  const int error = liblock::ask<protocol::Leases>(
      query.client(), protocol::LeasesQuery{0, std::move(sessions)}, take);
  if (error != 0) return base::error(query.failure(error));
  return leases;
}

}  // namespace tools::lockctl
