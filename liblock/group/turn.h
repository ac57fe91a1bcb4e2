// This member's part in one choice of a state: when it offers its own, and what it needs from its
// program before that.
#pragma once

#include <cstdint>
#include <optional>

#include "base/time.h"
#include "liblock/group/events.h"

namespace liblock::group {

struct Turn {
  base::Duration since{};
  base::Duration offer_at{};

  // The first offer of a side makes its sender the donor, so a member with a busy program waits
  // until this time for the others.
  std::optional<base::Duration> awaits_poll_until{};
  bool is_polling_due = false;

  std::optional<TaskId> rank_task{};
  std::optional<std::uint64_t> rank{};
  bool has_offered = false;
  bool has_asked_to_decide = false;

  // Returns true once. The rank is awaited without a limit unless `rank_timeout` is set.
  bool poll_offer(base::Duration now, std::optional<base::Duration> rank_timeout) {
    if (has_offered || now < offer_at) return false;
    is_polling_due = awaits_poll_until && now < *awaits_poll_until;
    if (is_polling_due || (rank_task && (!rank_timeout || now - since < *rank_timeout)))
      return false;
    has_offered = true;
    return true;
  }
};

}  // namespace liblock::group
