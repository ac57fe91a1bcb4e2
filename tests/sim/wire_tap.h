// Reads what daemons write to their clients, and tells the judges which grants, which outcomes of
// barriers and which durations were handed out, whether or not they arrive.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "liblock/protocol/codec.h"
#include "tests/sim/barrier_checker.h"
#include "tests/sim/lease_checker.h"
#include "tests/sim/lock_checker.h"
#include "tests/sim/virtual_clock.h"

namespace sim {

class WireTap {
 public:
  WireTap(LockChecker& checker, BarrierChecker& barrier_checker, LeaseChecker& lease_checker)
      : checker_(checker), barrier_checker_(barrier_checker), lease_checker_(lease_checker) {}

  struct Promise {
    base::SessionId session;
    base::Duration remaining;
  };

  // Bytes of a connection, by the daemon `by`; `clock` is the client's. Returns the last promise.
  std::optional<Promise> written(TrueTime at, const base::Processor& by, std::uint64_t connection,
                                 const VirtualClock& clock, base::Bytes bytes);
  void closed(std::uint64_t connection) { taps_.erase(connection); }

  // The client's process has ended. It may not have read the Welcome that names its session.
  void process_ended(TrueTime at, std::uint64_t connection);

 private:
  struct Tap {
    liblock::protocol::FrameCutter cutter{liblock::protocol::kResponseBytesMax};
    std::optional<base::SessionId> session;
    bool process_ended = false;
  };

  LockChecker& checker_;
  BarrierChecker& barrier_checker_;
  LeaseChecker& lease_checker_;
  std::map<std::uint64_t, Tap> taps_;
};

}  // namespace sim
