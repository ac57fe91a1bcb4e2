#include "tools/lockctl/run/run.h"

#include <liblock/request.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <tuple>
#include <utility>

#include "base/os/clocks.h"
#include "liblock/api/default_label.h"
#include "liblock/api/handle.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/proc.h"
#include "tools/lockctl/run/acquire.h"
#include "tools/lockctl/run/descendants.h"
#include "tools/lockctl/run/executable.h"
#include "tools/lockctl/run/signals.h"
#include "tools/lockctl/run/wrapped.h"

namespace tools::lockctl {
namespace {

constexpr int kTimedOut = 124;  // The exit code of timeout(1).

// What became of a command whose lock was lost.
std::string fate(const Ran& ran) {
  const std::string done = ran.frozen ? "stopped" : "terminated";
  if (ran.ending.remains) {
    if (ran.ending.pids.empty()) {
      return "; the command was " + done +
             ", but a process that it started is still running and is not visible in /proc";
    }
    return "; the command was " + done + ", but these processes are still running: " +
           described(ran.ending.pids, ran.ending.unnamed);
  }
  if (ran.ending.late) return ", and the command was " + done + " too late";
  return "; the command was " + done + " in time";
}

void tell(const std::string& name, const std::string& what) {
  std::fprintf(stderr, "lockctl: %s: %s\n", printable(name).c_str(), what.c_str());
}

RunReport report_of(const Ran& ran) {
  RunReport report;
  report.lost = ran.lost;
  report.revocation = ran.revocation;
  report.still_running = ran.ending.pids;
  report.timed_out = ran.timed_out;
  report.exit_code = ran.timed_out ? kTimedOut : ran.exit_code;
  if (ran.lost) report.exit_code = ran.ending.remains || ran.ending.late ? kOutlived : kLost;
  return report;
}

// The hold must be stored before the command starts, or a crash would let the job run twice. A
// command that cannot start gets none. Without --return-at-once, a lock that can have no hold is
// merely kept by lockctl. Returns whether there is a hold.
base::Result<bool, Failure> set_minimum_hold(const RunOptions& options, Held& held) {
  const bool is_required = options.return_at_once;
  if (const int error = predict_exec_error(options.command[0])) {
    if (!is_required) return false;
    const StartFailure failure = exec_failure(options.command[0], error);
    return base::error(Failure{failure.exit_code, failure.reason});
  }
  const auto time = std::chrono::ceil<std::chrono::milliseconds>(*options.hold_at_least).count();
  if (!is_required && time > LOCK_KEEP_MS_MAX) return false;
  const int error = lock_keep(held.client.get(), &held.grant, static_cast<unsigned>(time));
  if (error == 0) return true;
  if (!is_required && (error == LOCK_ERROR_INVALID || error == LOCK_ERROR_LIMIT)) return false;
  Failure failure = liblock::reports::failure_of_hold(error, held.client.get(), held.socket);
  failure.message.insert(0, "the command did not start: ");
  return base::error(failure);
}

// Runs the command, and gives the lock back when it is due.
base::Result<RunReport, Failure> run_under(const RunOptions& options, const Wanted& wanted,
                                           const Service& service, Held held, bool to_tell) {
  const bool keeps_lock = options.hold_at_least && !options.return_at_once;
  const auto hold = options.hold_at_least ? set_minimum_hold(options, held) : false;
  if (!hold) {
    if (!options.recovery) lock_release(held.client.get(), &held.grant);
    return base::error(hold.error());
  }
  const bool has_hold = keeps_lock && *hold;
  const base::Duration granted = base::read_clock(CLOCK_BOOTTIME);
  // The daemon's word is awaited, so that who comes next finds the lock free. The work is done
  // either way.
  const auto release = [&](bool ends_hold) {
    if (has_hold && ends_hold) held.client->client.end_own_holds(held.grant);
    lock_release(held.client.get(), &held.grant);
  };
  Wrapped wrapped(options, service, held, to_tell);
  const auto ran = wrapped.run();
  if (!ran) {
    if (!options.recovery) release(true);
    Failure failure = ran.error();
    if (options.return_at_once)
      failure.message += ". The minimum hold was already set; \"lockctl revoke\" ends it";
    return base::error(failure);
  }
  if ((ran->lost || ran->died) && !ran->ending.remains) held.client->client.declare_job_ended();
  if (ran->timed_out && to_tell) {
    tell(options.name, "the command was terminated because it ran for longer than --max-time (" +
                           format_duration(*options.max_time) + ")");
  }
  int signal = 0;
  if (!ran->lost && !ran->asked_to_end && keeps_lock) {
    signal = wrapped.keep(granted + *options.hold_at_least, has_hold);
    const std::string revocation = held.revocation();
    const bool lost = lock_is_held(held.client.get(), &held.grant) != 1 || !revocation.empty();
    if (lost && to_tell && (!has_hold || !revocation.empty())) {
      tell(options.name, loss_text(revocation) +
                             " after the command had exited but before --hold-at-least had "
                             "elapsed; the job may run again elsewhere");
    }
  }
  RunReport report = report_of(*ran);
  report.name = options.name;
  report.token = held.grant.token;
  report.held = base::read_clock(CLOCK_BOOTTIME) - granted;
  if (report.lost) {
    if (to_tell) tell(options.name, loss_text(ran->revocation) + fate(*ran));
  } else if (options.recovery && report.exit_code != kOk) {
    // The close of the session retains the lock [safety rule 105].
    if (to_tell)
      tell(options.name,
           "the recovery has failed, so a retaining lockspace keeps the lock; see \"lockctl "
           "failures\"");
  } else if (ran->died && held.may_retain_dead_writer(wanted)) {
    std::ignore = held.client.release();
    report.abandons_lock = true;
  } else {
    // A reboot sends SIGTERM and SIGHUP, and the job must not run again because of it.
    const bool was_asked_to_end = ran->asked_to_end || signal != 0;
    release(!was_asked_to_end || ran->was_cancelled || is_from_keyboard(signal));
  }
  if (signal != 0) {
    die_of(signal, getpid());
    report.exit_code = kSignal + signal;  // The first process of a container does not die of it.
  }
  // If ^C went to the command alone, it is our whole group's.
  if (report.exit_code == kSignal + SIGINT && ran->has_terminal) {
    die_of(SIGINT, ran->had_terminal ? 0 : getpid());
  }
  return report;
}

}  // namespace

base::Result<RunReport, Failure> run(const RunOptions& options, const std::string& lockspace,
                                     const std::string& socket, bool json) {
  Wanted wanted;
  wanted.socket = socket;
  wanted.lockspace = lockspace;
  wanted.name = options.name;
  wanted.holder = options.label.empty() ? liblock::default_label(options.command) : options.label;
  wanted.mode = static_cast<lock_mode>(options.mode);
  wanted.slots = options.slots;
  wanted.wait = options.wait;
  wanted.lease = options.lease;
  wanted.hold_at_least = options.hold_at_least;
  wanted.range = options.range;
  wanted.recovery = options.recovery;
  wanted.tell_failures = !json && !options.quiet;
  wanted.tell_background = !json;
  wanted.tell = wanted.tell_failures && isatty(STDERR_FILENO) == 1;
  const Service service = find_own_service();
  const base::Duration asked = base::read_clock(CLOCK_BOOTTIME);
  auto held = acquire(wanted);
  if (!held) {
    Failure failure = held.error();
    if (failure.exit_code == kBusy) {
      failure.exit_code = options.busy_code;
      // That somebody else has it is no error: the exit code tells. A deadlock is one, and so are
      // background processes.
      const bool is_usual =
          failure.error != LOCK_ERROR_DEADLOCK && failure.reason != kHeldByBackground;
      if (options.quiet && !json && is_usual) failure.message.clear();
    }
    return base::error(failure);
  }
  const base::Duration waited = base::read_clock(CLOCK_BOOTTIME) - asked;
  auto report = run_under(options, wanted, service, std::move(*held), !json);
  if (report) report->waited = waited;
  return report;
}

}  // namespace tools::lockctl
