// Carries out the fault plan of a run (fault_plan.h) in the simulated world, and tells the checker
// of the healthy majority what happens.
#include <bit>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/world.h"

namespace sim {

using std::chrono::milliseconds;

void World::begin_plan() {
  const FaultPlan& plan = *options_.plan;
  coverage_.add("plan." + std::string(plan.name));
  coverage_.add("plan.nodes_" + std::to_string(plan.nodes()));
  if (plan.promise.witnesses != 0) coverage_.add("plan.witness");
  if (plan.votes != std::vector<std::uint8_t>(plan.nodes(), 1)) coverage_.add("plan.unequal_votes");
  for (std::size_t i = 0; i < plan.episodes.size(); ++i) {
    queue_.push(plan.episodes[i].from, Happening::episode, plan.episodes[i].node, i);
  }
  if (plan.removed != 0) queue_.push(plan.removal_at, Happening::planned_change, 0);
  if (plan.removed == 0 && plan.change_every > Duration(0)) {
    queue_.push(plan.promise.from, Happening::planned_change, 0);
  }
}

// A node that is down stays down until here, so that it starts with the time-outs of the episode.
void World::begin_episode(const Episode& episode) {
  const std::size_t node = episode.node;
  say(node, "FAULT " + episode.to_string());
  if (!healed_) coverage_.add("sick." + std::string(episode.name));
  Machine& machine = *machines_[node];
  if (episode.token_timeout != sickness_[node].episode.token_timeout) {
    if (machine.running()) crash(node);
    machine.set_token_timeout(episode.token_timeout);
  }
  sickness_[node].episode = episode;
  set_away(node, false);
  if (episode.absence != Absence::none) set_away(node, true);
}

void World::set_away(std::size_t node, bool away) {
  Sickness& sickness = sickness_[node];
  const Episode& episode = sickness.episode;
  sickness.away = away;
  ++sickness.turn;
  if (episode.absence != Absence::none && (away || !episode.relapses)) {
    const Duration mean = away ? episode.down : episode.up;
    queue_.push(now_ + random_.between(mean * 9 / 10, mean * 11 / 10), Happening::sick_turn, node,
                sickness.turn);
  }
  const Absence absence = away ? episode.absence : Absence::none;
  if (episode.absence == Absence::outage) say(node, away ? "cut off" : "connected");
  network_.faults().set(
      node, absence == Absence::outage ? LinkFault::cut_from(options_.plan->all()) : episode.links);
  gone_[node] = absence == Absence::crash || absence == Absence::stop;
  if (options_.plan->pauses_programs && node < serving()) {
    if (absence == Absence::pause) {
      pause_client(node, options_.faulty_time);
    } else {
      resume_client(node);
    }
  }
  if (absence == Absence::stop) return stop(node);
  if (absence == Absence::crash) return crash(node);
  if (absence == Absence::pause) return pause(node, options_.faulty_time);
  if (!machines_[node]->running()) restart(node);
  if (machines_[node]->paused) resume(node);
}

void World::take_turn(std::size_t node, std::uint64_t turn) {
  if (turn == sickness_[node].turn) set_away(node, !sickness_[node].away);
}

void World::judge_configuration(std::size_t node, const evs::Configuration& configuration) {
  if (configuration.kind != evs::ConfigurationKind::regular) return;
  NodeSet members = 0;
  for (const base::Processor& member : configuration.members) {
    members |= only(base::value(member.node) - 1);
  }
  majority_checker_->installed(now_, node, members);
  const Sickness& sickness = sickness_[node];
  if (sickness.episode.relapses && !sickness.away && (members & options_.plan->judged()) != 0) {
    coverage_.add("sick.relapsed");
    queue_.push(now_ + random_.between(Duration(0), sickness.episode.up), Happening::sick_turn,
                node, sickness.turn);
  }
}

void World::judge_client(Client& client) {
  const std::size_t node = client.machine();
  if (std::exchange(client.lost_a_lock, false)) {
    say(node, "a client LOSES a lock");
    majority_checker_->lost(now_, node);
  }
  if (!std::exchange(client.probe_granted, false) || !contains(options_.plan->judged(), node))
    return;
  if (const Duration gap = majority_checker_->granted(now_, node); gap > Duration(0)) {
    say(node, "grants after a GAP of " + std::to_string(gap / milliseconds(1)) + " ms");
  }
}

// The removal comes first. The other changes leave the votes alone, and so the healthy majority.
void World::change_as_planned() {
  if (healed_) return;
  const FaultPlan& plan = *options_.plan;
  const auto at = where_members_can_change();
  lockd::MemberWish change;
  change.kind = lockd::MemberWish::Kind::set_sessions;
  change.sessions = static_cast<std::uint32_t>(100 + random_.below(100));
  const bool removes = plan.removed != 0 && !removal_tried_;
  if (removes) {
    change.kind = lockd::MemberWish::Kind::remove;
    change.node = node_id(static_cast<std::size_t>(std::countr_zero(plan.removed)));
  }
  if (at && contains(plan.judged(), *at) && wish(*at, change)) {
    coverage_.add(removes ? "sick.member_removed" : "sick.members_changed");
    removal_tried_ |= removes;
  }
  const bool retry = removes && !removal_tried_;
  schedule(Happening::planned_change, retry ? milliseconds(20) : plan.change_every);
}

void World::end_plan() {
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    if (!sickness_[node].episode.name.empty()) begin_episode({"well", node});
  }
}

}  // namespace sim
