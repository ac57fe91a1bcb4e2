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
  bool as_gateway = false;  // The connection acts for a caller, and opens an HTTP session first.
};

// Opens the session that the other HTTP requests use. Its call has the number 0.
liblock::protocol::HttpOpen flood_session();

// The requests name the lock "crowded", on which tests/bench/request_floods builds a long queue.
std::vector<Flood> all_floods();

}  // namespace bench
