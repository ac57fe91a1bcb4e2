#include "tests/sim/aim.h"

#include <array>
#include <cstddef>

#include "base/bytes.h"
#include "base/hash.h"

namespace sim {

namespace {

constexpr std::array<std::string_view, 8> kAimedFaultNames = {
    "broken_connection", "agent_link_reset", "client_pause",
    "client_death",      "daemon_pause",     "crash",
    "partition",         "orderly_stop"};

}  // namespace

std::string_view to_string(AimedFault fault) {
  return kAimedFaultNames[static_cast<std::size_t>(fault)];
}

Aim::Aim(const RunOptions& options) : options_(options), random_(base::mix(options.seed)) {
  while (options.aimed_faults && faults_.empty()) {
    for (std::size_t i = 0; i < kAimedFaultNames.size(); ++i) {
      const auto fault = static_cast<AimedFault>(i);
      // A fault of one client leaves the rest of the run intact, so more runs can afford it.
      const bool drawn = random_.chance(fault <= AimedFault::client_pause ? 2 : 1, 4);
      if (fault == AimedFault::agent_link_reset ? options.agents > 0 : drawn)
        faults_.push_back(fault);
    }
  }
}

// Some moments come hundreds of times in a run and others once. So a moment has a good chance of a
// fault, and is then spared for a while, in which the cluster can recover.
std::optional<AimedFault> Aim::draw(std::string_view moment, Duration now, bool in_library) {
  if (faults_.empty() || base::hash_bytes(options_.seed, base::bytes_of(moment)) % 4 == 0) {
    return std::nullopt;
  }
  Duration& spared_until = spared_until_[moment];
  if (now < spared_until || !random_.chance(1, 2)) return std::nullopt;
  spared_until = now + random_.between(Duration(0), 2 * options_.lease);
  // Only a pause can come between two steps of one library call.
  if (in_library && random_.chance(1, 2)) return AimedFault::client_pause;
  return faults_[random_.below(faults_.size())];
}

}  // namespace sim
