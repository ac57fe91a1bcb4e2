// One session of a gateway at the daemon. It passes calls and events to the part that handles
// them, refuses calls while the daemon cannot serve them, and closes itself when it is unused.
#pragma once

#include <chrono>
#include <optional>

#include "lockd/web/gateway/arrival.h"
#include "lockd/web/gateway/calls.h"
#include "lockd/web/gateway/holds.h"
#include "lockd/web/gateway/leaders.h"
#include "lockd/web/gateway/lookups.h"

namespace lockd::web::gateway {

using liblock::ClientConfig;
using liblock::Closed;
using liblock::Disabled;
using liblock::Event;
using liblock::Refused;

class CallerSession {
 public:
  // After this time without a lease, waiting callers are sent to another server.
  static constexpr Duration kOutageMax = std::chrono::seconds(2);

  // The session stays open for `linger` after its last use.
  CallerSession(ClientConfig config, Duration linger, Replies& replies);
  CallerSession(const CallerSession&) = delete;
  CallerSession& operator=(const CallerSession&) = delete;

  // The owner calls advance() before start(), and after every input, also to the machine.
  void start(Instant now, CallId id, const Call& call);
  void abandon(Instant now, CallId id);
  void handle_unreachable(Instant now, const std::string& reason);
  void advance(Instant now);
  ClientMachine& machine() { return machine_; }

  std::optional<Duration> next_timeout() const;
  bool has_hold(const std::string& hold) const { return holds_.contains(hold); }

  // A session that is closing accepts no calls. One that is closed can be destroyed.
  enum class Phase : std::uint8_t { open, closing, closed };
  Phase phase() const { return phase_; }

 private:
  template <typename Event>
  void on(Instant now, const Event& event);
  void on(Instant now, const Refused& refused);
  void on(Instant now, const Disabled& disabled);
  void on(Instant, const Closed&) { phase_ = Phase::closed; }
  void take_events(Instant now);
  void watch_lease(Instant now);
  void close_if_unused(Instant now);
  void refuse_pending(Instant now, const Refusal& refusal);

  ClientMachine machine_;
  Lookups lookups_;
  Holds holds_;
  Leaders leaders_;
  Arrival arrival_;

  Duration linger_;
  Phase phase_ = Phase::open;
  Duration next_check_{};               // The machine has no timer while it awaits an answer.
  std::optional<Duration> give_up_at_;  // Set while there is no lease.
  std::optional<Duration> close_at_;    // Set while the session is unused.
};

}  // namespace lockd::web::gateway
