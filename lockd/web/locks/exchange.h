// A request to the lock API and its response, apart from the HTTP library.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace lockd::web {

constexpr std::size_t kApiBodyBytesMax = 4096;

// The views and functions are valid only while the request is being handled.
struct ApiRequest {
  std::string_view method;
  std::string_view path;
  std::string_view body;
  bool is_too_large = false;
  std::optional<std::string> token;
  std::optional<std::string> certified_name;
  std::function<std::string(const char*)> header;
  std::function<std::string(const char*)> argument;
};

struct ApiResponse {
  unsigned status = 200;
  std::string line;  // JSON, with a line break at its end.

  // If the first response to a request is not the last, they form a stream with the first status.
  bool is_last = true;

  const char* allow = nullptr;  // The method that a response with the status 405 suggests.
};

}  // namespace lockd::web
