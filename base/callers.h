// The names and tokens of callers, for whom a gateway such as lockd-web takes locks (http.md).
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "base/agents.h"

namespace base {

constexpr std::size_t kCallerNameBytesMax = 48;

// Rules and sessions store a caller as an agent whose name has this prefix. No real agent has a
// colon in its name.
constexpr std::string_view kCallerPrefix = "caller:";
static_assert(kCallerPrefix.size() + kCallerNameBytesMax <= kAgentNameBytesMax);

constexpr const char* kCallerNameAdvice =
    "a caller name must consist of 1 to 48 letters, digits, dots, hyphens or underscores";

inline bool is_caller_name(std::string_view name) {
  return name.size() <= kCallerNameBytesMax && is_agent_name(name);
}

constexpr const char* kCallerTokenAdvice =
    "a token must have 16 to 256 ASCII characters and no spaces; generate one with: openssl rand "
    "-hex 16";

inline bool is_caller_token(std::string_view token) {
  return token.size() >= 16 && token.size() <= 256 &&
         std::ranges::all_of(token, [](char c) { return c > ' ' && c <= '~'; });
}

}  // namespace base
