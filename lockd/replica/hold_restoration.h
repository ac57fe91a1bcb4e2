// Reads the minimum holds back from the members' logs when no member has kept the table in memory.
// The newest log says which holds exist, and the longest time in any log counts [safety rule 148].
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "lockd/replica/epoch_state.h"
#include "lockd/replica/hold_log.h"

namespace lockd {

class HoldRestoration : private ReplicaContext {
 public:
  HoldRestoration(const ReplicaContext& context, const HoldLog& log)
      : ReplicaContext(context), log_(log) {}

  // Call this before the EXCHANGE is sent, so that all members know all claims at the ACTIVATE.
  void begin_ring();
  void on(const Processor& origin, HoldClaim&& claim);
  bool has_claims() const { return !claims_.empty(); }

  // An unfinished restoration begins again in each epoch.
  void on_epoch_confirmed();
  void on(const Processor& origin, CollectHolds&& request);
  void on(const Processor& origin, StoredHoldTimes&& times);

  // This needs a confirmed epoch, but no table.
  std::optional<base::Buffer> poll_message(std::size_t room);

 private:
  Duration own_end(const StoredHold& stored) const;
  base::Buffer next_times();
  base::Buffer next_holds();

  const HoldLog& log_;
  std::map<Processor, std::uint64_t> claims_;
  std::optional<SessionId> sent_up_to_;  // It is set while this node has something to send.

  // Only the member with the newest log has these.
  bool is_source_ = false;
  std::set<Processor> awaited_;
  std::map<SessionId, Duration> latest_ends_;
};

}  // namespace lockd
