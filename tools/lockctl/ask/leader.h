// The leader of an election is the exclusive holder of its lock. The leader's value is the
// description of its session.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "tools/lockctl/ask/showing.h"

namespace tools::lockctl {

struct Leader {
  std::string value;
  protocol::NodeId node{};
  std::uint32_t pid = 0;
  protocol::Token token{};
  std::uint32_t since = 0;  // Unix time, or 0 if unknown.

  bool operator==(const Leader&) const = default;
};

struct Leadership {
  std::optional<Leader> leader;  // Empty if there is no leader.
  bool stale = false;            // Last known state; there is no quorum.
  bool unknown = false;          // The node's lease expired; the leader may have changed.

  static Leadership not_known() { return {std::nullopt, true, true}; }

  bool operator==(const Leadership&) const = default;
};

// Tracks the leader from a watch on the election's lock. It starts from a snapshot of the lock, and
// accepts a new one whenever events were missed. Events older than the snapshot may still arrive.
class Succession {
 public:
  void take(const Showing& showing);
  void take(const protocol::LockWatched& news);
  void take(const protocol::QuorumWatched& news) { now_.stale = !news.primary; }

  const Leadership& now() const { return now_; }

 private:
  void lead(const auto& lock, std::uint32_t since);
  bool is_led_by(const auto& lock) const;

  Leadership now_;
  protocol::Token highest_{};  // Tokens grow with each leader.
  protocol::SessionId session_{};
  protocol::RequestId request_{};
};

// The value on one line, which is empty if there is no leader. Only JSON gives every value
// unchanged.
std::string text_of(const Leadership& leadership);
std::string json_of(std::string_view name, const Leadership& leadership);

// Returns an error message, or an empty string if the value is valid.
std::string checked_leader_value(const std::string& value);

}  // namespace tools::lockctl
