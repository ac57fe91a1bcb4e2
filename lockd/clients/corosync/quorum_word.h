// Decides when to report the quorum to programs: once per ring as soon as it is known, and whenever
// it changes. No loss of quorum is reported while a ring is still undecided.
#pragma once

#include <optional>

#include "base/time.h"
#include "evs/event.h"
#include "liblock/protocol/messages.h"
#include "lockd/replica/replica.h"

namespace lockd {

class QuorumWord {
 public:
  // A ring that is still undecided after this time, for example because of slow disks, has no
  // quorum.
  static constexpr base::Duration kPatience = std::chrono::seconds(2);

  void on_configuration(Instant now, const evs::ConfigurationChange& change) {
    if (change.configuration.kind != evs::ConfigurationKind::regular) return ring_.reset();
    ring_ = change.configuration.id;
    since_ = now;
  }

  // Returns the notification that is due, if any.
  std::optional<liblock::protocol::EvsQuorum> review(Instant now, ReplicaPhase phase) {
    if (!ring_) return std::nullopt;
    const bool quorate = phase == ReplicaPhase::active || phase == ReplicaPhase::loading;
    const bool undecided = phase == ReplicaPhase::exchanging || phase == ReplicaPhase::activating;
    if (undecided && now.boot - since_.boot < kPatience) return std::nullopt;
    const liblock::protocol::EvsQuorum word{*ring_, quorate};
    if (told_ == word) return std::nullopt;
    told_ = word;
    return word;
  }

  const std::optional<liblock::protocol::EvsQuorum>& told() const { return told_; }

  // The time, on the boot clock, at which review() is due even without input.
  std::optional<base::Duration> next_timeout() const {
    if (!ring_ || (told_ && told_->ring == *ring_)) return std::nullopt;
    return since_.boot + kPatience;
  }

 private:
  std::optional<base::RingId> ring_;  // None while it changes.
  Instant since_;
  std::optional<liblock::protocol::EvsQuorum> told_;
};

}  // namespace lockd
