#include "tools/lockctl/barrier_verb.h"

#include <charconv>

#include "liblock/reports/value.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr unsigned kPartiesMax = 4096;
constexpr base::Duration kPatienceMax = std::chrono::hours(24 * 30);

constexpr const char* kBarrierFooter = R"(Examples:
  lockctl barrier loaded --parties 3 --wait 5m && ./compute
  lockctl barrier ports --parties 3 --value "$HOSTNAME:$port" > ports

The command waits until N jobs, on any machines, have arrived at the barrier. Then they all continue.
If a job dies while it waits, the barrier breaks, and the others report which job died.

The command prints the generation. This number increases and is unique to each use of a barrier, so
it can serve as a fencing token. With --value, it prints one line per job instead, with the job's
node and value. --json prints all details, even if the barrier was broken.

All jobs must use the same --parties, --nodes and --on-death. "--parties all" means all nodes on which
a program has joined the lockspace (see "lockctl ls --lockspaces"). This command does not join it.

A job that withdraws, because of --wait or a signal, stops counting. If the daemon restarts or loses
its quorum, the job waits for it for 10 seconds, or for as long as --wait allows.

If a death broke the barrier, each job that arrives late is notified once and exits with 79. A job
that arrives again starts the next generation and waits for all the others. So set a time-out with
--patience or --wait, or choose a new name for each use: barrier "load-$day".

Exit codes:
   0 all participants arrived
  75 timed out (--wait or --patience)
  79 the barrier was broken, or this job was declared dead
  69 no daemon or no quorum; 64 usage, 77 permission, 78 configuration, 70 internal
  128+N terminated by signal N
  With --cancel and --delete: 79 no such barrier, or no participants; 75 it has participants.)";

std::string checked_parties(const std::string& text) {
  unsigned parties = 0;
  const char* end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, parties);
  const bool number = read.ec == std::errc() && read.ptr == end && parties >= 1;
  if (text == "all" || (number && parties <= kPartiesMax)) return {};
  return "the number of participants must be 1 to " + std::to_string(kPartiesMax) + ", or all";
}

std::string checked_barrier_value(const std::string& text) {
  const auto value = parse_bytes(text, LOCK_BARRIER_VALUE_MAX);
  return value ? std::string() : value.error();
}

}  // namespace

CLI::App* BarrierVerb::add_to(CLI::App& app) {
  verb_ =
      app.add_subcommand("barrier", "Wait for jobs on other machines: barrier NAME --parties N");
  verb_->footer(kBarrierFooter);
  verb_->add_option("NAME", options_.name, "The barrier")->required()->check(checked_name);
  auto* parties = verb_->add_option(
      "-p,--parties", parties_, "The number of participants to wait for, or \"all\" with --nodes");
  parties->type_name("N")->check(checked_parties);
  auto* cancel =
      verb_->add_flag("--cancel", cancel_, "Break the barrier for all waiting participants");
  auto* remove =
      verb_->add_flag("--delete", delete_, "Delete the barrier, such as one created with --keep");
  cancel->excludes(parties)->excludes(remove);
  remove->excludes(parties);
  verb_
      ->add_flag("--force", options_.force,
                 "Delete the barrier even if it has participants, and notify them")
      ->needs(remove);
  const auto waits = [&](CLI::Option* option) { return option->needs(parties); };
  waits(verb_->add_option("-w,--wait", wait_, "Wait at most this long, e.g. 500ms, 5s, 2m"))
      ->type_name("D")
      ->check(checked_duration);
  waits(verb_->add_option("--value", value_,
                          "Contribute this value, and print the values of all participants: text "
                          "of up to 256 bytes, or 0x and hexadecimal digits"))
      ->type_name("V")
      ->check(checked_barrier_value);
  waits(verb_->add_flag(
      "--nodes", options_.nodes,
      "Count nodes instead of jobs: one job per node is enough, and more may arrive"));
  waits(
      verb_->add_option("--on-death", on_death_,
                        "What happens when a waiting participant dies: break (notify all), wait "
                        "(for a replacement) or, with --parties all, shrink (continue without it)"))
      ->type_name("HOW")
      ->check(CLI::IsMember({"break", "shrink", "wait"}));
  waits(verb_->add_option(
            "--patience", patience_,
            "Break the barrier for all participants this long after the first one arrives"))
      ->type_name("D")
      ->check(checked_duration);
  waits(verb_->add_flag("--keep", options_.keep, "Keep the barrier after use"));
  return verb_;
}

BarrierOptions BarrierVerb::options() const {
  BarrierOptions options = options_;
  if (cancel_) options.action = BarrierOptions::Action::cancel;
  if (delete_) options.action = BarrierOptions::Action::remove;
  if (options.action != BarrierOptions::Action::wait) return options;
  if (parties_.empty()) throw CLI::RequiredError("--parties, --cancel or --delete");
  options.parties = parties();
  if (options.parties == 0 && !options.nodes) {
    throw CLI::ValidationError("--parties", "\"all\" means all nodes, and requires --nodes");
  }
  if (on_death_ == "wait") options.on_death = LOCK_BARRIER_WAIT;
  if (on_death_ == "shrink") options.on_death = LOCK_BARRIER_SHRINK;
  if (options.on_death == LOCK_BARRIER_SHRINK && options.parties != 0) {
    throw CLI::ValidationError("--on-death", "shrink requires --parties all");
  }
  options.wait = duration_of(wait_);
  if (const auto patience = duration_of(patience_)) {
    if (*patience > kPatienceMax || *patience == base::Duration(0)) {
      throw CLI::ValidationError("--patience", "must be greater than zero and at most 30 days");
    }
    options.patience_ms =
        static_cast<unsigned>(std::chrono::ceil<std::chrono::milliseconds>(*patience).count());
  }
  if (verb_->count("--value") > 0) options.value = *parse_bytes(value_, LOCK_BARRIER_VALUE_MAX);
  return options;
}

// 0: all.
unsigned BarrierVerb::parties() const {
  unsigned parties = 0;
  std::from_chars(parties_.data(), parties_.data() + parties_.size(), parties);
  return parties;
}

}  // namespace tools::lockctl
