// Supervises a command that runs under a lock. It forwards lease renewals to the guard and signals
// to the command, and hands over the terminal on demand.
#pragma once

#include <fcntl.h>
#include <sys/types.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/time.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/run/acquire.h"
#include "tools/lockctl/run/background.h"
#include "tools/lockctl/run/cgroup.h"
#include "tools/lockctl/run/guard.h"
#include "tools/lockctl/run/service.h"
#include "tools/lockctl/run/signals.h"
#include "tools/lockctl/run/terminal.h"

namespace tools::lockctl {

// The outcome of a command that ran under a lock.
struct Ran {
  bool lost = false;       // The lock was lost while the command ran.
  std::string revocation;  // Says who has revoked the lost lock, if anybody has.
  Ending ending;
  bool frozen = false;         // The command was frozen before it was killed.
  int exit_code = 0;           // Its own, or 128 + N, if the lock was not lost.
  bool asked_to_end = false;   // A signal requested termination.
  bool was_cancelled = false;  // That signal came from the keyboard.
  bool timed_out = false;      // It was terminated because of --max-time.
  bool died = false;           // It was interrupted, and did not exit with 0.
  bool had_terminal = false;   // ^C went only to the command.
  bool has_terminal = false;   // Such keys reach lockctl again.
};

class Wrapped {
 public:
  // With `warns`, background processes and a --grace that does not fit into the lease are reported
  // on standard error.
  Wrapped(const RunOptions& options, const Service& service, Held& held, bool warns)
      : options_(options), service_(service), held_(held), warns_(warns) {}

  // Runs the command to completion. The lock is still held afterwards, unless it was lost.
  base::Result<Ran, Failure> run();

  // After run(), keeps the lock until `until` on the boot clock, unless it is lost or revoked.
  // Returns the signal that interrupted the wait, or 0.
  // With a minimum hold in the cluster, the wait goes on after a loss of the lock.
  int keep(base::Duration until, bool has_hold);

 private:
  Command command() const;
  int poll_timeout_ms(std::optional<base::Duration> until) const;
  void attend(Terminal& terminal);
  void heed(const GuardNews& news, Terminal& terminal);
  bool is_over() const;
  bool was_interrupted() const;
  bool must_end_rest() const;
  void end_rest();
  void await_background();
  void pass_on(const Signal& signal);
  void note(const Signal& signal);
  void stop_like(int stopped_by, Terminal& terminal);
  void go_on();
  void renew();
  void report_loss();
  void warn_of_short_grace(base::Duration grace) const;
  void tell_frozen(const GuardNews& news) const;

  const RunOptions& options_;
  const Service service_;
  Held& held_;
  bool warns_;
  Signals signals_;
  std::optional<Cgroup> cgroup_;
  Guard guard_;
  base::Instant until_{};
  GuardNews news_{};
  bool running_ = false;
  bool lost_ = false;
  bool loss_is_reported_ = false;
  bool had_terminal_ = false;
  bool asked_to_end_ = false;
  bool was_cancelled_ = false;
  bool timed_out_ = false;
  bool got_hangup_ = false;
  bool is_stopped_by_systemd_ = false;
  std::optional<BackgroundProcesses> background_;  // Set if the command has left any behind.
  std::optional<base::Duration> notice_at_;        // When other runs are told about those.
  int background_ended_by_ = 0;                    // The signal that ended the wait for them.
  std::optional<base::Duration> time_out_at_;      // Set until --max-time has elapsed.
  std::optional<base::Duration> kill_rest_at_;     // Set once end_rest() has sent SIGTERM.
  int asked_to_stop_ = 0;  // The stop signal received, which may have come from a terminal.
};

}  // namespace tools::lockctl
