// Finds the route of a request to the lock API, and turns it into a call of the gateway.
#pragma once

#include "base/result.h"
#include "lockd/web/gateway/calls.h"
#include "lockd/web/locks/exchange.h"

namespace lockd::web {

// The server answers GET and HEAD for these paths itself, without authentication.
constexpr std::string_view kHealthPath = "/health";
constexpr std::string_view kReadyPath = "/health/ready";
constexpr std::string_view kOpenApiPath = "/v1/openapi.json";

RouteName route_of(const ApiRequest& request);

// The error is the response to send.
base::Result<gateway::Call, ApiResponse> parse_request(const ApiRequest& request);

}  // namespace lockd::web
