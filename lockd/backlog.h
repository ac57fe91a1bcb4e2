// The events that the ring has delivered and the daemon has not applied yet. The driver applies
// them for a limited time in each turn, and serves the token in between [safety rules 118 to 120].
#pragma once

#include <cstddef>
#include <deque>
#include <optional>

#include "base/time.h"
#include "evs/event.h"
#include "lockd/daemon.h"

namespace lockd {

class Backlog {
 public:
  // `daemon` must outlive this object.
  Backlog(Daemon& daemon, base::Duration token_timeout)
      : daemon_(daemon), token_timeout_(token_timeout) {}

  // While the backlog is empty, the driver may pass an event directly to the daemon instead.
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

  // Whether the driver must apply all events before it serves the ring again.
  bool is_overdue(Instant now) const { return age(now) > token_timeout_; }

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

  Daemon& daemon_;
  base::Duration token_timeout_;
  std::deque<Entry> entries_;
  std::size_t changes_ = 0;                     // The configuration changes among the entries.
  std::optional<evs::TokenEvidence> evidence_;  // The latest that the table has caught up with.
};

}  // namespace lockd
