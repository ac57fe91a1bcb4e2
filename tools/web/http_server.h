// A small web server on libmicrohttpd: GET and HEAD, a few threads, limits on everything. Who may
// ask, and what is answered, others decide.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "tools/web/http_daemon.h"
#include "tools/web/open_connections.h"

namespace tools::web {

struct HttpRequest {
  std::string path;           // As text, without the question behind it.
  std::string host;           // As the browser names us.
  std::string authorization;  // A token ("Bearer"), or the password that a browser asked for.
  bool certified = false;     // The client has a certificate of our authority.

  // What stands behind "?name="; empty if nothing does.
  std::function<std::string(const char* name)> argument;

  // The user of this machine who has sent it, if that can be found out.
  std::function<std::optional<uid_t>()> local_user{};
};

struct HttpResponse {
  int status = 200;
  std::string_view type = "application/json";
  std::string body;
};

// Whether the text has a certificate in PEM.
bool has_certificate(const std::string& pem);

class HttpServer {
 public:
  using Handler = std::function<HttpResponse(const HttpRequest&)>;

  // Serves at once. `handler` is called by several threads.
  static base::Result<HttpServer, std::string> start(const HttpOptions& options, Handler handler);

  std::uint16_t port() const { return port_of(daemon_); }

  // What the threads of libmicrohttpd use.
  struct Shared {
    Handler handler;
    OpenConnections connections;
  };

 private:
  std::unique_ptr<Shared> shared_;
  HttpDaemon daemon_;
};

}  // namespace tools::web
