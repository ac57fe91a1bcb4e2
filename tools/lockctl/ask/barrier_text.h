// What a job is told at a barrier, for people and for programs.
#pragma once

#include <liblock/barrier.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "liblock/protocol/messages.h"

namespace tools::lockctl {

// How a step of a barrier ended, the same for all who took part.
struct BarrierOutcome {
  struct Member {
    std::uint64_t session = 0;
    std::uint32_t node = 0;
    std::string value;  // Any bytes.
  };
  struct Lost {
    std::uint64_t session = 0;  // 0: a whole node.
    std::uint32_t node = 0;
  };
  std::string lockspace;
  std::string name;
  std::string ending;  // released, died, timed_out, cancelled or deleted.
  std::uint64_t generation = 0;
  std::uint64_t self = 0;
  base::RingId ring;
  std::uint64_t membership = 0;  // 0: nobody has joined the lockspace.
  std::vector<Member> members;   // By node, then by session.
  std::vector<Lost> lost;        // The first of them,
  std::uint64_t losses = 0;      // so many.

  bool released() const { return ending == "released"; }
};

// Of one that was released: the generation; or for each participant its node and its value.
std::string text_of(const BarrierOutcome& outcome, bool values);
std::string json_of(const BarrierOutcome& outcome);

// A sentence of one that was broken: why, and who died.
std::string reason_of(const BarrierOutcome& outcome, const liblock::protocol::Names& nodes = {});

// Why a barrier or an arrival was refused: which limit it is, who uses it up, and what to do.
std::string reason_of(const std::vector<lock_barrier_use>& uses);

}  // namespace tools::lockctl
