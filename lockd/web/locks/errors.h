// The status codes and the JSON of the lock API's errors.
#pragma once

#include <string>

#include "lockd/web/gateway/calls.h"
#include "lockd/web/locks/exchange.h"

namespace lockd::web {

ApiResponse error_response(unsigned status, const char* error, const std::string& message);
ApiResponse error_response(const gateway::Refusal& refusal);

// Returns the fields "error" and "message", without braces around them.
std::string error_fields(const gateway::Refusal& refusal);

}  // namespace lockd::web
