// Turns the replies of a gateway into status codes and JSON, as openapi.json describes them.
#pragma once

#include <string>

#include "lockd/web/gateway/calls.h"
#include "lockd/web/locks/exchange.h"

namespace lockd::web {

ApiResponse response_to(const gateway::Reply& reply);
ApiResponse error_response(unsigned status, const char* error, const std::string& message);

}  // namespace lockd::web
