// The place at which a listing of one resource's locks continues. The holders come first, by their
// tokens, and then the requests, by their places in the queue.
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace base {

struct LockCursor {
  std::uint64_t end = 0;  // The token counter when the listing began, or 0 on its first page.
  bool in_queue = false;

  // The last lock that was visited, and its token or place. The key is 0 at the front of a list.
  std::uint64_t key = 0;
  SessionId session{};
  RequestId lock{};

  std::uint32_t position = 0;  // The number of requests that were visited.

  static void fields(auto& io, auto& v) {
    io("end", v.end);
    io("in_queue", v.in_queue);
    io("key", v.key);
    io("session", v.session);
    io("lock", v.lock);
    io("position", v.position);
  }

  friend bool operator==(const LockCursor&, const LockCursor&) = default;
};

}  // namespace base
