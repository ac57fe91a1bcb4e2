// What the first record of a new cluster must assume about an earlier one [safety rules 39, 73].
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/mutant.h"
#include "base/time.h"
#include "lockd/record/record.h"

namespace lockd {

// What others may still rely on from an earlier cluster: fencing tokens up to here, and leases of
// this length [safety rule 39].
struct Legacy {
  std::uint64_t token_ceiling = 0;
  base::Duration lease{0};

  // Nobody has said that the earlier cluster is gone, so it may still be running [safety rule 27].
  bool may_be_running = false;

  // The uuid has just been generated, so no cluster with it has promised a long lease [safety rule
  // 91].
  bool new_uuid = false;

  // The new cluster restores the minimum holds that this node has stored for the earlier one.
  bool keeps_holds = false;
};

// The number of fencing tokens by which lost nodes may be ahead of a survivor's record.
constexpr std::uint64_t kLostTokensMax = std::uint64_t{1} << 32U;

// `old` is a survivor's record. `assumed` has the clock's ceiling and the node's own lease limit.
inline Legacy recovered_legacy(const Record& old, const Legacy& assumed) {
  // The lost nodes may have gone on beyond this record. The clock allows for that only if their
  // tokens stayed below it.
  const bool follows_clock = old.set != nullptr && old.token_ceiling < assumed.token_ceiling;
  Legacy legacy;
  legacy.keeps_holds = !MUTANT("recover_forgets_holds");
  legacy.token_ceiling =
      std::max(assumed.token_ceiling, follows_clock ? 0 : old.token_ceiling + kLostTokensMax);
  if (!MUTANT("recovery_skips_wait")) legacy.lease = std::max(assumed.lease, old.lease_max);
  return legacy;
}

}  // namespace lockd
