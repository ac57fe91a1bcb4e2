#include "tests/sim/caller_play.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace sim {
namespace {

using lockd::web::gateway::CallId;
using lockd::web::gateway::ClusterTokens;
using std::chrono::microseconds;
using std::chrono::milliseconds;

constexpr std::size_t kCommandsMax = 3;
constexpr Duration kCommandWait = milliseconds(3000);
constexpr Duration kServerStep = milliseconds(10);

// The two leases are measured on the slowest clock.
Duration bound_of(const RunOptions& options) {
  const Duration leases = 2 * options.node_lease_max();
  return leases + leases / 1000 * (options.drift_max() / 1000 + 1);
}

}  // namespace

CallerPlay::CallerPlay(const RunOptions& options,
                       const std::vector<std::unique_ptr<Machine>>& machines, ProgramHost& host,
                       Submit submit, Coverage& coverage, std::vector<Violation>& violations)
    : options_(options),
      machines_(machines),
      host_(host),
      submit_(std::move(submit)),
      coverage_(coverage),
      random_(options.seed ^ 0x63616c6c657273U),
      checker_(bound_of(options), violations),
      servers_(machines.size()) {
  host_.run_at(host_.now(), [this] { begin_command(); });
  for (std::size_t node = 0; node < servers_.size(); ++node) {
    servers_[node].queried_at = host_.now();
    host_.run_at(host_.now(), [this, node] { serve(node); });
  }
}

void CallerPlay::on_recover(const Machine& machine) {
  checker_.survived(machine.cluster(), machine.disk().record()->last_active.number);
}

bool CallerPlay::answers(std::size_t node) const {
  return machines_[node]->running() && !machines_[node]->paused && !machines_[node]->leaving();
}

CallerChecker::Place CallerPlay::place(std::size_t node) const {
  const Machine& machine = *machines_[node];
  return {host_.now(), machine.cluster(),
          machine.running() ? machine.daemon().replica().own_cluster().epoch : 0};
}

// ---- Commands ----

void CallerPlay::begin_command() {
  if (has_stopped_) return;
  host_.run_at(host_.now() + random_.between(Duration(0), milliseconds(400)),
               [this] { begin_command(); });
  const std::size_t node = random_.below(machines_.size());
  if (commands_ == kCommandsMax || !answers(node)) return;
  ++commands_;
  const auto command =
      std::make_shared<Command>(Command{node, machines_[node]->processor(), host_.now(),
                                        milliseconds(random_.chance(1, 3) ? 800 : 20)});
  command->core.emplace(clock(node), draw_plan(*command));
  continue_command(command);
}

lockd::CallerPlan CallerPlay::draw_plan(Command& command) {
  const std::string caller = random_.chance(3, 4) ? "billing" : "cron";
  if (drawn_.empty() || random_.chance(1, 2)) {
    const auto draw_token = [this, caller] {
      base::CallerToken& token = drawn_.emplace_back(base::CallerToken{caller});
      token.hash[2] = static_cast<std::byte>(drawn_.size() >> 8U);
      token.hash[3] = static_cast<std::byte>(drawn_.size());
      return token.hash;
    };
    return lockd::plan_addition(caller, draw_token, [this] {
      return base::ApiAuthority{std::to_string(random_.u64()), "key"};
    });
  }
  if (random_.chance(1, 6)) {
    command.is_restore = true;
    checker_.restored(export_);
    return lockd::plan_restore(export_);
  }
  const base::CallerToken& any = drawn_[random_.below(drawn_.size())];
  if (random_.chance(3, 4)) command.whole_caller = caller;
  auto plan = command.whole_caller.empty() ? lockd::plan_removal(any.caller, any.id())
                                           : lockd::plan_removal(caller, "");
  return [this, plan = std::move(plan), is_first = true](const base::LockApi& api) mutable {
    auto change = plan(api);
    if (change && std::exchange(is_first, false)) checker_.selected(change->removed);
    return change;
  };
}

void CallerPlay::continue_command(const std::shared_ptr<Command>& command) {
  const std::size_t node = command->node;
  const Machine& machine = *machines_[node];
  lockd::CallerCommand& core = *command->core;
  if (has_stopped_ || !machine.running() || machine.processor() != command->daemon ||
      host_.now() > command->began + kCommandWait) {
    if (core.has_asked()) coverage_.add("callers.command_interrupted");
    --commands_;
    return;
  }
  if (answers(node) && core.request() != nullptr) {
    const auto answer = submit_(node, *core.request());
    if (answer.outcome == liblock::protocol::ChangeOutcome::refused)
      coverage_.add("callers.change_refused");
    core.on_answer(answer);
  } else if (answers(node)) {
    core.on_list(clock(node), machine.daemon().list_callers(clock(node)));
  }
  if (!core.result()) {
    return host_.run_at(host_.now() + random_.between(milliseconds(1), command->pace),
                        [this, command] { continue_command(command); });
  }
  --commands_;
  if (*core.result()) end_command(*command, **core.result());
}

void CallerPlay::end_command(const Command& command, const lockd::CallerCommand::Success& success) {
  const base::LockApiChange& change = success.change;
  const CallerChecker::Place here = place(command.node);
  std::string text = "has succeeded in epoch " + std::to_string(here.epoch) + ":";
  for (const base::CallerToken& token : change.added) text += " +" + token.id();
  for (const base::CallerToken& token : change.removed) text += " -" + token.id();
  host_.trace("command at node", command.node, text);
  if (command.is_restore) {
    if (success.has_changed) coverage_.add("callers.restored");
  } else if (!change.added.empty()) {
    coverage_.add("callers.added");
    checker_.printed(change.added.front(), success.api.authorities.front().certificate, here);
    if (random_.chance(1, 8)) export_ = success.api.tokens;
  } else {
    coverage_.add("callers.removed");
    checker_.removed(change.removed, here);
    checker_.removed_caller(command.whole_caller, command.began, here);
  }
}

// ---- Servers ----

void CallerPlay::serve(std::size_t node) {
  host_.run_at(host_.now() + random_.between(kServerStep / 2, kServerStep * 2),
               [this, node] { serve(node); });
  Server& server = servers_[node];
  if (!drawn_.empty() && random_.chance(1, 2)) {
    const std::size_t back = random_.below(
        std::min<std::size_t>(drawn_.size(), random_.chance(1, 2) ? 2 : drawn_.size()));
    const base::TokenHash& hash = drawn_[drawn_.size() - 1 - back].hash;
    const CallId call{++calls_};
    server.calls.emplace(call, std::pair(hash, place(node)));
    server.tokens.ask(clock(node), call, hash);
  }
  server.tokens.handle_timeout(clock(node));
  judge(node);
  if (server.queried_at &&
      (server.tokens.is_waiting() || host_.now() - *server.queried_at >= server.lease / 4))
    query(node);
}

// A server's thread can be held up between any two of its steps.
Duration CallerPlay::draw_delay() {
  return random_.chance(1, 60) ? random_.between(Duration(0), 3 * options_.lease)
                               : microseconds(50);
}

void CallerPlay::query(std::size_t node) {
  servers_[node].queried_at.reset();
  const Instant sent = clock(node);
  host_.run_at(host_.now() + draw_delay(), [this, node, sent] {
    liblock::protocol::CallerList list;
    if (answers(node)) list = machines_[node]->daemon().list_callers(clock(node));
    if (list.age) checker_.active(*machines_[node]->daemon().replica().member_set());
    host_.run_at(host_.now() + draw_delay(), [this, node, sent, list] {
      Server& server = servers_[node];
      server.tokens.on_list(clock(node), sent, list);
      server.queried_at = host_.now();
      server.lease = list.lease;
      judge(node);
    });
  });
}

void CallerPlay::judge(std::size_t node) {
  using Verdict = ClusterTokens::Decision::Kind;
  Server& server = servers_[node];
  while (const auto decision = server.tokens.poll_decision()) {
    auto [hash, request] = server.calls.at(decision->call);
    server.calls.erase(decision->call);
    server.tokens.end(decision->call);
    coverage_.add(decision->kind == Verdict::accepted  ? "callers.accepted"
                  : decision->kind == Verdict::refused ? "callers.refused"
                                                       : "callers.unavailable");
    request.cluster = machines_[node]->cluster();
    if (decision->kind != Verdict::unavailable)
      checker_.answered(hash, request, decision->kind == Verdict::accepted);
  }
}

}  // namespace sim
