// Whether the ring has a majority of the cluster, as programs are told: once for each ring, when it
// is known, and when it changes. While a ring makes up its mind nobody is told that the quorum is
// lost.
#pragma once

#include <optional>

#include "base/time.h"
#include "evs/event.h"
#include "liblock/protocol/messages.h"
#include "lockd/replica/replica.h"

namespace lockd {

class QuorumWord {
 public:
  // A ring that has not made up its mind by then has none: records may be slow.
  static constexpr base::Duration kPatience = std::chrono::seconds(2);

  void on_configuration(Instant now, const evs::ConfigurationChange& change) {
    if (change.configuration.kind != evs::ConfigurationKind::regular) return ring_.reset();
    ring_ = change.configuration.id;
    since_ = now;
  }

  // Something to tell, if there is.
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

  // When review() may have something though nothing has happened, on the boot clock.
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
