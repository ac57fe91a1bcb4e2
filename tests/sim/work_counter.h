// Counts the basic blocks that the product's code executes. Only ringlock-sim-counted has code that
// is compiled with -fsanitize-coverage for this. In the other programs, the count stays at 0.
#pragma once

#include <cstdint>

namespace sim {

std::uint64_t blocks_executed();

// The blocks that run while this object exists do not count. The checkers use product code too.
class Uncounted {
 public:
  Uncounted() = default;
  Uncounted(const Uncounted&) = delete;
  Uncounted& operator=(const Uncounted&) = delete;
  ~Uncounted();

 private:
  std::uint64_t before_ = blocks_executed();
};

}  // namespace sim
