// A ring to begin a test with: formed, and idle.
#pragma once

#include <doctest/doctest.h>

#include <vector>

#include "tests/unit/evs/test_ring.h"

namespace evs {

// Starts these nodes.
inline void form(TestRing& ring, const std::vector<Number>& numbers) {
  for (const Number number : numbers) ring.start(number);
  REQUIRE(ring.run_until([&] { return ring.formed(numbers); }));
  ring.run_for(std::chrono::milliseconds(500));
  REQUIRE(ring.formed(numbers));
}

// Starts all that are configured.
inline void form(TestRing& ring) {
  std::vector<Number> numbers;
  numbers.reserve(ring.config.nodes.size());
  for (const base::NodeId id : ring.config.nodes) numbers.push_back(base::value(id));
  form(ring, numbers);
}

}  // namespace evs
