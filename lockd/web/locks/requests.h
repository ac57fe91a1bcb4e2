// Checks a request to the lock API, and turns it into a call of the gateway.
#pragma once

#include "base/result.h"
#include "lockd/web/gateway/calls.h"
#include "lockd/web/locks/exchange.h"

namespace lockd::web {

// The server answers GET and HEAD for these paths itself, without authentication.
bool is_public_path(std::string_view path);

// The error is the response to send. A request for a lock without an id gets a random one.
base::Result<gateway::Call, ApiResponse> parse_request(const ApiRequest& request);

}  // namespace lockd::web
