// Short ways to write the operations of an HTTP session.
#pragma once

#include <cstdint>
#include <string>

#include "liblock/protocol/http_messages.h"

namespace lockd::http_operations {

using Operation = liblock::protocol::HttpOperation;
using Wait = Operation::Wait;

inline Operation lock(std::uint64_t number, const std::string& name, Wait wait = Wait::queue) {
  return {.lock = base::RequestId{number}, .lockspace = "default", .resource = name, .wait = wait};
}

inline Operation lock_with_notify(std::uint64_t number, const std::string& name) {
  Operation operation = lock(number, name);
  operation.notify = true;
  return operation;
}

inline Operation keep(std::uint64_t number) {
  return {.kind = Operation::Kind::keep, .lock = base::RequestId{number}, .at_least_ms = 1000};
}

inline Operation release(std::uint64_t number) {
  return {Operation::Kind::release, base::RequestId{number}};
}

}  // namespace lockd::http_operations
