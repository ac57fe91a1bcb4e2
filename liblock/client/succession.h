// Decides who leads an election, for all interfaces. The leader is the program that holds the
// election's lock exclusively, and only a node with a quorum and a valid lease can name it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/session_text.h"
#include "liblock/protocol/messages.h"

namespace liblock {

struct ElectedLeader {
  std::string label;  // Behind an agent, it begins with the agent's name.
  protocol::NodeId node{};
  std::uint32_t pid = 0;
  std::uint32_t uid = 0;
  protocol::Token token{};
  std::uint32_t since = 0;  // Unix time, or 0 if unknown.

  std::string value() const { return base::label_of_session(uid, label); }

  bool operator==(const ElectedLeader&) const = default;
};

struct Leadership {
  std::optional<ElectedLeader> leader;

  // The node cannot confirm the result. Every change of the ring causes this for a moment, so a
  // watch does not withdraw the leader that it has already reported until the lease expires.
  bool stale = false;

  // The node does not know whether anybody leads. `leader` is empty.
  bool unknown = false;

  static Leadership not_known() { return {std::nullopt, true, true}; }

  bool operator==(const Leadership&) const = default;
};

// Follows the leader through snapshots of the lock and through its events. Events that are older
// than the last snapshot may still arrive.
class Succession {
 public:
  void take(const protocol::ShowPage& snapshot);
  void take(const protocol::LockWatched& event);
  void take(const protocol::QuorumWatched& event);
  void take(const protocol::WatchGap&) { needs_snapshot_ = true; }

  // Events are ignored while this is true.
  bool needs_snapshot() const { return needs_snapshot_; }

  // Returns what may be reported. Without a lease, the leader is unknown until the next snapshot.
  const Leadership& evaluate(bool has_lease);

 private:
  void elect(const auto& lock, std::uint32_t since);

  Leadership now_ = Leadership::not_known();
  bool needs_snapshot_ = true;
  protocol::Token highest_{};
  protocol::SessionId session_{};
  protocol::RequestId request_{};
};

}  // namespace liblock
