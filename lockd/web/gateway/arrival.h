// A caller's wait at a barrier. A barrier counts sessions, so a session has at most one arrival.
#pragma once

#include <optional>

#include "lockd/web/gateway/calls.h"

namespace lockd::web::gateway {

using liblock::BarrierEnded;
using liblock::BarrierFailed;

class Arrival {
 public:
  Arrival(ClientMachine& machine, Replies& replies) : machine_(machine), replies_(replies) {}

  void start(Instant now, CallId call, const Arrive& arrive);

  // A caller that goes away counts as a participant that has died, once its session is closed.
  void abandon(CallId call);
  void refuse_pending(const Refusal& refusal);

  void on(Instant now, const BarrierEnded& ended);
  void on(Instant now, const BarrierFailed& failed);

  void handle_timeout(Instant now);
  std::optional<Duration> next_timeout() const { return wait_ ? wait_->until : std::nullopt; }

  bool empty() const { return !wait_; }

 private:
  struct Wait {
    CallId call{};
    RequestId operation{};
    std::optional<Duration> until;
  };

  ClientMachine& machine_;
  Replies& replies_;
  std::optional<Wait> wait_;
};

}  // namespace lockd::web::gateway
