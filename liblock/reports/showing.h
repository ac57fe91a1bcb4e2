// The output of `lockctl show`: the holders, waiters and value of one lock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/directory.h"
#include "liblock/reports/retention.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

struct ShownLock : protocol::ShowLock {
  // The time since its program's last call. Empty if another daemon serves the program.
  std::optional<base::Duration> last_call{};
  std::uint32_t now = 0;  // The Unix time of the query.

  // Only a holder has a lease. It is empty for a minimum hold or an orphan.
  std::optional<base::Duration> lease{};
  bool revoked = false;  // The holder keeps the lock until its lease expires.
  std::optional<protocol::HttpClient> http{};

  base::Range range{};  // The lock holds this range or, if it is not granted, waits for it.
  base::Range wanted_range{};

  Identity identity{};
  std::optional<base::Duration> hold_left{};  // Only a minimum hold has it.

  // The time until the lease of an unreachable holder has expired.
  std::optional<base::Duration> wait_left{};

  // The session of a retained lock is its failure.
  bool is_retained() const { return (flags & base::lock_flag::retained) != 0; }

  bool touches(const base::Range& part) const {
    return range.overlaps(part) || (waiting && wanted_range.overlaps(part));
  }
};

struct Showing {
  std::string lockspace;
  std::string name;
  std::vector<ShownLock> locks;  // Holders, then the queue.
  bool stale = false;
  std::optional<base::ValueBlock> value{};
  bool value_invalid = false;  // The last holder with write access did not finish.

  // While this failure of a cold start lasts, the lockspace grants only recovery requests.
  std::optional<protocol::SessionId> closed_by{};
  std::vector<ShownFailure> failures{};  // They are unknown without a quorum.
  std::size_t holders_omitted = 0;
  base::Range range{};  // The user has asked about this part of the resource.
  std::optional<protocol::ColdStart> cold_start{};

  const ShownFailure* find_failure(protocol::SessionId id) const;
  std::string title() const;  // It has the printable name, and the range if there is one.
};

// Removes the locks that neither hold nor want any part of the range, and their failures.
Showing narrowed(Showing showing, const base::Range& range);

// Returns two lines for each failure, which say what has happened and what to do.
std::string failure_notes(const std::vector<ShownFailure>& failures);

std::string text_of(const Showing& showing);
std::string json_of(const Showing& showing);

// Formats one holder or waiter as JSON.
Json lock_json(const ShownLock& lock);

Json value_json(const std::optional<base::ValueBlock>& value);

}  // namespace liblock::reports
