// Random histories with ranges and retention, which tests/model/range_model.h checks. A second
// table is reloaded from images on the way, and must produce the same effects.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace model {

// Returns the history up to the first broken rule, or an empty string. `seen` counts what happened.
std::string run_range_history(std::uint64_t seed, std::uint64_t steps,
                              std::map<std::string, std::uint64_t>& seen);

}  // namespace model
