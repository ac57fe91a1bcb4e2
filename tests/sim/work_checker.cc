#include "tests/sim/work_checker.h"

#include <utility>

#include "tests/sim/ballast.h"

namespace sim {
namespace {

// The simulator charges 12 ms for this many.
constexpr std::uint64_t kBlocksMax = 4'000'000;

// One command, such as the close of a session with 512 locks, is not scaled down.
constexpr std::uint64_t kBlocksOfCommand = 250'000;

// One result can resume a session, which visits up to a 32nd of the waits that a session may have.
constexpr std::uint64_t kBlocksOfResult = 400'000;

// Each of those waits that was granted in the session's absence also costs an answer.
constexpr std::uint64_t kBlocksPerMissedGrant = 600;
constexpr std::uint64_t kMissedGrantsMax = 2048;

// These are below the cost of a simple loop over the ballast's sessions.
constexpr std::uint64_t kBlocksOfSmallCommand = 48'000;
constexpr std::uint64_t kBlocksPerRecord = 500;

struct Limit {
  const char* name;
  std::uint64_t per_session;  // A change of the ring or a load may add this for each local one.
};

// Applying a departure visits the sessions of the nodes that have left, which can be many nodes.
constexpr std::uint64_t kBlocksPerSessionInTable = 2000;

// They are in the order of WorkChecker::Call. A time-out can replay a change of the ring.
constexpr std::array<Limit, 7> kLimits{{{"a request", 0},
                                        {"a hang-up", 0},
                                        {"a time-out", 600},
                                        {"applying events", 0},
                                        {"reporting results", 600},
                                        {"sending messages", 800},
                                        {"writing to clients", 0}}};

}  // namespace

void WorkChecker::end_command(std::uint64_t records) {
  if (!event_began_) return;
  const std::uint64_t blocks = blocks_executed() - *std::exchange(event_began_, std::nullopt);
  if (blocks <= kBlocksOfSmallCommand + kBlocksPerRecord * records) return;
  long_command_ = "a command with " + std::to_string(records) + " records executed " +
                  std::to_string(blocks) + " basic blocks";
}

void WorkChecker::end_turn(base::Instant now, const lockd::Daemon& daemon) {
  const lockd::Replica& replica = daemon.replica();
  const lockd::ReplicaStatistics& counts = replica.statistics();
  const Stage stage{replica.phase(), replica.table_version(), ring_steps_ + counts.snapshots_served,
                    daemon.clients().may_tell(now), daemon.has_dismissed_clients()};
  // The chunks that were under way are still delivered while the ring changes.
  is_loading_ = replica.phase() == lockd::ReplicaPhase::loading ||
                (is_loading_ && replica.phase() == lockd::ReplicaPhase::inactive);
  const bool is_change = std::exchange(stage_, stage) != stage || is_loading_;

  const auto& told = daemon.clients().statistics();
  const std::uint64_t grants = told.granted_told - std::exchange(grants_, told.granted_told);
  const bool has_resumed = std::exchange(resumed_, told.sessions_resumed) != told.sessions_resumed;
  const std::uint64_t result_max =
      has_resumed ? kBlocksOfResult + kBlocksPerMissedGrant * std::min(grants, kMissedGrantsMax)
                  : kBlocksOfCommand;

  const auto command = std::exchange(long_command_, std::nullopt);
  if (!is_change && !violation_) violation_ = command;
  event_began_.reset();
  for (std::size_t call = 0; call < longest_.size(); ++call) {
    const std::uint64_t blocks = std::exchange(longest_.at(call), 0);
    const bool applies = call == static_cast<std::size_t>(Call::events);
    const bool reports = call == static_cast<std::size_t>(Call::results);
    // A node that stays behind leaves the ring by design [safety rule 120].
    if (applies && std::exchange(ignores_ring_, false)) continue;
    const std::uint64_t per_session =
        applies ? kBlocksPerSessionInTable * nodes_ : kLimits.at(call).per_session;
    const std::uint64_t limit = kBlocksMax / scale_ + (reports ? result_max : kBlocksOfCommand) +
                                (is_change ? per_session * Ballast::kSessionsPerNode : 0);
    if (blocks <= limit || violation_) continue;
    violation_ = std::string(kLimits.at(call).name) + " executed " + std::to_string(blocks) +
                 " basic blocks, and the limit is " + std::to_string(limit);
  }
}

}  // namespace sim
