// The features and faults that a run can have, in one table: how a run gets each of them, and how
// we know that it really occurred. Focused runs draw from the table, and long runs count its pairs.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "base/random.h"
#include "tests/sim/coverage.h"
#include "tests/sim/run_options.h"

namespace sim {

// Switches on so many features and faults, drawn from those that a run of its workload can have.
void add_traits(RunOptions& options, base::Random& random, std::size_t features,
                std::size_t faults);

// Adds traits that would seldom occur together if each were drawn by itself.
void add_rare_combination(RunOptions& options, base::Random& random);

// One bit for each row of the table.
using TraitSet = std::uint64_t;

// The features and faults that occurred in the run with these counters.
TraitSet traits_met(const Coverage& coverage);

// For each possible pair, named "a+b": in how many runs both occurred. `runs` counts the runs by
// what occurred in them.
std::map<std::string, std::uint64_t> count_pairs(const std::map<TraitSet, std::uint64_t>& runs);

}  // namespace sim
