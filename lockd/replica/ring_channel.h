// The ring as the replica knows it: its configurations, the times of its tokens, and the control
// messages that wait for it. A control message is dropped when its ring ends, or when the replica
// stops.
#pragma once

#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "evs/event.h"
#include "lockd/replica/config.h"
#include "lockd/replica/lease.h"
#include "lockd/replica/ring_message.h"

namespace lockd {

class RingChannel {
 public:
  explicit RingChannel(const ReplicaConfig& config) : config_(config) {}

  // The time of the input that is being handled.
  void set_time(Instant now) { now_ = now; }
  Instant now() const { return now_; }

  // When the ring delivered the event that is being handled.
  void set_delivered(Instant delivered) { delivered_ = delivered; }
  Instant delivered() const { return delivered_; }

  // Seconds since 1970, for display only.
  std::uint32_t second(Instant now) const;

  // The clock's ceiling for fencing tokens is 0 while the wall clock is unknown or implausible.
  void set_wall_clock(Instant now, base::WallTime time);
  base::WallTime wall_time(Instant now) const;
  std::uint64_t clock_ceiling(Instant now) const;

  void on_change(evs::ConfigurationChange&& change);
  void on_evidence(const evs::TokenEvidence* evidence);
  void on_token(Instant received) { stamps_.token(regular_.id, received); }

  const evs::Configuration& configuration() const { return configuration_; }
  const evs::Configuration& regular() const { return regular_; }
  bool in_transition() const { return in_transition_; }
  bool is_operational() const { return operational_; }
  const RingStamps& stamps() const { return stamps_; }

  void send(RingMessage::Body body);
  void send_command(Command::Body body) { send(ordered(std::move(body))); }
  Ordered ordered(Command::Body body) const;
  bool has_messages() const { return !control_.empty(); }
  std::optional<base::Buffer> poll_message(std::size_t room);

  // The replica takes no part in the ring from now on.
  void stop(std::string reason);
  const std::optional<std::string>& stop_reason() const { return stop_reason_; }

 private:
  const ReplicaConfig& config_;
  Instant now_;
  Instant delivered_;
  base::WallTime wall_at_boot_{0};
  evs::Configuration configuration_;  // The last one that was announced.
  evs::Configuration regular_;
  bool in_transition_ = true;
  bool operational_ = false;
  RingStamps stamps_;
  std::deque<base::Buffer> control_;
  std::optional<std::string> stop_reason_;
};

}  // namespace lockd
