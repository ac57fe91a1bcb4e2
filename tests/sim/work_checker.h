// Checks the property STEP (testing.md): no call into a daemon does more than a fixed amount
// of work. The measure is basic blocks, so it also sees a loop that nobody has marked.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "lockd/daemon.h"
#include "tests/sim/work_counter.h"

namespace sim {

class WorkChecker {
 public:
  enum class Call : std::uint8_t { request, hang_up, timeout, events, results, sending, output };

  // A daemon whose budgets are divided by `scale` must do that much less.
  explicit WorkChecker(std::uint64_t scale) : scale_(scale) {}

  template <typename Action>
  void measure(Call call, const Action& action) {
    const std::uint64_t before = blocks_executed();
    action();
    std::uint64_t& longest = longest_.at(static_cast<std::size_t>(call));
    longest = std::max(longest, blocks_executed() - before);
  }

  // An event begins. If it is a command, end_command() follows with the number of records that it
  // has visited and of results. Its blocks must be in proportion to that.
  void begin_event() { event_began_ = blocks_executed(); }
  void end_command(std::uint64_t records);

  // This turn applies a whole backlog that is older than the token time-out, as after a pause.
  void note_ring_ignored() { ignores_ring_ = true; }

  // Judges the calls that one input has caused.
  void end_turn(const lockd::Daemon& daemon);

  const std::optional<std::string>& violation() const { return violation_; }

 private:
  std::uint64_t scale_;
  std::array<std::uint64_t, static_cast<std::size_t>(Call::output) + 1> longest_{};
  std::uint64_t grants_ = 0;  // These two are the daemon's counters at the end of the last turn.
  std::uint64_t resumed_ = 0;
  bool ignores_ring_ = false;
  std::optional<std::uint64_t> event_began_;
  std::optional<std::string> long_command_;
  std::optional<std::string> violation_;
};

}  // namespace sim
