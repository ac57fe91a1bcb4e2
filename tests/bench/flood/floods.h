// One flood for each request type of the client protocol.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "liblock/protocol/messages.h"

namespace bench {

struct Flood {
  std::string_view name;
  std::optional<liblock::protocol::HelloKind> hello;  // It is empty if the request comes first.
  liblock::protocol::Request request;
};

// The requests name the lock "crowded", on which tests/bench/request_floods builds a long queue.
std::vector<Flood> all_floods();

}  // namespace bench
