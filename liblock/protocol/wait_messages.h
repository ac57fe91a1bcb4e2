// The messages with which lockctl shows when the cluster's waits end, and ends them.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

// The daemon answers with WaitTimes.
struct WaitTimesQuery {
  std::uint32_t query = 0;
  std::vector<SessionId> sessions;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("sessions", v.sessions, kShowLocksMax);
  }

  friend bool operator==(const WaitTimesQuery&, const WaitTimesQuery&) = default;
};

// The cluster has lost its table, or is about to give it up, and grants nothing for a while.
struct ColdStart {
  base::RingId ring;  // It identifies this cold start.
  Duration left{0};

  // These members may still have the table, and are awaited for this long.
  Duration table_wait_left{0};
  std::vector<NodeId> awaited;

  static void fields(auto& io, auto& v) {
    io("ring", v.ring);
    io("left", v.left);
    io("table_wait_left", v.table_wait_left);
    io.list("awaited", v.awaited, kMembersMax);
  }

  friend bool operator==(const ColdStart&, const ColdStart&) = default;
};

// Only an orphaned session, an HTTP session and a failure expire, and only with a quorum.
struct SessionWait {
  std::optional<Duration> expires_in;

  static void fields(auto& io, auto& v) { io("expires_in", v.expires_in); }

  friend bool operator==(const SessionWait&, const SessionWait&) = default;
};

struct WaitTimes {
  std::uint32_t query = 0;
  std::optional<ColdStart> cold_start;
  std::vector<SessionWait> sessions;  // They are in the order of the query.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("cold_start", v.cold_start);
    io.list("sessions", v.sessions, kShowLocksMax);
  }

  friend bool operator==(const WaitTimes&, const WaitTimes&) = default;
};

// An administrator states that all holders from before this cold start have stopped. The daemon
// answers with ChangeAnswer.
struct EndColdStart {
  std::uint32_t query = 0;
  base::RingId ring;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("ring", v.ring);
  }

  friend bool operator==(const EndColdStart&, const EndColdStart&) = default;
};

// An administrator states that the program of a revoked session has stopped. With `only_try`, the
// session need not be revoked yet. The daemon answers with ChangeAnswer.
struct EndSessionWait {
  std::uint32_t query = 0;
  SessionId session{};
  bool only_try = false;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("session", v.session);
    io("only_try", v.only_try);
  }

  friend bool operator==(const EndSessionWait&, const EndSessionWait&) = default;
};

}  // namespace liblock::protocol
