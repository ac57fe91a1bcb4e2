// A request to the lock API and its response, apart from the HTTP library.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace lockd::web {

constexpr std::size_t kApiBodyBytesMax = 4096;
constexpr std::size_t kBatchBytesMax = 32768;

// A route as openapi.json names it. The views refer to constants.
struct RouteName {
  std::string_view method = "other";
  std::string_view path = "other";
};

// The views and functions are valid only while the request is being handled.
struct ApiRequest {
  std::string_view method;
  std::string_view path;
  std::string_view body;
  bool is_too_large = false;  // The server has discarded part of the body.
  std::optional<std::string> token;
  std::optional<std::string> certified_name;
  std::function<std::string(const char*)> header;
  std::function<std::string(const char*)> last_header;
  std::function<std::string(const char*)> argument;
  std::function<std::string()> peer;
};

struct ApiResponse {
  unsigned status = 200;
  std::string line;  // JSON, with a line break at its end.

  // If the first response to a request is not the last, they form a stream with the first status.
  bool is_last = true;

  std::string allow{};  // The methods that a response with the status 405 suggests.
};

}  // namespace lockd::web
