// lockctl: cluster locks from the command line.
#include <unistd.h>

#include <cstdio>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "liblock/reports/blocking.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/name.h"
#include "liblock/reports/query.h"
#include "tools/lockctl/admin/agent_list.h"
#include "tools/lockctl/admin/agents.h"
#include "tools/lockctl/admin/bans.h"
#include "tools/lockctl/admin/callers.h"
#include "tools/lockctl/admin/cold_start.h"
#include "tools/lockctl/admin/format.h"
#include "tools/lockctl/admin/group_copies.h"
#include "tools/lockctl/admin/invite.h"
#include "tools/lockctl/admin/join.h"
#include "tools/lockctl/admin/key_rotation.h"
#include "tools/lockctl/admin/may_stop.h"
#include "tools/lockctl/admin/node_entries.h"
#include "tools/lockctl/admin/recover.h"
#include "tools/lockctl/ask/barrier_text.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/ask/evs_text.h"
#include "tools/lockctl/ask/leader.h"
#include "tools/lockctl/backup.h"
#include "tools/lockctl/barrier.h"
#include "tools/lockctl/command_line.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/complete.h"
#include "tools/lockctl/corosync/configure.h"
#include "tools/lockctl/corosync/reload.h"
#include "tools/lockctl/doctor/doctor.h"
#include "tools/lockctl/evs.h"
#include "tools/lockctl/failures.h"
#include "tools/lockctl/hold/hold.h"
#include "tools/lockctl/lockspaces.h"
#include "tools/lockctl/revoke.h"
#include "tools/lockctl/run/run.h"
#include "tools/lockctl/run/signals.h"
#include "tools/lockctl/setup/agent.h"
#include "tools/lockctl/setup/import.h"
#include "tools/lockctl/setup/keys.h"
#include "tools/lockctl/setup/setup.h"
#include "tools/lockctl/top/top.h"

namespace tools::lockctl {
namespace {

void print(std::FILE* to, const std::string& text) {
  std::fwrite(text.data(), 1, text.size(), to);
}

// Does one verb; answers the exit code.
class Main {
 public:
  explicit Main(const Options& options)
      : options_(options), socket_(socket_in_use(options.socket)) {}

  int operator()(const RunOptions& verb) const {
    const auto report = run(verb, options_.lockspace, socket_, options_.json);
    if (!report) return fail(report.error());
    // Standard output is the command's.
    if (options_.json) print(stderr, json_of(*report));
    if (report->abandons_lock) _exit(report->exit_code);
    return report->exit_code;
  }

  int operator()(const LockOptions& verb) const {
    const auto tell = [&](const KeeperAnswer& answer) {
      print_held(verb.name, answer);
      return std::fflush(stdout) == 0;
    };
    const auto holding = hold(verb, place(verb.range), tell);
    return holding ? kOk : fail(holding.error());
  }
  int operator()(const ConvertOptions& verb) const {
    KeeperRequest request;
    request.verb = KeeperVerb::convert;
    request.mode = verb.mode;
    request.wait = verb.wait;
    request.read_value = verb.read_value;
    request.value = verb.value;
    return ask_holder(verb, std::move(request));
  }
  int operator()(const UnlockOptions& verb) const {
    KeeperRequest request;
    request.verb = KeeperVerb::unlock;
    request.value = verb.value;
    const auto answer = ask_keeper(verb.name, place(verb.range), std::move(request), verb.detached);
    return answer ? kOk : fail(answer.error());
  }
  int operator()(const HeldOptions& verb) const { return ask_holder(verb, {}); }

  int operator()(const BarrierOptions& verb) const {
    if (verb.action != BarrierOptions::Action::wait) {
      const auto ended = end_barrier(verb, options_.lockspace, socket_);
      return ended ? kOk : fail(ended.error());
    }
    const bool tell = !options_.json && isatty(STDERR_FILENO) == 1;
    const BarrierReport report = wait_at_barrier(verb, options_.lockspace, socket_, tell);
    if (report.outcome && options_.json) {
      print(stdout, json_of(*report.outcome));
    } else if (report.outcome && report.outcome->released()) {
      print(stdout, text_of(*report.outcome, verb.value.has_value()));
    }
    if (!report.failure) return kOk;
    const int exit_code = fail(*report.failure);
    if (report.signal != 0) {
      std::fflush(stdout);
      die_of(report.signal, getpid());
    }
    return exit_code;
  }

  int operator()(const LeaderOptions& verb) const {
    auto query = Query::connect(socket_);
    if (!query) return fail(query.error());
    std::optional<Leadership> last;
    std::uint64_t lines = 0;
    const std::string unknown =
        "the leader of " + printable(verb.name) +
        " is unknown, because this node cannot reach the majority; see \"lockctl status\"";
    const auto tell = [&](const Leadership& now) {
      // People hear of leaders, programs also of the quorum.
      const bool changed = options_.json || !last || last->leader != now.leader;
      last = now;
      if (verb.watch && now.unknown && !options_.json) print(stderr, "lockctl: " + unknown + "\n");
      if (!verb.watch) return !now.leader;
      if (!changed) return true;
      print(stdout, options_.json ? json_of(verb.name, now) : text_of(now));
      return std::fflush(stdout) == 0 && ++lines != verb.count;
    };
    const auto wait = verb.watch ? std::nullopt : std::optional(verb.wait);
    const auto asked = query->lead(options_.lockspace, verb.name, wait, tell);
    if (!asked) return fail(asked.error());
    if (verb.watch) return kOk;
    if (last && last->unknown) return fail({kUnavailable, unknown});
    if (!last || !last->leader)
      return fail({kNobody, "there is no leader for " + printable(verb.name)});
    print(stdout, options_.json ? json_of(verb.name, *last) : text_of(*last));
    return kOk;
  }

  int operator()(const ListOptions& verb) const {
    if (verb.barriers) {
      return ask([&](Query& query) { return query.barriers(options_.lockspace, verb.prefix); });
    }
    if (verb.lockspaces) return ask([](Query& query) { return query.lockspaces(); });
    return ask([&](Query& query) { return query.list(options_.lockspace, verb.prefix); });
  }
  int operator()(const ShowOptions& verb) const {
    return ask([&](Query& query) {
      return query.show(options_.lockspace, verb.name, verb.range)
          .transform([&](const Showing& showing) { return narrowed(showing, verb.range); });
    });
  }
  int operator()(const StatusOptions& verb) const {
    return ask([&](Query& query) {
      auto status = query.full_status();
      if (status) {
        status->only_ring = verb.ring;
        status->counters = verb.counters;
      }
      return status;
    });
  }
  int operator()(const ReadyOptions& verb) const {
    const auto why_not = await_ready(verb.wait, socket_);
    if (why_not) return fail(*why_not);
    if (options_.json) print(stdout, "{\"ready\":true}\n");
    return kOk;
  }
  int operator()(const RingLogOptions&) const {
    return ask([](Query& query) { return query.ring_log(); });
  }
  int operator()(const WhyOptions& verb) const {
    if (verb.name.empty()) return ask([&](Query& query) { return query.why(verb.all); });
    return ask([&](Query& query) {
      return query.show(options_.lockspace, verb.name).transform([&](Showing showing) {
        showing.range = verb.range;
        Blockings blockings{showing, blockings_of(showing)};
        if (const auto status = query.status()) {
          blockings.broken_links = broken_links_of(status->counters);
          blockings.narrow_paths = query.narrow_paths(*status);
        }
        return blockings;
      });
    });
  }
  int operator()(const DeadlocksOptions& verb) const {
    if (!verb.dot) return ask([](Query& query) { return query.deadlocks(); });
    auto query = Query::connect(socket_);
    if (!query) return fail(query.error());
    const auto waits = query->waits();
    if (!waits) return fail(waits.error());
    const auto deadlocks = query->deadlocks();
    if (!deadlocks) return fail(deadlocks.error());
    print(stdout, dot_of(*waits, *deadlocks));
    return kOk;
  }
  int operator()(const MembersOptions&) const {
    return ask([](Query& query) { return query.members(); });
  }

  int operator()(const ChangeMembersOptions& verb) const { return change(verb); }

  int operator()(const RulesOptions&) const {
    return ask([](Query& query) { return query.rules(); });
  }
  int operator()(const ChangeRulesOptions& verb) const { return change(verb); }

  int operator()(const LeaveLockspaceOptions& verb) const {
    return tell(leave_lockspace(verb, socket_));
  }
  int operator()(const ChmodLockspaceOptions& verb) const {
    return tell(chmod_lockspace(verb, socket_));
  }

  int operator()(const RetainOptions& verb) const { return change(verb); }
  int operator()(const FailuresOptions& verb) const {
    using Action = FailuresOptions::Action;
    auto query = Query::connect(socket_);
    if (!query) return fail(query.error());
    const FailureCommands commands(*query, verb, options_.lockspace, socket_);
    if (verb.action == Action::show) return tell(commands.show());
    if (verb.action == Action::ticket) return tell(commands.ticket());
    if (verb.action == Action::confirm) return tell(commands.confirm());
    if (verb.action == Action::fenced) return tell(commands.fenced());
    if (verb.action == Action::recovered) return tell(commands.recovered());
    return tell(commands.list());
  }

  int operator()(const RevokeOptions& verb) const {
    return tell(revoke_grant(verb, options_.lockspace, socket_, options_.json));
  }

  int operator()(const DoctorOptions&) const {
    const Diagnosis diagnosis = check_cluster(socket_);
    print(stdout, options_.json ? json_of(diagnosis) : text_of(diagnosis));
    return static_cast<int>(diagnosis.worst());
  }

  int operator()(const ExportOptions&) const {
    auto query = Query::connect(socket_);
    const auto settings = query ? read_settings(*query) : base::error(query.error());
    if (!settings) return fail(settings.error());
    print(stdout, file_of(*settings));
    if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return kOk;
    return fail({kInternal, "the export could not be written; check that the disk has free space"});
  }
  int operator()(const RestoreOptions& verb) const {
    auto query = Query::connect(socket_);
    return query ? tell(restore(*query, verb, progress())) : fail(query.error());
  }

  // A line for programs each, asked for or not.
  int operator()(const WatchOptions& verb) const {
    const auto tell = [](const std::string& line) {
      print(stdout, line);
      return std::fflush(stdout) == 0;
    };
    auto query = Query::connect(socket_);
    if (!query) return fail(query.error());
    const auto watched = query->watch(verb, options_.lockspace, tell);
    return watched ? kOk : fail(watched.error());
  }

  int operator()(const KeysOptions& verb) const {
    using Change = KeysOptions::Change;
    if (verb.file.empty()) {
      return ask([](Query& query) { return query.key_use(); });
    }
    const auto listing = verb.change == Change::add      ? add_key(verb.file)
                         : verb.change == Change::use    ? use_key(verb.file, verb.id)
                         : verb.change == Change::remove ? remove_key(verb.file, verb.id)
                                                         : list_keys(verb.file);
    if (!listing) return fail(listing.error());
    print(stdout, options_.json ? json_of(*listing) : text_of(*listing));
    return kOk;
  }

  int operator()(const EvsJoinOptions& verb) const {
    const auto print_one = [this](const auto& event) {
      print(stdout, options_.json ? json_of(event) : text_of(event));
      std::fflush(stdout);
    };
    const auto joined = evs_join(verb, socket_, {print_one, print_one, print_one});
    return joined ? kOk : fail(joined.error());
  }
  int operator()(const EvsSendOptions& verb) const {
    const auto sent = evs_send(verb, socket_);
    return sent ? kOk : fail(sent.error());
  }
  int operator()(const EvsMembersOptions&) const {
    const auto members = evs_members(socket_, options_.json);
    if (!members) return fail(members.error());
    print(stdout, *members);
    return kOk;
  }

  int operator()(const EvsGroupsOptions&) const {
    auto query = Query::connect(socket_);
    if (!query) return fail(query.error());
    const auto processes = query->processes();
    if (!processes) return fail(processes.error());
    const auto joined = query->groups();
    if (!joined) return fail(joined.error());
    print(stdout, options_.json ? groups_json(*processes, *joined)
                                : groups_text(*processes, *joined, query->node_names()));
    return kOk;
  }

  int operator()(const KeygenOptions& verb) const {
    const auto written = write_key(verb.file);
    if (!written) return fail(written.error());
    if (options_.json) print(stdout, json_of_key_file(verb.file));
    return kOk;
  }

  int operator()(const TopOptions&) const {
    if (options_.json)
      return fail({kUsage, "top does not support --json; use ls, status or watch"});
    const auto shown = top(socket_, options_.lockspace);
    return shown ? kOk : fail(shown.error());
  }

  int operator()(const AgentSetupOptions& verb) const { return tell(set_up_agent(verb)); }
  int operator()(const SetupOptions& verb) const {
    const auto report = set_up(verb);
    return tell(report && verb.invite ? invite_founders(verb, *report) : report);
  }
  int operator()(const InviteOptions& verb) const { return tell(invite(verb)); }
  int operator()(const JoinOptions& verb) const { return tell(join(verb)); }
  int operator()(const RecoverOptions& verb) const { return tell(recover(verb, progress())); }
  int operator()(const EnableAgentsOptions& verb) const { return tell(enable_agents(verb)); }
  int operator()(const SetNodesOptions& verb) const { return tell(set_node_entries(verb)); }
  int operator()(const CorosyncConfigureOptions& verb) const {
    return tell(configure_from_corosync(verb));
  }
  int operator()(const CorosyncReloadOptions& verb) const { return tell(reload_corosync(verb)); }
  int operator()(const BanOptions& verb) const {
    return ask([&](Query& query) { return change_ban(query, verb, progress()); });
  }
  int operator()(const RaiseTokensOptions& verb) const { return change(verb); }
  int operator()(const ListAgentsOptions&) const { return ask(list_agents); }
  int operator()(const FormatOptions& verb) const {
    return ask([&](Query& query) { return manage_format(query, verb); });
  }
  int operator()(const ColdStartOptions& verb) const {
    return ask([&](Query& query) { return manage_cold_start(query, verb); });
  }
  int operator()(const MayStopOptions& verb) const {
    return ask([&](Query& query) { return check_may_stop(query, verb); });
  }
  int operator()(const GroupsOptions& verb) const { return tell(list_copies(verb, socket_)); }
  int operator()(const GiveUpOptions& verb) const {
    return ask([&](Query& query) { return give_up_copies(query, verb); });
  }
  int operator()(const CallersOptions& verb) const {
    auto query = Query::connect(socket_);
    const auto report = query ? manage_callers(*query, verb) : base::error(query.error());
    if (report && !options_.json) {
      for (const std::string& remark : report->remarks) print(stderr, remark + "\n");
    }
    return tell(report);
  }
  int operator()(const RotateKeyOptions&) const {
    return ask([this](Query& query) { return rotate_key(query, progress()); });
  }
  int operator()(const ImportOptions& verb) const {
    const auto report = import_corosync(verb);
    if (!report || options_.json || !verb.output.empty()) return tell(report);
    print(stdout, report->configuration);
    std::fflush(stdout);
    print(stderr, text_of(*report));
    return kOk;
  }

 private:
  template <typename Report>
  int tell(const base::Result<Report, Failure>& report) const {
    if (!report) return fail(report.error());
    print(stdout, options_.json ? json_of(*report) : text_of(*report));
    return kOk;
  }

  HoldPlace place(const base::Range& range) const { return {socket_, options_.lockspace, range}; }

  int ask_holder(const auto& verb, KeeperRequest request) const {
    const auto answer = ask_keeper(verb.name, place(verb.range), std::move(request), verb.detached);
    if (!answer) return fail(answer.error());
    print_held(verb.name, *answer);
    return kOk;
  }

  void print_held(const std::string& name, const KeeperAnswer& answer) const {
    print(stdout, options_.json ? json_of_held(name, answer) : text_of_held(answer));
  }

  Progress progress() const {
    return [this](const std::string& text) {
      if (!options_.json) print(stderr, text + " ...\n");
    };
  }

  template <typename Change>
  int change(const Change& wanted) const {
    auto query = Query::connect(socket_);
    return query ? tell(apply_change(*query, wanted, progress())) : fail(query.error());
  }

  template <typename Question>
  int ask(Question question) const {
    auto query = Query::connect(socket_);
    if (!query) return fail(query.error());
    const auto answer = question(*query);
    if (!answer) return fail(answer.error());
    print(stdout, options_.json ? json_of(*answer) : text_of(*answer));
    return kOk;
  }

  int fail(const Failure& failure) const {
    if (failure.message.empty()) return failure.exit_code;  // Nothing is to be said.
    print(stderr, options_.json ? json_of(failure) : "lockctl: " + failure.message + "\n");
    return failure.exit_code;
  }

  const Options& options_;
  std::string socket_;
};

}  // namespace
}  // namespace tools::lockctl

int main(int argc, char** argv) {
  using namespace tools::lockctl;
  if (argc > 1 && std::string_view(argv[1]) == "complete") return complete({argv + 2, argv + argc});
  const auto options = parse_options(argc, argv);
  if (!options) {
    print(options.error().exit_code == kOk ? stdout : stderr, options.error().text + "\n");
    return options.error().exit_code;
  }
  return std::visit(Main(*options), options->verb);
}
