// The files of the minimum holds in the simulated world, their faults, and what the checker learns.
#include <algorithm>
#include <chrono>
#include <ranges>
#include <set>
#include <utility>

#include "lockd/replica/hold_log.h"
#include "tests/sim/world.h"

namespace sim {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

std::set<base::SessionId> holds_in(const lockd::State& table) {
  return std::views::keys(table.minimum_holds().all()) | std::ranges::to<std::set>();
}

std::set<base::SessionId> holds_on(const Disk& disk) {
  lockd::HoldLog log(0, 0);
  log.read(disk.hold_files(), {}, {});
  return std::views::keys(log.holds()) | std::ranges::to<std::set>();
}

HoldChecker::Voter voter_with(const Disk& disk, base::NodeId node, const lockd::MemberSet& set) {
  const lockd::Disk voter{node, disk.record()->store};
  return {votes_of(set, {&voter, 1}), holds_on(disk), disk.holds_damaged, disk.clock_ahead,
          disk.clock_back};
}

}  // namespace

void World::on_hold_write(std::size_t node, std::uint64_t number) {
  coverage_.add("holds.writes");
  if (options_.workload == Workload::holds) temptation_ = 20;
  Duration takes = holds_random_.between(microseconds(100), milliseconds(5));
  if (options_.slow_disks && (options_.sluggish_disks || holds_random_.chance(1, 3)))
    takes = holds_random_.between(milliseconds(5), milliseconds(1500));
  disks_idle_from_ = std::max(disks_idle_from_, now_ + takes);
  queue_.push(now_ + takes, Happening::holds_written, node, number);
}

// Some failures outlast the wait of a request. A change of members matters if one disk is outdated.
void World::end_hold_write(std::size_t node, std::uint64_t number) {
  constexpr Duration kRetryPause = milliseconds(200);
  Duration& fails_until = holds_fail_until_[node];
  if (options_.disk_errors && now_ >= fails_until && holds_random_.chance(1, 12))
    fails_until = now_ + holds_random_.between(milliseconds(1), milliseconds(8000));
  const bool is_broken = options_.workload == Workload::holds &&
                         options_.change_every > Duration(0) && node == options_.seed % 4;
  if (healed_ || (now_ >= fails_until && !is_broken)) {
    machines_[node]->holds_written(now_, number);
  } else if (machines_[node]->holds_failed(number)) {
    coverage_.add("holds.write_failed");
    queue_.push(now_ + kRetryPause, Happening::holds_written, node, number);
  }
}

void World::damage_holds(std::size_t node) {
  if (!options_.damages_holds || !holds_random_.chance(1, 8)) return;
  say(node, "a file of holds is damaged");
  coverage_.add("holds.file_damaged");
  machines_[node]->damage_holds(now_, holds_random_);
}

// A ring has no quorum from the moment at which one of its members is out of reach.
bool World::has_quorum() const {
  const auto works = [&](std::size_t node) {
    const Machine& machine = *machines_[node];
    return machine.running() && !machine.paused &&
           machine.node().state() == evs::NodeState::operational;
  };
  return std::ranges::any_of(running(), [&](std::size_t node) {
    const evs::Configuration& ring = machines_[node]->node().regular();
    return machines_[node]->daemon().replica().table() != nullptr &&
           std::ranges::all_of(ring.members, [&](const base::Processor& member) {
             const std::size_t other = base::value(member.node) - 1;
             return works(other) && machines_[other]->node().regular().id == ring.id &&
                    (other == node ||
                     (network_.connected(node, other) && network_.connected(other, node)));
           });
  });
}

// The member set that the epoch begins with has a majority in the ring, and so has its predecessor.
void World::note_restoration(const std::vector<base::Processor>& members,
                             const lockd::Activate& activate, std::uint64_t epoch) {
  const lockd::State* table = machines_[acting_]->daemon().replica().last_table();
  const bool continues = table != nullptr && table->hold_storage().is_restoring();
  const bool restores = !activate.donor || activate.is_restart || continues;
  if (!restores || !restoring_epochs_.insert(epoch).second) return;
  std::vector<HoldChecker::Voter> voters;
  for (const base::Processor& member : members) {
    const Disk& disk = machines_[base::value(member.node) - 1]->disk();
    voters.push_back(voter_with(disk, member.node, activate.set));
  }
  hold_checker_.restores(now_, voters, votes_of(activate.set));
}

void World::check_hold_disks(const lockd::MemberSet& set) {
  std::vector<HoldChecker::Voter> voters;
  for (const lockd::Member& member : set.members) {
    const std::size_t node = base::value(member.id) - 1;
    if (node < machines_.size() && machines_[node]->disk().record())
      voters.push_back(voter_with(machines_[node]->disk(), member.id, set));
  }
  hold_checker_.disks_have(now_, voters, votes_of(set));
}

void World::read_hold_changes(const lockd::Command::Body& command, const lockd::State& state,
                              const lockd::Effects& effects, Applied& applied) {
  const bool restores = std::holds_alternative<lockd::RestoreHolds>(command);
  const bool ticks = std::holds_alternative<lockd::HoldTick>(command);
  const auto* revoke = std::get_if<lockd::Revoke>(&command);
  for (const lockd::Effect& effect : effects) {
    const auto* changed = std::get_if<lockd::HoldChanged>(&effect);
    if (changed == nullptr) continue;
    const lockd::MinimumHold* hold = state.minimum_holds().find(changed->hold);
    const dlm::LockName name{changed->hold, lockd::MinimumHold::kRequest};
    if (applied.hold) {
      hold_checker_.began(now_, changed->hold, applied.hold->request,
                          milliseconds(hold->milliseconds_left));
    } else if (revoke != nullptr) {
      hold_checker_.ended_by_request(changed->hold, {revoke->request.session, revoke->request.id});
    } else if (!ticks) {
      applied.adjusted_holds.push_back(name);
    }
    if (hold == nullptr && (ticks || restores)) hold_checker_.expired(now_, changed->hold);
    if (restores) {
      coverage_.add(state.cold() ? "holds.restored" : "holds.times_restored");
      houses_.erase(changed->hold);
    }
  }
}

void World::read_hold_answers(const lockd::State& state, const lockd::Effects& effects) {
  const lockd::MemberSet& members = *state.membership()->in_force;
  bool looks_at_disks = std::exchange(hold_members_, members.id) != members.id;
  const auto answer = [&](base::SessionId session, base::RequestId request, lockd::Status status) {
    if (status == lockd::Status::not_stored) coverage_.add("holds.not_stored");
    if (status != lockd::Status::done && status != lockd::Status::not_stored) return;
    looks_at_disks |=
        hold_checker_.answered({session, request}, status == lockd::Status::done, holds_in(state));
  };
  for (const lockd::Effect& effect : effects) {
    if (const auto* replied = std::get_if<lockd::Replied>(&effect))
      answer(replied->session, replied->reply.request, replied->reply.status);
    const auto* changed = std::get_if<lockd::HttpChanged>(&effect);
    const auto* http = changed != nullptr ? state.http_sessions().find(changed->id) : nullptr;
    if (http == nullptr || (ballast_ && ballast_->owns(changed->id))) continue;
    for (const auto& [lock, request] : http->requests) {
      if (request.kept) answer(changed->id, lock, request.hold_status);
    }
  }
  if (looks_at_disks) check_hold_disks(members);
}

// Only the first node that applies a command shows the present state of the cluster.
void World::check_holds(const lockd::Command::Body& command, const lockd::State& state,
                        const lockd::Effects& effects, Applied& applied) {
  if (!state.has(base::feature::stored_holds)) return;
  read_hold_changes(command, state, effects, applied);
  if (hold_checker_.is_idle() || applied.kind != evs::ConfigurationKind::regular ||
      applied.place <= newest_hold_place_)
    return;
  newest_hold_place_ = applied.place;
  read_hold_answers(state, effects);
  const bool is_current =
      restoring_epochs_.empty() || applied.place.epoch >= *restoring_epochs_.rbegin();
  if (is_current && !state.hold_storage().is_restoring()) hold_checker_.has(now_, holds_in(state));
  for (const base::SessionId id : holds_in(state)) {
    const auto lock = state.find_lock(id, lockd::MinimumHold::kRequest);
    const auto closed_by = state.cold_failure_of(lock->on.lockspace);
    if (closed_by && id < *closed_by && lock->granted)
      hold_checker_.report("a restored hold keeps a repair from its lock");
    if (closed_by && id < *closed_by) coverage_.add("holds.in_closed_lockspace");
  }
}

}  // namespace sim
