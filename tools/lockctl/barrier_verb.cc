#include "tools/lockctl/barrier_verb.h"

#include <charconv>

#include "tools/lockctl/common/shared_options.h"
#include "tools/lockctl/common/value.h"

namespace tools::lockctl {
namespace {

constexpr unsigned kPartiesMax = 4096;
constexpr base::Duration kPatienceMax = std::chrono::hours(24 * 30);

constexpr const char* kBarrierFooter = R"(Examples:
  lockctl barrier loaded --parties 3 --wait 5m && ./compute
  lockctl barrier ports --parties 3 --value "$HOSTNAME:$port" > ports

It waits until N jobs have come to this barrier, on whatever machines. Then all of them go on. If
one of them dies while it waits, the barrier is broken, and the others hear whose death it was.

It prints the generation. That number grows, and no other use of a barrier has the same, so it can
serve as a fencing token. With --value it prints a line for each job instead: its node, and what it
brought along. --json prints everything, also of a barrier that was broken.

All jobs have to give the same --parties, --nodes and --on-death. "--parties all" are all nodes that
have joined the lockspace. Programs join one (see "lockctl ls --lockspaces"); this command does not.

A job that gives up, by --wait or by a signal, does not count any more. If the daemon restarts or
the quorum is away, it waits for that too: 10 seconds, or as long as --wait says.

If a death broke the barrier, each job that comes late hears of it once, and ends with 79. A job
that comes again begins the next use, and waits for all the others. So give --patience or --wait,
or a name for each use: barrier "load-$day".

Exit codes:
   0 all have come
  75 the time is over, by --wait or --patience
  79 the barrier was broken, or the others have given this job up
  69 no daemon or no quorum; 64 usage, 77 permission, 78 configuration, 70 internal
  128+N signal N ended it
  With --cancel and --delete: 79 no such barrier, or nobody is there; 75 somebody is there.)";

std::string checked_parties(const std::string& text) {
  unsigned parties = 0;
  const char* end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, parties);
  const bool number = read.ec == std::errc() && read.ptr == end && parties >= 1;
  if (text == "all" || (number && parties <= kPartiesMax)) return {};
  return "so many have to come: 1 to " + std::to_string(kPartiesMax) + ", or all";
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
  auto* parties =
      verb_->add_option("-p,--parties", parties_, "How many have to come, or all (nodes)");
  parties->type_name("N")->check(checked_parties);
  auto* cancel =
      verb_->add_flag("--cancel", cancel_, "Break it for those who wait, whoever they are");
  auto* remove =
      verb_->add_flag("--delete", delete_, "Delete it; one that was kept stays until then");
  cancel->excludes(parties)->excludes(remove);
  remove->excludes(parties);
  verb_->add_flag("--force", options_.force, "Delete it also if somebody is there, who is told")
      ->needs(remove);
  const auto waits = [&](CLI::Option* option) { return option->needs(parties); };
  waits(verb_->add_option("-w,--wait", wait_, "Wait at most this long, e.g. 500ms, 5s, 2m"))
      ->type_name("D")
      ->check(checked_duration);
  waits(verb_->add_option("--value", value_,
                          "Bring this along, and print what all brought along: text of up to 256 "
                          "bytes, or 0x and digits"))
      ->type_name("V")
      ->check(checked_barrier_value);
  waits(verb_->add_flag("--nodes", options_.nodes,
                        "Count nodes: of each one job suffices, and more may come"));
  waits(verb_->add_option("--on-death", on_death_,
                          "What the end of one who waits does: break (all are told), wait (for "
                          "another one); of --parties all also shrink (not waited for any more)"))
      ->type_name("HOW")
      ->check(CLI::IsMember({"break", "shrink", "wait"}));
  waits(verb_->add_option("--patience", patience_,
                          "Break it for all so long after the first has come"))
      ->type_name("D")
      ->check(checked_duration);
  waits(verb_->add_flag("--keep", options_.keep, "Leave it there when it is over"));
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
    throw CLI::ValidationError("--parties", "all are all nodes: it goes with --nodes");
  }
  if (on_death_ == "wait") options.on_death = LOCK_BARRIER_WAIT;
  if (on_death_ == "shrink") options.on_death = LOCK_BARRIER_SHRINK;
  if (options.on_death == LOCK_BARRIER_SHRINK && options.parties != 0) {
    throw CLI::ValidationError("--on-death", "shrink goes with --parties all");
  }
  options.wait = duration_of(wait_);
  if (const auto patience = duration_of(patience_)) {
    if (*patience > kPatienceMax || *patience == base::Duration(0)) {
      throw CLI::ValidationError("--patience", "it is more than nothing, and up to 30 days");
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
