// How this machine's daemon and its ring stand, and why the ring changed.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "liblock/protocol/messages.h"
#include "tools/lockctl/ask/narrow_paths.h"

namespace tools::lockctl {

// How much of it people want to read; JSON has it all.
struct FullStatus {
  protocol::Status status;
  protocol::RingStatus ring;
  std::string advice;  // What the members of the cluster lack; empty: nothing, or not known.
  std::vector<NarrowPath> narrow_paths{};
  std::string name{};         // Of this node; empty: it has none, or an older daemon.
  protocol::Health health{};  // An older daemon leaves it empty.
  bool only_ring = false;
  bool counters = false;
  std::optional<protocol::VoteState> corosync{};  // An older daemon leaves it empty.
};

struct Reasons {
  std::vector<protocol::Why> changes;  // The last one first. None: nothing has changed yet.
  std::vector<BrokenLink> broken_links{};
  std::vector<NarrowPath> narrow_paths{};
  protocol::Health health{};
};

std::string text_of(const FullStatus& status);
std::string text_of(const Reasons& reasons);

std::string json_of(const FullStatus& status);
std::string json_of(const Reasons& reasons);

}  // namespace tools::lockctl
