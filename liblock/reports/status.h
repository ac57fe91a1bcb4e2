// The state of this machine's daemon and its ring, and the reasons for ring changes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "liblock/protocol/messages.h"
#include "liblock/reports/narrow_paths.h"

namespace liblock::reports {

// `only_ring` and `counters` select the text output. JSON always includes everything. The fields
// after `ring` stay empty if their queries get no answer.
struct FullStatus {
  protocol::Status status;
  protocol::RingStatus ring;
  std::string advice;  // Describes a membership problem; empty if none is known.
  std::vector<NarrowPath> narrow_paths{};
  std::string name{};  // Empty if this node has no name.
  protocol::Health health{};
  bool only_ring = false;
  bool counters = false;
  std::optional<protocol::VoteState> corosync{};
  std::optional<protocol::Leases> leases{};
  protocol::Names names{};
  std::optional<protocol::ColdStart> cold_start{};
};

struct Reasons {
  std::vector<protocol::Why> changes;  // Newest first; may be empty.
  std::vector<BrokenLink> broken_links{};
  std::vector<NarrowPath> narrow_paths{};
  protocol::Health health{};
  protocol::Names names{};
};

// The result is empty if the daemon does not report this counter.
std::optional<std::uint64_t> find_counter(const Counters& counters, std::string_view name);

// Returns a clause that explains why this node grants no locks.
std::string why_not_granting(const FullStatus& full);

std::string text_of(const FullStatus& status);
std::string text_of(const Reasons& reasons);

std::string json_of(const FullStatus& status);
std::string json_of(const Reasons& reasons);

}  // namespace liblock::reports
