// The limits and settings of a client, and the errors that a call can return immediately.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/messages.h"

namespace liblock {

using base::Duration;

// Limits of one client; the daemon has the same or lower ones of its own.
constexpr std::size_t kWaitingMax = 65536;    // Requests, and conversions.
constexpr std::size_t kLocksMax = 4'000'000;  // Granted and waiting. It is the size of the table.
constexpr std::size_t kQueriesMax = 16;
constexpr std::size_t kJoinsMax = 64;
constexpr std::size_t kOperationsMax = 64;         // Unanswered, on lockspaces and orphans.
constexpr std::size_t kBarrierOperationsMax = 64;  // Unanswered, excluding arrivals.

struct ClientConfig {
  // Random, drawn by this process and never written anywhere.
  protocol::Instance instance{};

  // The label in listings, truncated to kCommandBytesMax.
  std::string command;

  // A gateway names the caller for whom it acts. Other clients leave this empty.
  std::string caller;

  // No session: only queries are answered.
  bool query_only = false;

  // Whether the daemon may grant this client locks that are cached at its node.
  bool under_rights = true;

  // Whether the driver provides memory for locks cached in the client (ClientMachine::attach()).
  bool borrows = false;

  // The session's lease. By default it is that of the node.
  protocol::WantedLease lease;

  // If set, the locks are lost when the program makes no call for this long.
  std::optional<Duration> silence_max;

  // Request numbers start after this one. Only tests change it.
  base::RequestId last_request{};

  // The delay before a reconnect starts at the first value, and doubles up to the second.
  Duration retry_first = std::chrono::milliseconds(10);
  Duration retry_last = std::chrono::milliseconds(500);
};

enum class CallError : std::uint8_t {
  invalid,      // A name, mode or flag is out of range.
  limit,        // One of the limits above is reached.
  not_held,     // The grant or request does not exist.
  not_found,    // Not inside a barrier in that generation.
  lost,         // The grant or the participation in a barrier was lost.
  in_progress,  // The lock is converting, or a call is waiting for the second step.
  disabled,     // The client is closed or disabled (see Disabled).
};

}  // namespace liblock
