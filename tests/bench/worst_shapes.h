// The shapes of the replicated state that make single steps as long as we know how to make them.
// The benchmark longest_step times their steps, and a unit test checks the work of the same steps.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

#include "tests/bench/shaped_state.h"

namespace bench {

struct Shape {
  std::string_view name;

  // Builds a state of about `size` locks, and runs the operations that this shape is bad for.
  void (*run)(ShapedState& state, std::size_t size);

  // False for shapes of sessions and barriers, where `size` sets their number instead.
  bool of_locks = true;
};

std::span<const Shape> worst_shapes();

}  // namespace bench
