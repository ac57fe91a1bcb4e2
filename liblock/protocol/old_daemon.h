// The refusal of a daemon whose protocol is too old. Such a daemon accepts every Hello, so the
// client must check the version in the Welcome.
#pragma once

#include <optional>
#include <string>

#include "base/features.h"
#include "liblock/protocol/messages.h"

namespace liblock::protocol {

// The result is empty if this library can work with a daemon that states this version.
inline std::optional<Refused> refusal_of_old_daemon(base::ProtocolVersion version) {
  if (version >= base::kOldestProtocolVersion) return std::nullopt;
  return Refused{Refusal::version,
                 "lockd is too old for this program, because it speaks client protocol " +
                     std::to_string(version) + " and the program needs protocol " +
                     std::to_string(base::kOldestProtocolVersion) +
                     "; update lockd to version 0.11.0 or later, and restart it"};
}

}  // namespace liblock::protocol
