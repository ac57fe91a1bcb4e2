// The workload `groups`: programs in one group, their own faults, and their checkers.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "evs/event.h"
#include "tests/sim/coverage.h"
#include "tests/sim/evs_checker.h"
#include "tests/sim/program_host.h"
#include "tests/sim/run_options.h"

namespace sim {

class GroupPlay {
 public:
  GroupPlay(const RunOptions& options, ProgramHost& host, Coverage& coverage, bool traces);
  ~GroupPlay();

  // A daemon or an agent has sent bytes, or has ended the connection.
  void receive(std::uint64_t connection, base::Bytes bytes, bool ends);
  void installed(const base::Processor& at, const evs::Configuration& configuration);

  // The programs stop sending, and no new ones start.
  void wind_down();
  bool at_rest() const;

  // Runs the checks that need the whole run. In a settled cluster, the group must be at rest.
  void finish(bool is_settled);
  const std::optional<Violation>& violation() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sim
