// The output of `lockctl show`: the holders, waiters and value of one lock.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

struct ShownLock : protocol::ShowLock {
  // The time since its program's last call. Empty if another daemon serves the program.
  std::optional<base::Duration> last_call{};
  std::uint32_t now = 0;  // The Unix time of the query.

  // Only a holder has a lease. It is empty for a minimum hold or an orphan, and with an older
  // daemon.
  std::optional<base::Duration> lease{};
  bool revoked = false;  // The holder keeps the lock until its lease expires.
  std::optional<protocol::HttpClient> http{};
};

struct Showing {
  std::string lockspace;
  std::string name;
  std::vector<ShownLock> locks;  // Holders, then the queue.
  bool stale = false;
  std::optional<base::ValueBlock> value{};
  bool value_invalid = false;  // The last holder with write access did not finish.
};

std::string text_of(const Showing& showing);
std::string json_of(const Showing& showing);

// Formats one holder or waiter as JSON.
Json lock_json(const ShownLock& lock);

Json value_json(const std::optional<base::ValueBlock>& value);

}  // namespace liblock::reports
