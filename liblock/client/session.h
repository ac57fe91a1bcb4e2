// The client's session and its lease. Each lease is measured on the client's own clock, from before
// the request was sent [safety rule 12].
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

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

  // Sends Hello, to resume the session or to open a new one.
  void greet();
  void on(const protocol::Welcome& welcome);
  void on(const protocol::State& state);
  void on(const protocol::Margin& told) { margin_ = std::max(margin_, told.margin); }
  void on(const protocol::LeaseGranted& granted);

  // The lease that the daemon has granted, or zero if the program has not asked for one.
  Duration granted_lease() const { return granted_lease_; }

  // Tells the daemon that these locks are lost, now and after each reconnect. The daemon then does
  // not take the end of the connection for a harmless exit, until an empty report says that all of
  // them are released [safety rule 102].
  void report_loss(const std::vector<RequestId>& locks);
  void send_loss_report(bool all_released);

  // Reports a lock that the program has given up as lost, but whose release cannot be sent yet.
  void report_delayed_release();

  // See protocol::OnlyBackground.
  void report_only_background();

  // Applies a lease that starts at the stamp. If the note is invalid, it abandons the connection
  // and returns false.
  bool take_note(const protocol::LeaseNote& note);

  // The guaranteed remaining time of all locks, given the lease and the program's silence limit.
  Duration left(Instant now) const;
  bool live() const { return deadline_.live(common_.now); }

  // Whether the session was renewed within the node's lease, however long its own lease is.
  bool is_renewed(Instant now) const { return deadline_.left(now) > extension_; }
  const Deadline& deadline() const { return deadline_; }

  // A lock was lost at its deadline. Until the margin has passed, the client sends no request and
  // keeps its connection, because either could free the lock [safety rules 11, 13].
  void begin_margin();
  Duration margin() const { return margin_; }
  bool in_margin() const { return margin_wait_.has_value(); }
  void end_margin_if_over();
  std::optional<Duration> margin_due() const;

  // Whether the lease has stopped being renewed, as of `now`.
  bool in_jeopardy(Instant now) const;

  // When half of the node's lease will have passed without a renewal, on the boot clock.
  Duration half_over() const;

  void end();

  // Keep-alives go out at a quarter of the node's lease, and more often just before the deadline.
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
  Duration lease_{0};  // The node's, without its margin.
  Duration granted_lease_{0};
  Duration extension_{0};  // By how much the granted lease exceeds the node's.
  std::optional<protocol::LocksLost> unreported_loss_;
  std::optional<protocol::LocksLost> unreleased_loss_;  // The last report, until it is withdrawn.
  bool has_only_background_ = false;
  int quick_keepalives_ = 0;  // So many more are sent at the short interval.
  Duration keepalive_at_{0};  // On the boot clock.
  Deadline deadline_;
  Duration margin_{0};  // The longest that any daemon has stated.
  std::optional<base::MinimumWait> margin_wait_;
  ProgramCalls calls_;
};

}  // namespace liblock
