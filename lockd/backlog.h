// The events that the ring has delivered and the daemon has not applied yet. The driver applies
// them for a limited time in each turn, and serves the token in between [safety rules 118 to 120].
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "base/time.h"
#include "evs/event.h"
#include "lockd/daemon.h"

namespace lockd {

class Backlog {
 public:
  using Clock = std::function<base::Duration()>;

  // `daemon` must outlive this object. In each turn, events are applied for `slice` by `clock`.
  Backlog(Daemon& daemon, base::Duration token_timeout, base::Duration slice, Clock clock)
      : daemon_(daemon), token_timeout_(token_timeout), slice_(slice), clock_(std::move(clock)) {}

  // Applies the event at once if none is waiting or unfinished and this turn has time left, or else
  // adds it.
  void offer(Instant now, evs::Event&& event);

  // Applies waiting events for the rest of this turn's slice, and ends the slice. After a whole
  // token time-out it applies all of them, and so ignores the ring [safety rule 120].
  void finish_turn(Instant now);
  bool ignores_ring(Instant now) const;

  void add(Instant now, evs::Event&& event);
  bool empty() const { return entries_.empty(); }

  // Applies the oldest event, of which there must be one. `now` was read after the last datagram.
  void apply_next(Instant now);

  // The driver calls this before it saves the table.
  void apply_all(Instant now);

  // The driver calls this instead of Daemon::handle_evidence(), after it has added all events.
  void handle_evidence(Instant now, const evs::TokenEvidence* evidence);

  // Whether the senders must be slowed down. The driver passes this to Node::set_congested().
  bool is_congested(Instant now) const { return age(now) > token_timeout_ / 16; }

  // Whether the driver may call Daemon::poll_multicast().
  bool may_send(Instant now) const { return changes_ == 0 && !is_congested(now); }

 private:
  struct Entry {
    evs::Event event;
    Instant delivered;
    std::optional<evs::TokenEvidence> evidence{};  // It counts once the event has been applied.
  };

  base::Duration age(Instant now) const {
    return empty() ? base::Duration::zero() : now.boot - entries_.front().delivered.boot;
  }

  bool has_time(bool is_cheap);
  bool is_busy() const;

  Daemon& daemon_;
  base::Duration token_timeout_;
  base::Duration slice_;
  Clock clock_;
  std::optional<base::Duration> slice_end_;  // The slice begins with its first event.
  bool slice_used_ = false;
  unsigned cheap_events_ = 0;
  base::Duration busy_at_{0};  // When events last had to wait for the steps of an earlier one.
  std::deque<Entry> entries_;
  std::size_t changes_ = 0;                     // The configuration changes among the entries.
  std::optional<evs::TokenEvidence> evidence_;  // The latest that the table has caught up with.
};

}  // namespace lockd
