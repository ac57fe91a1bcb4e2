// Turns the replies of a gateway into status codes and JSON, as openapi.json describes them.
#pragma once

#include "lockd/web/gateway/calls.h"
#include "lockd/web/locks/exchange.h"

namespace lockd::web {

ApiResponse response_to(const gateway::Reply& reply);

}  // namespace lockd::web
