// The test that a daemon runs before an orderly stop: can a majority without this node write its
// records in time? If not, the next epoch would come too late for the leases of the other nodes.
// This class owns the timing only; lockd/replica/orderly_stop.cc sends the messages.
#pragma once

#include <optional>
#include <variant>

#include "base/time.h"

namespace lockd {

// The test is an ordinary RAISE by one token, which every voter writes to its record. This node
// delays its own RAISED, so the RAISE succeeds in time only if the others are a majority by
// themselves. All times are readings of the boot clock.
class StopCheck {
 public:
  // The disks have `limit` to answer. A failed test is repeated after `pause`.
  StopCheck(base::Duration limit, base::Duration pause) : limit_(limit), pause_(pause) {}

  bool is_due(base::Duration now) const {
    const auto* idle = std::get_if<Idle>(&state_);
    return idle != nullptr && now >= idle->until;
  }
  bool passed() const { return std::holds_alternative<Passed>(state_); }

  // A node that has passed is about to leave, so the test of another node must not count on it.
  bool delays_vote() const { return std::holds_alternative<Running>(state_) || passed(); }

  // A new ring has formed. A test that is under way or has failed says nothing about it.
  void restart() {
    if (!passed()) state_ = Idle{};
  }

  void raise_sent(base::Duration now) { state_ = Sent{now}; }

  // A RAISE was delivered. It has no effect if an equal or higher one came first.
  void raise_delivered(base::Duration now, bool is_own, bool has_effect) {
    const auto* sent = std::get_if<Sent>(&state_);
    if (sent != nullptr && is_own && has_effect) {
      // The answers need as long as the RAISE did to go around the ring. That is not disk time.
      state_ = Running{now + limit_ + (now - sent->at)};
    } else if (sent != nullptr ? is_own : has_effect && std::holds_alternative<Running>(state_)) {
      state_ = Idle{};
    }
  }

  void majority_wrote(base::Duration now) {
    const auto* running = std::get_if<Running>(&state_);
    if (running != nullptr && now < running->deadline) state_ = Passed{};
  }

  // Returns true once for each test that has run out of time.
  bool poll_failure(base::Duration now) {
    const auto* running = std::get_if<Running>(&state_);
    if (running == nullptr || now < running->deadline) return false;
    state_ = Idle{now + pause_};
    return true;
  }

  // The result may lie in the past.
  std::optional<base::Duration> next_timeout() const {
    if (const auto* idle = std::get_if<Idle>(&state_)) return idle->until;
    if (const auto* running = std::get_if<Running>(&state_)) return running->deadline;
    return std::nullopt;
  }

 private:
  struct Idle {
    base::Duration until;
  };
  struct Sent {
    base::Duration at;
  };
  struct Running {
    base::Duration deadline;
  };
  struct Passed {};

  base::Duration limit_;
  base::Duration pause_;
  std::variant<Idle, Sent, Running, Passed> state_;
};

}  // namespace lockd
