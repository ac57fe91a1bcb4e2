// A small web server built on libmicrohttpd. It serves GET and HEAD on a few threads with bounded
// resources. The handler is responsible for access control and content.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "lockd/web/http_daemon.h"
#include "lockd/web/open_connections.h"

namespace lockd::web {

struct HttpRequest {
  std::string path;           // Decoded, without the query string.
  std::string host;           // The Host header.
  std::string authorization;  // A bearer token, or the password of basic authentication.
  bool certified = false;     // The client has a certificate signed by our CA.

  // Returns the value of a query parameter, or an empty string if it is absent.
  std::function<std::string(const char* name)> argument;

  // The local user who sent the request, if that can be determined.
  std::function<std::optional<uid_t>()> local_user{};
};

struct HttpResponse {
  int status = 200;
  std::string_view type = "application/json";
  std::string body;
};

class HttpServer {
 public:
  using Handler = std::function<HttpResponse(const HttpRequest&)>;

  // Starts serving immediately. `handler` is called from several threads.
  static base::Result<HttpServer, std::string> start(const HttpOptions& options, Handler handler);

  std::uint16_t port() const { return port_of(daemon_); }

  // State shared with libmicrohttpd's threads.
  struct Shared {
    Handler handler;
    const CurrentCredentials* tls = nullptr;
    OpenConnections connections;
  };

 private:
  std::unique_ptr<Shared> shared_;
  HttpDaemon daemon_;
};

}  // namespace lockd::web
