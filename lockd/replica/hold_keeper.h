// Brings this node's log of minimum holds up to date with the table, and reports how far it has
// got. It also ends the wait for the disks when that takes too long [safety rules 146, 147].
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "lockd/replica/epoch_state.h"
#include "lockd/replica/hold_log.h"
#include "lockd/replica/hold_timers.h"

namespace lockd {

class HoldKeeper : private ReplicaContext {
 public:
  HoldKeeper(const ReplicaContext& context, const RecordKeeper& record, const HoldTimers& timers)
      : ReplicaContext(context), record_(record), timers_(timers) {}

  DamagedHoldFiles read(const HoldFileContents& files);
  const HoldLog& log() const { return log_; }

  // The next epoch may have another table, so the whole log is compared with it.
  void begin_ring();

  // Call this after the timers have seen the change.
  void on_change(SessionId id);

  // These need a node that serves. No write has a version above `token_ceiling`.
  void keep_house(Instant now);
  void continue_comparing();
  std::optional<Duration> next_timeout() const;
  std::optional<HoldWrite> poll_write(std::uint64_t token_ceiling);

  void on_written();

 private:
  const State& table() const { return epoch_.table->state; }
  bool may_write() const;
  bool differs(SessionId id) const;
  void queue(SessionId id, std::uint64_t version_before);
  bool is_up_to_date() const;
  void schedule_write(Duration now);
  HoldLog::Changes take_changes();
  void report_stored();
  void watch_waits(Duration now);

  const RecordKeeper& record_;
  const HoldTimers& timers_;
  HoldLog log_{config_.hold_file_bytes_min, config_.holds_per_write / 8};

  // The holds that differ from the log, each with the table's version before it changed.
  std::map<SessionId, std::uint64_t> changed_;
  std::set<std::pair<std::uint64_t, SessionId>> changed_in_order_;
  std::uint64_t seen_version_ = 0;
  std::optional<SessionId> compared_up_to_ = SessionId{};  // It is empty after the last hold.

  std::optional<Duration> write_at_;
  Duration stamp_at_{0};
  std::optional<std::uint64_t> writing_;  // The version that this write adds in this ring, or 0.
  std::uint64_t durable_ = 0;
  std::uint64_t reported_ = 0;

  // When the requests up to each version began to wait, and when a change of members did.
  std::deque<std::pair<std::uint64_t, Duration>> waiting_since_;
  std::optional<Duration> change_waiting_since_;
};

}  // namespace lockd
