// The decisions of `lockctl recover`: whether the majority is really lost, and which uuid the
// survivors get [safety rules 73, 82].
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/messages.h"

namespace lockd {

// What a survivor's daemon knows at one moment.
struct SurvivorView {
  bool has_majority = false;
  std::set<base::NodeId> voters_in_ring;  // Without nodes that have lost their disks.
  std::vector<liblock::protocol::Outsider> outsiders;
  bool is_blocked = false;  // Even a majority cannot resume [safety rules 20, 30].
};

struct RecoveryCheck {
  std::map<base::NodeId, std::uint32_t> votes;  // Of the old cluster's members.
  std::set<base::NodeId> survivors;

  // Returns why the recovery must be refused, or an empty string. The caller asks repeatedly while
  // it listens for the lost nodes, and `listened` says for how long it has done so.
  std::string objection(const SurvivorView& view, base::Duration listened) const;

  // Survivors that name the same nodes get the same uuid, without talking to each other.
  std::array<std::uint8_t, 16> successor_of(const std::string& uuid) const;
};

}  // namespace lockd
