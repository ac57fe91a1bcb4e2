// Decides at which rare moments (base/moment.h) a run has a fault, and which one. The world carries
// the faults out (aimed_faults.cc).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/time.h"
#include "tests/sim/run_options.h"

namespace sim {

enum class AimedFault : std::uint8_t {
  broken_connection,
  agent_link_reset,
  client_pause,
  client_death,
  daemon_pause,
  crash,
  partition,
  orderly_stop,
};

std::string_view to_string(AimedFault fault);

class Aim {
 public:
  // A run aims only some kinds of faults, and only at some moments.
  explicit Aim(const RunOptions& options);

  // The fault for a moment that is reached now, if it gets one.
  std::optional<AimedFault> draw(std::string_view moment, Duration now, bool in_library);

 private:
  const RunOptions& options_;
  base::Random random_;
  std::vector<AimedFault> faults_;
  std::map<std::string_view, Duration> spared_until_;
};

}  // namespace sim
