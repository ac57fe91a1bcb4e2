// The data of one member of three, for tests of the parts that need no running ring.
#pragma once

#include <chrono>

#include "evs/ring.h"
#include "evs/statistics.h"

namespace evs {

using namespace std::chrono_literals;

struct RingData {
  static Processor member(std::size_t index) {
    return {base::NodeId{static_cast<std::uint32_t>(index + 1)}, base::Incarnation{1}};
  }

  explicit RingData(std::size_t self = 0)
      : ring({4, member(0).node, 1}, {member(0), member(1), member(2)}, member(self), config) {
    config.self = member(self).node;
    config.nodes = {member(0).node, member(1).node, member(2).node};
    config.floor_moves = true;
    token.ring = ring.id;
    token.done = all_of(3);
    token.acknowledged.resize(3);
  }

  void receive(Sequence sequence) { ring.store.insert(sequence, Packet{}); }

  Config config;
  Ring ring;
  TokenMessage token;
  Statistics statistics;
};

}  // namespace evs
