// Recognises the requests that only libraries before version 0.11.0 send, and which the codec does
// not know. The daemon refuses them with the cause and the remedy [safety rule 144].
#pragma once

#include <cstddef>

#include "base/bytes.h"

namespace lockd {

// `content` is the content of a frame, whose first byte is the type.
inline bool is_retired_request(base::Bytes content) {
  constexpr std::byte kUnderRights{42};
  constexpr std::byte kShortCapabilities{57};
  constexpr std::byte kShortGroupEnter{156};
  if (content.empty()) return false;
  const std::byte type = content.front();
  return type == kUnderRights || type == kShortCapabilities || type == kShortGroupEnter;
}

}  // namespace lockd
