// The quorum that programs written for corosync see: the strict majority, adjusted by two_node,
// wait_for_all and the expected votes. Those programs fence, so they can use it safely. No lock
// depends on it (docs/operate/corosync.md, "Quorum").
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "base/bytes.h"
#include "base/time.h"
#include "evs/event.h"
#include "liblock/protocol/messages.h"
#include "lockd/members/member_set.h"

namespace lockd {

class VoteQuorum {
 public:
  using Settings = liblock::protocol::CorosyncSettings;
  using State = liblock::protocol::VoteState;
  using Call = liblock::protocol::CorosyncCall;

  // The limit on changes queued for the ring.
  static constexpr std::size_t kUnsentMax = 64;

  enum class Majority : std::uint8_t { unknown, absent, present };

  // A ring whose majority is still unknown after `timeout` counts as having none.
  VoteQuorum(base::NodeId self, const Settings& settings, base::Duration timeout)
      : self_(self), settings_(settings), timeout_(timeout) {}

  void on_configuration(base::Instant now, const evs::Configuration& configuration);

  // Queues set_expected, cancel_wait or use_settings for all nodes of the ring.
  liblock::protocol::NodeOutcome submit(const Call& call);

  // In each ring, these messages must be sent before the replica's first one. All reports have then
  // been delivered when the majority is known.
  std::optional<base::Buffer> poll_multicast(std::size_t room);

  // Returns the call of a change, one with `describe` for a report, and nothing for bad bytes.
  std::optional<Call> on_delivery(base::NodeId sender, base::Bytes payload);

  // Returns true if state() has changed. `members` is null until the node belongs to a cluster.
  bool review(base::Instant now, Majority majority, const MemberSetPtr& members);
  std::optional<base::Duration> next_timeout() const;

  // It describes the last ring whose quorum is known.
  const State& state() const { return state_; }
  const Settings& settings() const { return settings_; }

 private:
  struct Message;

  void send(const Call& call);
  std::uint32_t votes_in_ring() const;
  std::uint32_t agreed_expected_votes() const;
  State count_votes() const;

  base::NodeId self_;
  Settings settings_;
  base::Duration timeout_;
  MemberSetPtr members_;
  State state_;
  std::uint32_t expected_ = 0;  // What a person has set, as of state_. Otherwise it is 0.
  std::deque<base::Buffer> unsent_;

  // These belong to the current ring.
  std::optional<base::RingId> ring_;  // It is empty during a transitional configuration.
  std::set<base::NodeId> nodes_;
  base::Duration decide_by_{};
  Majority majority_ = Majority::unknown;
  std::map<base::NodeId, std::uint32_t> reported_expected_;
  bool wait_is_cancelled_ = false;
  bool needs_review_ = false;
};

}  // namespace lockd
