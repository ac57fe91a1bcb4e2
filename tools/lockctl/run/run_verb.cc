#include "tools/lockctl/run/run_verb.h"

#include <liblock/request.h>

#include "tools/lockctl/ask/leader.h"
#include "tools/lockctl/common/shared_options.h"
#include "tools/lockctl/common/words.h"

namespace tools::lockctl {
namespace {

constexpr const char* kRunFooter = R"(Examples:
  lockctl run backup -- ./backup.sh              one at a time on all machines; others wait
  lockctl run backup --wait 10m -- ./backup.sh   waits 10 minutes at most
  lockctl run backup -n -- ./backup.sh           does not wait
  lockctl run backup --slots 3 -- ./backup.sh    up to three at a time
  lockctl run backup --lease 2m -- ./backup.sh   survives longer outages, if lease_max_ms allows

With the same crontab entry on several machines, only one of them runs the job:
  0 3 * * * lockctl run backup -n --quiet --hold-at-least 30s -- ./backup.sh

The command gets LOCK_NAME, LOCK_TOKEN and LOCK_MODE in its environment. The lock is held until the
command and its background processes have exited. Daemons count only with --until-all-end.

If a retained lock or a cold start of a retaining lockspace is in the way, lockctl says which command
ends the wait. The lock does not count as busy then, so -n and --wait fail with 69.

Exit codes:
   75 the lock is busy, and the command did not run (--busy-code changes this code)
   79 the lock was lost or revoked, and the command was terminated in time
   80 the lock was lost, and a process that the command started was not terminated in time
   69 no daemon, no quorum, or the disks could not store the period of --hold-at-least
   64 usage, 77 permission, 78 configuration, 70 internal
  124 the command exceeded --max-time and was terminated
  126 the command cannot be executed; 127 it was not found
  128+N signal N terminated the command
  Any other code is the command's own.)";

constexpr const char* kElectFooter = R"(Examples:
  lockctl elect web --value 10.0.0.1:80 -- ./serve    waits to be elected, then runs ./serve
  lockctl leader web                                  prints the leader's value: 10.0.0.1:80

This candidate is the leader while the command runs. If it loses the leadership, the command is
terminated before another candidate takes over. When the command exits, its remaining processes
are terminated, and the candidate withdraws.

The command gets LOCK_NAME and LOCK_TOKEN in its environment. Each leader has a higher token than
the one before.

The exit codes are those of "lockctl run": 79 and 80 mean that the leadership was lost, 75 that
another candidate is the leader, and 69 that there is no daemon or no quorum.
Any other code is the command's own.)";

constexpr const char* kLeaderFooter = R"(Examples:
  lockctl leader web --wait 10s          waits until there is a leader
  lockctl leader web --watch | while read -r leader; do echo "now: $leader"; done

With --watch, the first line shows the current leader. An empty line means that there is no leader,
or that the leader is unknown because this node cannot reach the majority. Characters that would
break the line are escaped; --json gives each value unchanged.

Exit codes:
    1 there is no leader
   69 no daemon, or the leader is unknown
   64 usage, 77 permission, 78 configuration, 70 internal)";

}  // namespace

void CommandOptions::add_names_to(CLI::App& verb, const std::string& name) {
  verb.prefix_command();
  verb.add_option("NAME,--name", options_.name, name + "; use --name=NAME if it begins with \"-\"")
      ->type_name("NAME")
      ->required()
      ->check(checked_name);
  command_ = add_words(verb, "COMMAND", "The command and its arguments")->required();
}

void CommandOptions::add_to(CLI::App& verb) {
  verb.add_flag("-q,--quiet", options_.quiet, "Print nothing if the lock is busy (for cron)");
  verb.add_flag("--until-all-end", options_.until_all_end,
                "Keep the lock until every process that the command started has exited, even "
                "a daemon. Terminate none of them when the command exits");
  verb.add_option("--grace", grace_,
                  "How long the command has to exit if the lock is lost; this period ends before "
                  "the lease expires, and is at most half of it (default: 300ms)")
      ->type_name("D")
      ->check(checked_duration);
  verb.add_option(
          "--on-lost", on_lost_,
          "What happens to the command if the lock is lost: term (SIGTERM, then SIGKILL after the "
          "grace period), kill, or freeze (suspended, and killed when lockctl is terminated)")
      ->type_name("HOW")
      ->check(CLI::IsMember({"term", "kill", "freeze"}));
  verb.add_option("-E,--busy-code", options_.busy_code,
                  "Exit with this code instead of 75 if the lock is busy")
      ->type_name("N")
      ->check(CLI::Range(0, 255));
}

RunOptions CommandOptions::options() const {
  RunOptions options = options_;
  options.command = command_->results();
  options.grace = duration_of(grace_).value_or(options_.grace);
  options.grace_is_given = !grace_.empty();
  if (on_lost_ == "kill") options.on_lost = OnLost::kill;
  if (on_lost_ == "freeze") options.on_lost = OnLost::freeze;
  return options;
}

CLI::App* RunVerb::add_to(CLI::App& app) {
  CLI::App* verb =
      app.add_subcommand("run", "Run a command while holding a lock: run NAME -- COMMAND...");
  verb->footer(kRunFooter);
  command_.add_names_to(*verb, "The lock");
  request_.add_to(*verb);
  verb->add_option("--slots", slots_,
                   "Use the lock as a semaphore with N permits: up to N commands can run at a time "
                   "across all machines")
      ->type_name("N")
      ->check(CLI::Range(1, LOCK_SLOTS_MAX));
  verb->add_option("--label", label_,
                   "The text that others see as the holder (default: the name of the program, and "
                   "of its script)")
      ->type_name("TEXT")
      ->envname("LOCKCTL_LABEL");
  verb->add_option(
          "--hold-at-least", hold_at_least_,
          "Keep the lock this long, even if the command exits sooner, so that a job started on "
          "several machines at about the same time runs only once. Use it with -n")
      ->type_name("D")
      ->check(checked_duration);
  verb->add_flag("--return-at-once", return_at_once_,
                 "Exit when the command exits, and let the cluster keep the lock for the rest of "
                 "--hold-at-least (up to 24h)")
      ->needs("--hold-at-least");
  verb->add_option(
          "--max-time", max_time_,
          "Terminate the command and its processes if it runs for longer than this, and exit with "
          "124. SIGKILL follows SIGTERM after 10s, or after --grace if that is longer")
      ->type_name("D")
      ->check(checked_duration);
  add_range(*verb, range_)->excludes("--slots")->excludes("--return-at-once");
  verb->add_flag("--recovery", recovery_,
                 "Repair the data in a retaining lockspace. This adopts a retained lock with the "
                 "same mode and range, and also works after a cold start. The lock is retained "
                 "unless the command exits with 0")
      ->excludes("--slots")
      ->excludes("--hold-at-least");
  add_lease(*verb, lease_, kJobLeaseText);
  command_.add_to(*verb);
  return verb;
}

RunOptions RunVerb::options() const {
  RunOptions options = command_.options();
  options.label = label_;
  options.slots = slots_;
  options.range = range_;
  options.recovery = recovery_;
  options.lease = job_lease_of(lease_);
  options.mode = request_.mode().value_or(base::LockMode::ex);
  if (options.slots > 1 && options.mode != base::LockMode::ex) {
    throw CLI::ValidationError("--slots", "cannot be combined with --shared or --mode");
  }
  options.wait = request_.wait();
  options.hold_at_least = duration_of(hold_at_least_);
  if (options.hold_at_least && (!options.wait || *options.wait >= *options.hold_at_least)) {
    throw CLI::ValidationError("--hold-at-least",
                               "requires -n or a shorter --wait, because a job that waits longer "
                               "would eventually get the lock and run again");
  }
  options.max_time = duration_of(max_time_);
  if (options.max_time == base::Duration(0)) {
    throw CLI::ValidationError("--max-time", "must be greater than 0. For no limit, omit it");
  }
  options.return_at_once = return_at_once_;
  if (return_at_once_ && (options.slots > 1 || options.mode != base::LockMode::ex ||
                          options.hold_at_least > std::chrono::milliseconds(LOCK_KEEP_MS_MAX))) {
    throw CLI::ValidationError("--return-at-once",
                               "the cluster keeps only exclusive locks without --slots, and for "
                               "24h at most. Without this flag, lockctl keeps the lock itself");
  }
  return options;
}

std::vector<CLI::App*> ElectionVerbs::add_to(CLI::App& app) {
  elect_ = app.add_subcommand(
      "elect", "Run a command as the only leader: elect NAME --value host:port -- COMMAND...");
  elect_->footer(kElectFooter);
  command_.add_names_to(*elect_, "The election, which uses the lock of the same name");
  elect_->add_option("--value", value_, "The value to publish while this candidate is the leader")
      ->type_name("TEXT")
      ->required()
      ->check(checked_leader_value);
  request_.add_wait_to(*elect_);
  add_lease(*elect_, lease_, "0");
  command_.add_to(*elect_);

  leader_ = app.add_subcommand("leader",
                               "Print the value that the current leader gave to \"lockctl elect\"");
  leader_->footer(kLeaderFooter);
  leader_->add_option("NAME", leader_options_.name, "The election")
      ->required()
      ->check(checked_name);
  auto* watch = leader_->add_flag("--watch", leader_options_.watch,
                                  "Print a line for each change until interrupted");
  leader_
      ->add_option("-c,--count", leader_options_.count, "With --watch, exit after this many lines")
      ->type_name("N")
      ->check(CLI::PositiveNumber)
      ->needs(watch);
  leader_->add_option("-w,--wait", wait_, "Wait up to this long for a leader (default: 0)")
      ->type_name("D")
      ->check(checked_duration)
      ->excludes(watch);
  return {elect_, leader_};
}

std::optional<Verb> ElectionVerbs::options() const {
  if (elect_->parsed()) {
    RunOptions options = command_.options();
    options.label = value_;
    options.is_election = true;
    options.lease.length = duration_of(lease_).value_or(base::Duration(0));
    options.wait = request_.wait();
    return options;
  }
  if (!leader_->parsed()) return std::nullopt;
  LeaderOptions options = leader_options_;
  options.wait = duration_of(wait_).value_or(options.wait);
  return options;
}

}  // namespace tools::lockctl
