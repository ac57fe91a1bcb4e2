// What a client may ask for, how it is set up, and why a call can be refused at once.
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
constexpr std::size_t kWaitingMax = 65536;  // Requests, and conversions.
constexpr std::size_t kLocksMax = 65536;    // Granted and waiting.
constexpr std::size_t kQueriesMax = 16;
constexpr std::size_t kJoinsMax = 64;
constexpr std::size_t kOperationsMax = 64;         // On lockspaces and orphans, without an answer.
constexpr std::size_t kBarrierOperationsMax = 64;  // Without an answer, beside arrivals.

struct ClientConfig {
  // Random, drawn by this process and never written anywhere.
  protocol::Instance instance{};

  // For people; cut to kCommandBytesMax.
  std::string command;

  // A gateway names the caller for whom it acts. Other clients leave this empty.
  std::string caller;

  // No session: only queries are answered.
  bool query_only = false;

  // Its locks may be granted under rights of its daemon's node.
  bool under_rights = true;

  // The driver can give it the places for locks that are lent: ClientMachine::attach().
  bool borrows = false;

  // How long the program may go without a call before what it holds is lost; none: for ever.
  std::optional<Duration> silence_max;

  // The newest protocol version that the client uses. Tests lower it to act as an older library.
  base::ProtocolVersion version = base::kNewestProtocolVersion;

  // The number of the first request is one more. Only tests start elsewhere than at 0.
  base::RequestId last_request{};

  // Pause before a connection is wanted again: the first, doubled each time up to the last.
  Duration retry_first = std::chrono::milliseconds(10);
  Duration retry_last = std::chrono::milliseconds(500);
};

enum class CallError : std::uint8_t {
  invalid,      // A name, mode or flag out of its range.
  limit,        // One of the limits above is reached.
  not_held,     // No such grant or request (any more).
  not_found,    // Not inside a barrier in that generation.
  lost,         // A grant that was lost before, or a part in a barrier.
  in_progress,  // The lock converts; somebody waits for the second step.
  disabled,     // See Disabled; or closed.
};

}  // namespace liblock
