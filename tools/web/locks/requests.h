// Checks a request to the lock API, and turns it into a call of the gateway.
#pragma once

#include "base/result.h"
#include "liblock/gateway/calls.h"
#include "tools/web/locks/exchange.h"

namespace tools::web {

// The error is the response to send. A request for a lock without an id gets a random one.
base::Result<liblock::gateway::Call, ApiResponse> parse_request(const ApiRequest& request);

}  // namespace tools::web
