#include "tests/sim/work_counter.h"

#include <cstdint>

namespace {

std::uint64_t blocks = 0;

}  // namespace

// The compiler inserts a call of this function into each basic block.
// NOLINTNEXTLINE(bugprone-reserved-identifier, readability-identifier-naming)
extern "C" void __sanitizer_cov_trace_pc() {
  ++blocks;
}

namespace sim {

std::uint64_t blocks_executed() {
  return blocks;
}

Uncounted::~Uncounted() {
  blocks = before_;
}

}  // namespace sim
