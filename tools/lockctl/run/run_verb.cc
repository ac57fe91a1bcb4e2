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

In a crontab that is the same on several machines. One of them does the job:
  0 3 * * * lockctl run backup -n --quiet --hold-at-least 30s -- ./backup.sh

The command finds LOCK_NAME, LOCK_TOKEN and LOCK_MODE in its environment.

Exit codes:
   75 the lock is busy, and the command did not run (another code: --busy-code)
   79 the lock was lost, and the command was ended in time
   80 the lock was lost, and something that the command started was not ended in time
   69 no daemon or no quorum; 64 usage, 77 permission, 78 configuration, 70 internal
  126 the command can not be executed; 127 it was not found
  128+N signal N ended the command
  Any other code is the command's own.)";

constexpr const char* kElectFooter = R"(Examples:
  lockctl elect web --value 10.0.0.1:80 -- ./serve    waits until it leads, and runs ./serve
  lockctl leader web                                  tells everybody who leads: 10.0.0.1:80

While the command runs, this candidate leads. If it loses the lead, the command is ended first: only
then does another candidate lead. When the command has ended, so has the candidature.

The command finds LOCK_NAME and LOCK_TOKEN in its environment. Each leader has a higher token than
the one before.

The exit codes are those of "lockctl run": 79 and 80 say that the lead was lost, 75 that somebody
else leads, and 69 that there is no daemon or no quorum. Any other code is the command's own.)";

constexpr const char* kLeaderFooter = R"(Examples:
  lockctl leader web --wait 10s          waits until somebody leads
  lockctl leader web --watch | while read -r leader; do echo "now: $leader"; done

With --watch, the first line says who leads now. An empty line says that nobody leads, or that
the leader is unknown because this node has lost touch with the majority. Characters that would
break the line are escaped; with --json each value comes as it is.

Exit codes:
    1 nobody leads
   69 no daemon, or the leader is unknown
   64 usage, 77 permission, 78 configuration, 70 internal)";

}  // namespace

void CommandOptions::add_names_to(CLI::App& verb, const std::string& name) {
  verb.prefix_command();
  verb.add_option("NAME,--name", options_.name, name + "; --name=NAME if it begins with \"-\"")
      ->type_name("NAME")
      ->required()
      ->check(checked_name);
  command_ = add_words(verb, "COMMAND", "The command and its arguments")->required();
}

void CommandOptions::add_to(CLI::App& verb) {
  verb.add_flag("-q,--quiet", options_.quiet, "Say nothing when the lock is busy (for cron)");
  verb.add_flag("--until-all-end", options_.until_all_end,
                "Keep the lock until all that the command has started has ended, also what runs in "
                "the background");
  verb.add_option("--grace", grace_,
                  "Time for the command to end when the lock is lost, within the lease (300ms)")
      ->type_name("D")
      ->check(checked_duration);
  verb.add_option("--on-lost", on_lost_,
                  "What happens to the command when the lock is lost: term (asked to end, and "
                  "killed after the grace), kill, freeze (stopped, and killed with lockctl)")
      ->type_name("HOW")
      ->check(CLI::IsMember({"term", "kill", "freeze"}));
  verb.add_option("-E,--busy-code", options_.busy_code,
                  "Exit code instead of 75 when the lock is busy")
      ->type_name("N")
      ->check(CLI::Range(0, 255));
}

RunOptions CommandOptions::options() const {
  RunOptions options = options_;
  options.command = command_->results();
  options.grace = duration_of(grace_).value_or(options_.grace);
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
                   "Up to N commands can run at once under this name, on all machines together")
      ->type_name("N")
      ->check(CLI::Range(1, LOCK_SLOTS_MAX));
  verb->add_option("--label", label_,
                   "What others see instead of the command line. Without it all users of the "
                   "cluster's daemons can read the command's arguments, passwords too")
      ->type_name("TEXT")
      ->envname("LOCKCTL_LABEL");
  verb->add_option("--hold-at-least", hold_at_least_,
                   "Keep the lock this long, even if the command ends sooner. A job that several "
                   "machines start almost together then runs once; goes with -n")
      ->type_name("D")
      ->check(checked_duration);
  verb->add_flag("--return-at-once", return_at_once_,
                 "Exit when the command ends, and let the cluster keep the lock for the rest of "
                 "--hold-at-least (up to 24h)")
      ->needs("--hold-at-least");
  command_.add_to(*verb);
  return verb;
}

RunOptions RunVerb::options() const {
  RunOptions options = command_.options();
  options.label = label_;
  options.slots = slots_;
  options.mode = request_.mode().value_or(base::LockMode::ex);
  if (options.slots > 1 && options.mode != base::LockMode::ex) {
    throw CLI::ValidationError("--slots", "it does not go with --shared, nor with a --mode");
  }
  options.wait = request_.wait();
  options.hold_at_least = duration_of(hold_at_least_);
  if (options.hold_at_least && (!options.wait || *options.wait >= *options.hold_at_least)) {
    throw CLI::ValidationError("--hold-at-least",
                               "it goes with -n, or with a --wait that is shorter. A job that "
                               "waits longer gets the lock after all, and runs again");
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
  command_.add_names_to(*elect_, "The election, which is the lock of this name");
  elect_->add_option("--value", value_, "What all others can read while this candidate leads")
      ->type_name("TEXT")
      ->required()
      ->check(checked_leader_value);
  request_.add_wait_to(*elect_);
  command_.add_to(*elect_);

  leader_ = app.add_subcommand("leader", "Who leads: the value that \"lockctl elect\" was given");
  leader_->footer(kLeaderFooter);
  leader_->add_option("NAME", leader_options_.name, "The election")
      ->required()
      ->check(checked_name);
  auto* watch = leader_->add_flag("--watch", leader_options_.watch,
                                  "A line for each change, until you interrupt it");
  leader_->add_option("-c,--count", leader_options_.count, "With --watch: end after so many lines")
      ->type_name("N")
      ->check(CLI::PositiveNumber)
      ->needs(watch);
  leader_->add_option("-w,--wait", wait_, "Wait so long until somebody leads (0)")
      ->type_name("D")
      ->check(checked_duration)
      ->excludes(watch);
  return {elect_, leader_};
}

std::optional<Verb> ElectionVerbs::options() const {
  if (elect_->parsed()) {
    RunOptions options = command_.options();
    options.label = value_;
    options.wait = request_.wait();
    return options;
  }
  if (!leader_->parsed()) return std::nullopt;
  LeaderOptions options = leader_options_;
  options.wait = duration_of(wait_).value_or(options.wait);
  return options;
}

}  // namespace tools::lockctl
