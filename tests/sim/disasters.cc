// An administrator restores all nodes from snapshots, or runs `lockctl recover`, often by mistake.
// The clients and their resources live on, so the lock checker judges both sides of the disaster.
#include <algorithm>
#include <chrono>
#include <set>

#include "base/mutant.h"
#include "lockd/clients/queries/outsiders.h"
#include "tests/sim/world.h"

namespace sim {

namespace {

using std::chrono::milliseconds;

constexpr Duration kDisasterStep = milliseconds(100);  // No machine is back sooner.
constexpr Duration kListenFor = milliseconds(600);     // Simulated notices are more frequent.
constexpr std::uint64_t kEpochOffset = 1'000'000;

lockd::SurvivorView view_of(const Machine& machine, Duration now) {
  const lockd::Replica& replica = machine.daemon().replica();
  lockd::SurvivorView view;
  view.has_majority = replica.table() != nullptr;
  const lockd::MembersStatus members = replica.members();
  for (const lockd::Disk& disk : members.disks) {
    if (has_disk(*members.in_force, disk)) view.voters_in_ring.insert(disk.node);
  }
  view.outsiders = lockd::list_outsiders(machine.clock().at(now), replica);
  return view;
}

bool has_full_record(const Machine& machine, Duration now, std::size_t nodes_present) {
  const auto& record = machine.disk().record();
  if (!machine.running() || !record || record->attempts.empty()) return false;
  const lockd::ReplicaStatus status = machine.daemon().replica().status(machine.clock().at(now));
  return status.record_full && status.configuration.members.size() >= nodes_present;
}

}  // namespace

void World::continue_disaster() {
  queue_.push(now_ + kDisasterStep, Happening::disaster, 0);
  switch_on();
  if (healed_ && survivors_.empty()) return;
  if (options_.disaster == Disaster::restore) {
    restore_snapshots();
  } else if (recover_) {
    continue_recover();
  } else {
    begin_recover();
  }
}

void World::switch_off(std::size_t node) {
  gone_[node] = true;
  if (machines_[node]->running()) crash(node);
}

// The lost nodes are wiped once the new cluster exists. put_members_right() then adds them.
void World::switch_on() {
  const auto founder = std::ranges::find_if(machines_, [](const auto& machine) {
    return machine->cluster() != kCluster && machine->disk().record()->set != nullptr;
  });
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    if (!gone_[node] || (now_ < off_until_[node] && !healed_)) continue;
    if (!survivors_.empty() && !survivors_.contains(node_id(node))) {
      if (founder == machines_.end()) continue;
      machines_[node]->wipe((*founder)->cluster());
      machines_[node]->epoch_offset = (*founder)->epoch_offset;
    } else if (!survivors_.empty()) {
      machines_[node]->epoch_offset += kEpochOffset;
    }
    gone_[node] = false;
    restart(node);
  }
}

// Each machine's snapshot is taken at a different time.
void World::restore_snapshots() {
  if (const std::size_t next = snapshots_.size(); next < machines_.size()) {
    if (random_.chance(1, 2))
      snapshots_.emplace(next, Snapshot{machines_[next]->disk(), machines_[next]->saved_file});
    return;
  }
  if (!random_.chance(1, options_.has_restarts() ? 10 : 20)) return;
  if (options_.has_restarts()) {
    if (!whole() && random_.chance(7, 8)) return;  // Most restores should have a table to lose.
    calm_until_ = now_ + random_.between(Duration(0), milliseconds(4000));
  }
  say(0, "all nodes are restored from snapshots");
  coverage_.add("disaster.restored");
  for (auto& [node, snapshot] : snapshots_) {
    options_.has_restarts() ? stop_for_restore(node) : switch_off(node);
    machines_[node]->swap_disk(snapshot.disk);
    machines_[node]->epoch_offset += kEpochOffset;
    if (MUTANT("saved_table_on_disk")) machines_[node]->saved_file = snapshot.file;
  }
  snapshots_.clear();
  saved_table_checker_.disks_restored();
  hold_checker_.promise_nothing();
}

void World::begin_recover() {
  const std::size_t node = random_.below(survivors_.empty() ? serving() : machines_.size());
  const Machine& machine = *machines_[node];
  if (!machine.running() || machine.cluster() != kCluster) return;
  lockd::RecoveryCheck check;
  for (const lockd::Member& member : machine.daemon().replica().member_set()->members)
    check.votes[member.id] = member.votes;
  check.survivors = {node_id(node)};
  if (!survivors_.empty()) {
    if (random_.chance(1, 2)) check.survivors = survivors_;
  } else {
    if (machines_.size() >= 4 ? random_.chance(7, 8) : random_.chance(1, 8))
      check.survivors.insert(node_id((node + 1) % machines_.size()));
    if (now_ > 2 * options_.lease && !network_.cut() && random_.chance(1, 2)) {
      network_.mute(node);
      if (random_.chance(2, 3)) network_.cut_off(node);
    }
  }
  recover_ = {node, machine.processor(), check, now_};
}

void World::note_notice(std::size_t from, std::size_t to) {
  if (recover_ && recover_->node == to && now_ > recover_->began &&
      !recover_->check.survivors.contains(node_id(from))) {
    recover_->could_know = true;
  }
}

void World::continue_recover() {
  const RecoverCommand command = *std::exchange(recover_, std::nullopt);
  const Machine& machine = *machines_[command.node];
  if (!machine.running() || machine.paused || machine.processor() != command.daemon) return;
  const Duration listened = machine.clock().at(now_).boot - machine.clock().at(command.began).boot;
  if (const std::string why = command.check.objection(view_of(machine, now_), listened);
      !why.empty()) {
    say(command.node, "recover is refused: " + why);
    coverage_.add(survivors_.empty() ? "disaster.refused" : "disaster.second_refused");
  } else if (listened < kListenFor) {
    recover_ = command;
  } else if (command.could_know) {
    violations_.push_back({"SPLIT", "recover was accepted although another node was heard"});
  } else if (survivors_.empty() || survivors_ == command.check.survivors) {
    // A wrong list that nothing could reveal is outside the promise, so it is not carried out.
    carry_out_recover(command);
  }
}

// The administrator follows the manual if attempts in doubt have filled a record although all nodes
// are present [safety rule 20]. Any other standstill remains a violation.
bool World::recover_from_full_record() {
  if (options_.disaster != Disaster::none || !survivors_.empty()) return false;
  std::set<lockd::Epoch> attempts;  // The next record would have to hold those of all disks.
  for (const auto& machine : machines_) {
    if (!machine->disk().record()) continue;
    for (const lockd::Attempt& one : machine->disk().record()->attempts) attempts.insert(one.epoch);
  }
  if (attempts.size() < lockd::kRecordAttemptsMax) return false;
  for (std::size_t node = 0; node < serving(); ++node) {
    const Machine& machine = *machines_[node];
    if (!has_full_record(machine, now_, machines_.size())) continue;
    coverage_.add("disaster.record_full");
    carry_out_recover({node, machine.processor(), {{}, {node_id(node)}}, now_});
    queue_.push(now_ + kDisasterStep, Happening::disaster, 0);
    return true;
  }
  return false;
}

// The lost nodes grant locks until the last moment.
void World::carry_out_recover(const RecoverCommand& command) {
  say(command.node, "recovers");
  coverage_.add(survivors_.empty() ? "disaster.recovered" : "disaster.second_recovered");
  survivors_ = command.check.survivors;
  saved_table_checker_.disks_restored();
  hold_checker_.promise_nothing();
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    if (node == command.node || !survivors_.contains(node_id(node))) switch_off(node);
  }
  std::vector<lockd::ReplicaNode> listed = all_listed(options_);
  std::erase_if(listed, [&](const auto& one) { return !survivors_.contains(one.id); });
  machines_[command.node]->list(std::move(listed));
  prepare_limit_for_recover(command.node);
  if (callers_) callers_->on_recover(*machines_[command.node]);
  machines_[command.node]->recover(now_, command.check.successor_of("simulated"));
  network_.heal();
}

}  // namespace sim
