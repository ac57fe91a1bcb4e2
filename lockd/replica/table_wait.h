// A majority that has found no donor waits for the absent members, because one of them may have the
// table. The wait for the old leases runs meanwhile [safety rules 114, 115].
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/minimum_wait.h"
#include "lockd/replica/epoch_state.h"
#include "lockd/replica/round.h"

namespace lockd {

class TableWait : private ReplicaContext {
 public:
  explicit TableWait(const ReplicaContext& context) : ReplicaContext(context) {}

  void begin_ring() { absent_.clear(); }

  // The round of the regular configuration has made its choice.
  void on_choice(Instant now, const Round& round);
  void on_epoch_confirmed() { wait_.reset(); }

  // An administrator ends the wait.
  void end(Instant now);

  // The members that may have the table. The list is empty if the ring has a donor.
  const std::vector<base::NodeId>& absent() const { return absent_; }
  Duration left(Instant now) const { return absent_.empty() ? Duration::zero() : wait_->left(now); }

  // No lease has been renewed since this moment, if the current ring starts cold.
  Instant cold_since() const;

 private:
  // The first ring that found no donor, and the token ceilings of its voters.
  struct FirstRing {
    Instant installed;
    std::map<Disk, std::uint64_t> ceilings;
    RingId valid_in;  // The last ring that showed no attempt since.
  };

  void count_from_first_ring(const Round& round);

  std::optional<base::MinimumWait> wait_;  // It spans ring changes, until an epoch begins.
  std::vector<base::NodeId> absent_;
  std::optional<FirstRing> first_ring_;
};

}  // namespace lockd
