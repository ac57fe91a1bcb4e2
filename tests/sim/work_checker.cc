#include "tests/sim/work_checker.h"

#include <utility>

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

// They are in the order of WorkChecker::Call.
constexpr std::array kCallNames{"a request",         "a hang-up",         "a time-out",
                                "applying events",   "reporting results", "sending messages",
                                "writing to clients"};

}  // namespace

void WorkChecker::end_command(std::uint64_t records) {
  if (!event_began_) return;
  const std::uint64_t blocks = blocks_executed() - *std::exchange(event_began_, std::nullopt);
  if (blocks <= kBlocksOfSmallCommand + kBlocksPerRecord * records) return;
  long_command_ = "a command with " + std::to_string(records) + " records executed " +
                  std::to_string(blocks) + " basic blocks";
}

void WorkChecker::end_turn(const lockd::Daemon& daemon) {
  const auto& told = daemon.clients().statistics();
  const std::uint64_t grants = told.granted_told - std::exchange(grants_, told.granted_told);
  const bool has_resumed = std::exchange(resumed_, told.sessions_resumed) != told.sessions_resumed;
  const std::uint64_t result_max =
      has_resumed ? kBlocksOfResult + kBlocksPerMissedGrant * std::min(grants, kMissedGrantsMax)
                  : kBlocksOfCommand;

  const auto command = std::exchange(long_command_, std::nullopt);
  if (!violation_) violation_ = command;
  event_began_.reset();
  for (std::size_t call = 0; call < longest_.size(); ++call) {
    const std::uint64_t blocks = std::exchange(longest_.at(call), 0);
    const bool applies = call == static_cast<std::size_t>(Call::events);
    const bool reports = call == static_cast<std::size_t>(Call::results);
    // A node that stays behind leaves the ring by design [safety rule 120].
    if (applies && std::exchange(ignores_ring_, false)) continue;
    const std::uint64_t limit = kBlocksMax / scale_ + (reports ? result_max : kBlocksOfCommand);
    if (blocks <= limit || violation_) continue;
    violation_ = std::string(kCallNames.at(call)) + " executed " + std::to_string(blocks) +
                 " basic blocks, and the limit is " + std::to_string(limit);
  }
}

}  // namespace sim
