// Turns the replies of a gateway into status codes and JSON, as openapi.json describes them.
#pragma once

#include <string>

#include "liblock/gateway/calls.h"
#include "tools/web/locks/exchange.h"

namespace tools::web {

ApiResponse response_to(const liblock::gateway::Reply& reply);
ApiResponse error_response(unsigned status, const char* error, const std::string& message);

}  // namespace tools::web
