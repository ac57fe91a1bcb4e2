// The client's session at its daemon, and until when its lease lets the client rely on its locks.
// An instant of the client's own, from before it asked, begins each promise [safety rule 12].
#pragma once

#include <algorithm>
#include <optional>

#include "base/minimum_wait.h"
#include "liblock/client/common.h"
#include "liblock/client/daemon_connection.h"
#include "liblock/client/deadline.h"

namespace liblock {

class Session {
 public:
  Session(Common& common, DaemonConnection& connection)
      : common_(common), connection_(connection), calls_(common.config.silence_max) {}

  // The session that requests and grants belong to now.
  const std::optional<protocol::SessionId>& id() const { return id_; }

  // Says Hello: for the session that there is, or a new one.
  void greet();
  void on(const protocol::Welcome& welcome);
  void on(const protocol::State& state);
  void on(const protocol::Margin& told) { margin_ = std::max(margin_, told.margin); }

  // What the daemon promises from the stamp on. False if it can not be: the connection is given up.
  bool take_note(const protocol::LeaseNote& note);

  // For how long all that is held is certainly held: by what the daemon promised, and by what the
  // program allows itself.
  Duration left(Instant now) const;
  bool live() const { return deadline_.live(common_.now); }
  const Deadline& deadline() const { return deadline_; }

  // A lock was lost at its deadline. Until the margin has passed, the client sends no request and
  // keeps its connection, because either could free the lock [safety rules 11, 13].
  void begin_margin();
  Duration margin() const { return margin_; }
  bool in_margin() const { return margin_wait_.has_value(); }
  void end_margin_if_over();
  std::optional<Duration> margin_due() const;

  // Whether the lease stands still, by what was known at `now`.
  bool in_jeopardy(Instant now) const;

  // When left() is down to half a lease, on the boot clock.
  Duration half_over() const;

  void end();

  // Keep-alives go out at a quarter of the lease.
  void keep_alive();
  std::optional<Duration> keepalive_at() const;

  ProgramCalls& calls() { return calls_; }
  const ProgramCalls& calls() const { return calls_; }

 private:
  Common& common_;
  DaemonConnection& connection_;
  std::optional<protocol::SessionId> id_;
  protocol::Secret secret_{};
  std::uint64_t generation_ = 0;
  Duration lease_{0};
  Duration keepalive_at_{0};  // On the boot clock.
  Deadline deadline_;
  Duration margin_{0};  // The longest that any daemon has stated.
  std::optional<base::MinimumWait> margin_wait_;
  ProgramCalls calls_;
};

}  // namespace liblock
