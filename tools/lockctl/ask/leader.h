// Who leads an election: the holder of its lock, if that one holds it alone. What a leader says is
// the text of its session.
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
  std::uint32_t since = 0;  // Seconds of 1970; 0: not known.

  bool operator==(const Leader&) const = default;
};

struct Leadership {
  std::optional<Leader> leader;  // None: nobody leads.
  bool stale = false;            // Without a quorum: what was known last.
  bool unknown = false;          // The node's lease is over, so anybody may lead by now.

  static Leadership not_known() { return {std::nullopt, true, true}; }

  bool operator==(const Leadership&) const = default;
};

// What a watch of the lock makes of an election. It begins with the lock as it is shown, and may be
// shown again whenever events were missed. What happened before that may still come as an event.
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

// The value on one line, which is empty if nobody leads. Only JSON has every value as it is.
std::string text_of(const Leadership& leadership);
std::string json_of(std::string_view name, const Leadership& leadership);

// What is wrong with the value of a leader; empty: nothing.
std::string checked_leader_value(const std::string& value);

}  // namespace tools::lockctl
