// What daemons and tools both know about agents: their names, their user ids, and bans.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace base {

constexpr std::size_t kAgentNameBytesMax = 64;

// The serial number of a certificate has this form too.
inline bool is_agent_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '-' || c == '_';
  };
  return !name.empty() && name.size() <= kAgentNameBytesMax &&
         std::ranges::all_of(name, is_allowed);
}

// All programs behind an agent count as one user, whose id is at least this value.
constexpr std::uint32_t kFirstUidOfAgents = std::uint32_t{1} << 31;

// The text of a session behind an agent is the agent's name, this separator, and the label that the
// program has given.
constexpr std::string_view kAgentSeparator = ": ";

// If several machines or pods share an agent's name, it can be followed by this separator and the
// name of the instance. That name is unverified.
constexpr char kInstanceSeparator = '/';
constexpr std::size_t kAgentAndInstanceBytesMax = 2 * kAgentNameBytesMax + 1;

// Whether the text has the form NAME or NAME/INSTANCE.
inline bool names_agent_machine(std::string_view text) {
  const std::size_t end = text.find(kInstanceSeparator);
  return is_agent_name(text.substr(0, end)) &&
         (end == std::string_view::npos || is_agent_name(text.substr(end + 1)));
}

// Bans share a record with the members and the rules.
constexpr std::size_t kAgentBansMax = 128;
constexpr std::size_t kAgentBansBytesMax = 2048;

struct AgentBan {
  std::string name;  // The name of an agent, or the serial number of a certificate.

  static void fields(auto& io, auto& v) { io.name("name", v.name, kAgentNameBytesMax); }

  friend bool operator==(const AgentBan&, const AgentBan&) = default;
};

inline std::size_t bytes_of(std::span<const AgentBan> bans) {
  std::size_t bytes = 0;
  for (const AgentBan& ban : bans) bytes += 1 + ban.name.size();
  return bytes;
}

}  // namespace base
