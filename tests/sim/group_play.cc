// This file also checks one property itself:
//
//   LIVE  After the faults, all programs reach one view of exactly the living members, receive the
//         same messages in it, and wait for nothing. The table lists only living, complete copies,
//         and a final write is confirmed at all of them.
#include "tests/sim/group_play.h"

#include <chrono>

#include "liblock/protocol/codec.h"
#include "tests/sim/group_churn.h"
#include "tests/sim/group_program.h"
#include "tests/sim/group_raw_program.h"
#include "tests/sim/group_trace.h"

namespace sim {

using std::chrono::microseconds;
using std::chrono::milliseconds;

class GroupPlay::Impl {
 public:
  Impl(const RunOptions& options, ProgramHost& host, Coverage& coverage, bool traces);

  std::optional<std::pair<ProgramIndex, const char*>> unrest() const;
  void tidy_up(const CopyRecord& listed);

  GroupRun run;
  GroupStreamChecker streams{run};
  GroupStateChecker states{run};
  GroupPromiseChecker promise{run, streams};
  std::vector<std::unique_ptr<GroupProcess>> processes;  // Timers still refer to the dead ones.
  bool is_winding_down = false;
  std::map<std::size_t, std::uint64_t> boots;  // These two are indexed by node.
  std::map<std::size_t, std::size_t> programs_before_reboot;

 private:
  void repeat(Duration mean, void (Impl::*action)());
  GroupProcess* any_running();
  group::MemberConfig draw_config();
  Duration draw_pause();
  std::size_t draw_place();
  void start_program();
  void start_member(std::size_t place, group::MemberConfig config);
  bool is_end_provable(const GroupProcess& process, const CopyRecord::Entry& entry);
  void give_up(std::uint64_t copy);
  void send();
  void fail_program();
  void split();
  void reached(GroupProcess& process, std::string_view moment);
  void hit(GroupProcess& process, std::string_view moment, AimedFault fault);

  const GroupContext context_{
      run, streams, states, promise,
      [this](GroupProcess& process, std::string_view moment) { reached(process, moment); }};
  base::Random random_{run.options.seed ^ 0x6d656d62657273u};
  Aim aim_{run.options};
  std::optional<GroupChurn> churn_;
  const bool is_varied_ = !run.options.has_churn;
  const std::size_t population_ = 2 + random_.below(is_varied_ ? 7 : 3);
  const bool is_mixed_ = is_varied_ && random_.chance(2, 3);  // Or all have a state, and rejoin.
  const bool has_tight_limits_ = is_varied_ && random_.chance(1, 3);
  const std::uint64_t aim_one_in_ = 1 + random_.below(6);
  const bool gives_up_ = random_.chance(1, 4);
  const bool has_stored_states_ = random_.chance(1, 2);

  CopyRecord record_;
  Duration final_write_at_{};
};

GroupPlay::Impl::Impl(const RunOptions& options, ProgramHost& host, Coverage& coverage, bool traces)
    : run{options, host, coverage, traces} {
  if (random_.chance(1, 3))
    run.ranking = random_.chance(1, 2) ? Ranking::constant : Ranking::arbitrary;
  const int timeout_max = !is_varied_ ? 400 : random_.chance(1, 3) ? 3000 : 1000;
  run.timeout = random_.between(milliseconds(400), milliseconds(timeout_max));
  run.state_bytes_max = random_.chance(is_varied_ ? 1 : 3, 4) ? 300 : 4000;
  if (is_varied_ && random_.chance(1, 2)) run.task_faults = random_.below(40);
  if (!options.faultless) run.troubled_until = options.faulty_time;
  host.trace("group", 0,
             "timeout_ms=" + std::to_string(run.timeout.count() / 1'000'000) +
                 " ranking=" + std::to_string(base::value(run.ranking)));
  repeat(random_.between(milliseconds(30), milliseconds(250)), &Impl::start_program);
  if (options.has_churn) {
    if (random_.chance(1, 2)) start_member(draw_place(), {.rejoins = true, .timeout = run.timeout});
    churn_.emplace(run, processes, random_.fork());
    return;
  }
  // The last criteria of the choice matter only in a quiet group.
  repeat(random_.between(milliseconds(10), milliseconds(random_.chance(1, 4) ? 1500 : 60)),
         &Impl::send);
  if (options.faultless || random_.chance(2, 3))
    repeat(random_.between(milliseconds(100), milliseconds(800)), &Impl::fail_program);
  if (!options.faultless && random_.chance(1, 2)) repeat(milliseconds(600), &Impl::split);
}

void GroupPlay::Impl::repeat(Duration mean, void (Impl::*action)()) {
  run.host.run_at(run.now() + random_.between(Duration(0), 2 * mean), [=, this] {
    if (is_winding_down) return;
    (this->*action)();
    repeat(mean, action);
  });
}

// ---- Programs ----

GroupProcess* GroupPlay::Impl::any_running() {
  std::vector<GroupProcess*> running;
  for (const auto& process : processes) {
    if (process->is_running()) running.push_back(process.get());
  }
  return running.empty() ? nullptr : running[random_.below(running.size())];
}

group::MemberConfig GroupPlay::Impl::draw_config() {
  group::MemberConfig config;
  config.has_state = !is_mixed_ || random_.chance(4, 5);
  config.has_rank = config.has_state && run.ranking != Ranking::none;
  config.rejoins = !is_mixed_ || random_.chance(2, 3);
  config.timeout = run.timeout;
  config.chunk_bytes = 100 + random_.below(400);
  config.window_bytes = 300 + random_.below(900);
  if (has_tight_limits_) {
    config.unread_bytes = 2000 + random_.below(4000);
    config.unread_bytes_max = 5 * config.unread_bytes;
  }
  return config;
}

std::size_t GroupPlay::Impl::draw_place() {
  const RunOptions& options = run.options;
  return options.agents > 0 && random_.chance(1, 3)
             ? options.nodes + random_.below(options.agents)
             : random_.below(options.nodes - (options.witness ? 1 : 0));
}

void GroupPlay::Impl::start_program() {
  const auto counts = [this](const auto& one) {
    return one->is_alive() && (is_varied_ || one->has_state());
  };
  if (std::cmp_greater_equal(std::ranges::count_if(processes, counts), population_)) return;
  const std::size_t place = draw_place();
  if (!is_mixed_ || random_.chance(3, 4)) return start_member(place, draw_config());
  processes.push_back(
      std::make_unique<GroupRawProgram>(context_, processes.size(), place, random_.fork()));
}

void GroupPlay::Impl::start_member(std::size_t place, group::MemberConfig config) {
  if (config.has_state) {
    config.is_stored = config.has_rank && has_stored_states_ && random_.chance(1, 2);
    if (gives_up_ && random_.chance(2, 3))
      config.give_up_after = random_.between(milliseconds(50), 2 * run.timeout);
  }
  processes.push_back(
      std::make_unique<GroupProgram>(context_, processes.size(), place, random_.fork(), config));
}

void GroupPlay::Impl::send() {
  GroupProcess* process = any_running();
  if (process == nullptr) return;
  for (std::uint64_t left = random_.chance(1, 8) ? 2 + random_.below(8) : 1; left > 0; --left)
    process->send();
}

// ---- Faults ----

Duration GroupPlay::Impl::draw_pause() {
  const Duration longest = random_.chance(1, 2) ? run.timeout / 4 : 2 * run.timeout;
  return std::min(run.now() + random_.between(Duration(0), longest), run.options.faulty_time);
}

void GroupPlay::Impl::fail_program() {
  GroupProcess* process = any_running();
  if (process == nullptr || !run.has_faults()) return;
  if (random_.chance(1, 2)) process->send();
  switch (random_.below(5)) {
    case 0:
      return process->exit();
    case 1:
      return process->leave();
    case 2:
      return process->break_connection();
    case 3:
      return process->stop(draw_pause());
    default:
      return process->stall(draw_pause());
  }
}

// Many random partitions leave all members on one side.
void GroupPlay::Impl::split() {
  if (const GroupProcess* process = any_running())
    run.host.aim_at(process->place(), "group_member", AimedFault::partition);
}

void GroupPlay::Impl::reached(GroupProcess& process, std::string_view moment) {
  if (churn_) return churn_->reached(process, moment);
  const auto delay = [this] {
    return random_.between(Duration(0), microseconds(random_.chance(1, 2) ? 100 : 5000));
  };
  // Messages matter most while a choice or a transfer is under way.
  if (!is_winding_down && random_.chance(1, 16))
    run.host.run_at(run.now() + delay(), [this] { send(); });
  if (!run.has_faults() || !random_.chance(1, aim_one_in_)) return;
  if (const auto fault = aim_.draw(moment, run.now(), false))
    run.host.run_at(run.now() + delay(), [=, this, &process] { hit(process, moment, *fault); });
}

void GroupPlay::Impl::hit(GroupProcess& process, std::string_view moment, AimedFault fault) {
  if (!run.has_faults() || !process.is_running()) return;
  if (fault == AimedFault::broken_connection) {
    process.break_connection();
  } else if (fault == AimedFault::client_pause) {
    process.stop(draw_pause());
  } else if (fault != AimedFault::client_death) {
    return run.host.aim_at(process.place(), moment, fault);
  } else if (random_.chance(1, 3)) {
    process.leave();
  } else {
    process.exit();
  }
  run.coverage.add("aimed." + std::string(moment) + "." + std::string(to_string(fault)));
}

// ---- The end of the run ----

bool GroupPlay::Impl::is_end_provable(const GroupProcess& process, const CopyRecord::Entry& entry) {
  const RunOptions& options = run.options;
  if (!process.rejoins()) return true;
  if (process.index() >= programs_before_reboot[process.place()]) return process.has_left_note();
  // The id of a machine includes that of its disk.
  return entry.has_host && !options.changes() && !options.disk_loss;
}

void GroupPlay::Impl::give_up(std::uint64_t copy) {
  const auto socket = run.host.connect_program(0);
  if (!socket) return;
  promise.administrator_gives_up(copy);
  base::Buffer bytes;
  liblock::protocol::encode(liblock::protocol::Hello{}, bytes);
  liblock::protocol::encode(liblock::protocol::GiveUpCopies{1, kSimulatedGroup, copy}, bytes);
  run.host.send_from_program(*socket, std::move(bytes));
  run.host.run_at(run.now() + milliseconds(50),
                  [=, this] { run.host.disconnect_program(*socket); });
}

void GroupPlay::Impl::tidy_up(const CopyRecord& listed) {
  record_ = listed;
  for (const CopyRecord::Entry& entry : record_.entries) {
    const GroupProcess& process = *processes[*promise.owner_of(entry.copy)];
    if (!process.is_alive() && !is_end_provable(process, entry)) give_up(entry.copy);
  }
  if (final_write_at_ <= run.troubled_until) run.final_write.reset();
  if (run.final_write || !is_winding_down || unrest()) return;
  const auto can_write = [](const auto& one) { return one->is_alive() && one->has_state(); };
  if (const auto writer = std::ranges::find_if(processes, can_write); writer != processes.end()) {
    final_write_at_ = run.now();
    return (*writer)->send_final_write();
  }
  group::MemberConfig config;
  while (!config.has_state) config = draw_config();
  run.count("final_newcomer");
  start_member(draw_place(), config);
}

std::optional<std::pair<ProgramIndex, const char*>> GroupPlay::Impl::unrest() const {
  std::vector<const GroupStream*> members;
  for (const auto& process : processes) {
    if (!process->is_alive()) continue;
    if (const char* why = process->unrest()) return std::pair(process->index(), why);
    if (process->stream()->enters) members.push_back(process->stream());
  }
  const GroupStream* first = nullptr;
  for (const GroupStream* member : members) {
    if (member->views.empty()) continue;  // It is a raw program.
    if (first == nullptr) first = member;
    const group::View& view = *member->views.back();
    const auto is_listed = [&](const GroupStream* one) {
      return find_peer(view, one->peer.id) != nullptr;
    };
    if (view.members.size() != members.size() || !std::ranges::all_of(members, is_listed))
      return std::pair(member->program, "has a view that does not list the living members");
    if (view.id != first->views.back()->id || member->in_view != first->in_view)
      return std::pair(member->program, "has not received the same as the others");
    const bool needs_grant = (!record_.entries.empty() || promise.has_keeper()) &&
                             member->peer.role != base::MemberRole::stateless;
    if (needs_grant && member->grant_of(member->entries.back().key_view) == nullptr)
      return std::pair(member->program, "has no grant");
  }
  for (const CopyRecord::Entry& entry : record_.entries) {
    const ProgramIndex program = *promise.owner_of(entry.copy);
    if (!processes[program]->is_alive()) return std::pair(program, "is dead, but still listed");
    if (entry.complete_in != record_.generation)
      return std::pair(program, "is not listed as complete");
  }
  return std::nullopt;
}

GroupPlay::GroupPlay(const RunOptions& options, ProgramHost& host, Coverage& coverage, bool traces)
    : impl_(std::make_unique<Impl>(options, host, coverage, traces)) {}

GroupPlay::~GroupPlay() = default;

void GroupPlay::receive(std::uint64_t connection, base::Bytes bytes, bool ends) {
  impl_->run.host.run_at(impl_->run.now() + microseconds(20),
                         [=, this, copy = base::Buffer(bytes.begin(), bytes.end())] {
                           for (const auto& process : impl_->processes) {
                             if (process->socket() == connection)
                               return process->receive(copy, ends);
                           }
                         });
}

void GroupPlay::installed(const base::Processor& at, const evs::Configuration& configuration) {
  impl_->streams.installed(at, configuration);
  impl_->run.troubled_until = std::max(impl_->run.troubled_until, impl_->run.now());
}

void GroupPlay::pass_note(std::uint64_t connection, NoteFiles::Descriptor note) {
  for (const auto& process : impl_->processes) {
    if (process->socket() == connection) return process->pass_note(std::move(note));
  }
}

void GroupPlay::activated(std::uint64_t epoch, std::optional<std::uint64_t> donor) {
  impl_->promise.activated(epoch, donor);
}

void GroupPlay::applied(const OrderedCopies& command) {
  if (impl_->run.traces) impl_->run.host.trace("table", 0, trace_text(command));
  impl_->promise.applied(command);
}

void GroupPlay::started(std::size_t node, std::uint64_t boot) {
  if (std::exchange(impl_->boots.try_emplace(node, boot).first->second, boot) == boot) return;
  impl_->run.count("reboots");
  impl_->programs_before_reboot[node] = impl_->processes.size();
  for (const auto& process : impl_->processes) {
    if (process->place() == node && process->is_alive()) process->exit();
  }
}

void GroupPlay::tidy_up(const CopyRecord& record) {
  impl_->tidy_up(record);
}

void GroupPlay::wind_down() {
  impl_->is_winding_down = true;
}

bool GroupPlay::at_rest() const {
  return impl_->run.final_write && !impl_->unrest();
}

void GroupPlay::finish(bool is_settled) {
  if (violation()) return;
  const auto unrest = impl_->unrest();
  std::set<const GroupStream*> resting;
  for (const auto& process : impl_->processes) {
    if (is_settled && !unrest && process->is_alive()) resting.insert(process->stream());
  }
  impl_->streams.finish(resting);
  impl_->promise.finish(is_settled);
  if (is_settled && unrest) impl_->run.report("LIVE", unrest->first, unrest->second);
}

const std::optional<Violation>& GroupPlay::violation() const {
  return impl_->run.violation;
}

}  // namespace sim
