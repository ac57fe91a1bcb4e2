// Daemons stop in order at any moment, alone or together, and hand their tables to their
// successors. WARM: if that is all that happens to them, no start is cold [safety rules 109 to
// 114].
#include <chrono>

#include "tests/sim/world.h"

namespace sim {

using std::chrono::milliseconds;

void World::restart_some() {
  if (healed_) return;
  run_at(now_ + random_.between(Duration(0), 2 * options_.restarts.every),
         [this] { restart_some(); });
  stop_some(random_.below(machines_.size()));
}

// The other nodes stop with `first`, shortly after it, or not at all.
void World::stop_some(std::size_t first) {
  // A node that has never been in an epoch has nothing to vouch for.
  has_been_whole_ = has_been_whole_ || whole();
  if ((!has_been_whole_ && options_.restarts.orderly) || now_ < calm_until_) return;
  constexpr Duration kSpreads[] = {milliseconds(0), milliseconds(0), milliseconds(3),
                                   milliseconds(30), milliseconds(500)};
  const auto draw = [&](Duration most) { return random_.between(Duration(0), most); };
  const Duration spread = kSpreads[random_.below(std::size(kSpreads))];
  const Duration patience =
      random_.chance(1, 3) ? Duration::max() : kSpreads[random_.below(std::size(kSpreads))];
  const bool all = random_.chance(1, 2);
  coverage_.add(all ? "restarts.of_all" : "restarts.of_some");
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    if (node != first && !all && random_.chance(2, 3)) continue;
    const Duration signal = patience == Duration::max() ? patience : draw(patience);
    run_at(now_ + (node == first ? Duration(0) : draw(spread)),
           [this, node, signal] { stop_in_order(node, signal); });
  }
}

void World::stop_in_order(std::size_t node, Duration second_signal_after) {
  const Machine& machine = *machines_[node];
  if (healed_ || !machine.running() || machine.paused) return;
  const base::Processor daemon = machine.processor();
  if (second_signal_after == Duration(0)) return leave(node);
  stop(node);
  if (second_signal_after == Duration::max()) return;
  run_at(now_ + second_signal_after, [this, node, daemon] {
    const Machine& same = *machines_[node];
    if (same.running() && !same.paused && same.processor() == daemon) leave(node);
  });
}

void World::spoil_saved_table(std::size_t node) {
  std::optional<Machine::SavedFile>& file = machines_[node]->saved_file;
  if (!file || !options_.has_restarts() || options_.restarts.orderly || !random_.chance(1, 8))
    return;
  const std::size_t at = random_.below(file->bytes.size());
  if (random_.chance(1, 4)) {
    coverage_.add("restarts.reboot");
    machines_[node]->reboot();
  } else if (random_.chance(1, 4)) {
    coverage_.add("restarts.file_cut");
    file->bytes.resize(at);
  } else {
    coverage_.add("restarts.file_damaged");
    file->bytes[at] ^= static_cast<std::byte>(1U << random_.below(8));
  }
}

// Only the volumes are rolled back, so the files in memory stay. A snapshot may have been taken
// after the stop, and its machine may stay off until the others have started cold.
void World::stop_for_restore(std::size_t node) {
  Machine& machine = *machines_[node];
  if (machine.running() && !machine.paused && random_.chance(3, 4)) leave(node);
  switch_off(node);
  if (!random_.chance(1, 3)) return;
  snapshots_.at(node) = {machine.disk(), machine.saved_file};
  if (random_.chance(1, 2))
    off_until_[node] = calm_until_ - random_.between(Duration(0), milliseconds(500));
}

void World::watch_restarts(std::size_t node) {
  const Machine& machine = *machines_[node];
  const lockd::Replica& replica = machine.daemon().replica();
  if (replica.last_table() != nullptr) saved_table_checker_.has_table(machine.processor());
  // A daemon applies its backlog before it decides whether to save.
  if (options_.restarts.orderly && has_been_whole_ && !replica.must_finish() && machine.leaving() &&
      !machine.has_backlog() && replica.last_table() != nullptr) {
    saved_table_checker_.relies_on_others(machine.processor(), machine.node().regular().members,
                                          machines_.size());
  }
  if (healed_ || options_.restarts.orderly || now_ < calm_until_) return;
  const auto cold = replica.cold_start(machine.clock().at(now_));
  if (cold && cold->table_wait_left > Duration(0) &&
      awaited_table_.insert(machine.processor()).second && random_.chance(1, 8)) {
    strand(node, cold->left + random_.between(milliseconds(300), milliseconds(1000)));
  }
}

// The node has begun to count the cold wait. It misses the next epochs, and returns when their
// table is lost as well [safety rule 115].
void World::strand(std::size_t node, Duration length) {
  coverage_.add("restarts.stranded");
  calm_until_ = now_ + length + milliseconds(500);
  pause(node, length);
  run_at(now_ + length - milliseconds(1), [this, node] {
    for (const std::size_t other : running()) {
      if (other != node && !healed_) crash(other);
    }
  });
}

void World::check_warm(const lockd::Activate& activate) {
  if (options_.restarts.orderly && has_been_whole_ && !activate.donor)
    violations_.push_back(
        {"WARM", "the cluster starts cold, although all daemons stopped in order"});
}

}  // namespace sim
