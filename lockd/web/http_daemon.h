// The calls into libmicrohttpd that both listeners of lockd-web need.
#pragma once

#include <microhttpd.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace lockd::web {

struct HttpOptions {
  std::string host = "127.0.0.1";  // An IP address, without brackets.
  std::uint16_t port = 0;          // 0 selects any free port.

  // PEM data. The first two enable TLS, and the third enables client certificates.
  std::string certificate;
  std::string key;
  std::string client_authority;
};

struct StopDaemon {
  void operator()(MHD_Daemon* daemon) const { MHD_stop_daemon(daemon); }
};
using HttpDaemon = std::unique_ptr<MHD_Daemon, StopDaemon>;

// Adds the flags and settings for the address and for TLS.
base::Result<HttpDaemon, std::string> start_daemon(const HttpOptions& options, unsigned flags,
                                                   MHD_AccessHandlerCallback handler, void* context,
                                                   std::vector<MHD_OptionItem> settings);

std::uint16_t port_of(const HttpDaemon& daemon);
int socket_of(MHD_Connection* connection);

// These return an empty string if the request has no such header or query parameter.
std::string header(MHD_Connection* connection, const char* name);
std::string argument(MHD_Connection* connection, const char* name);

std::optional<std::string> bearer_token(MHD_Connection* connection);

// Whether the peer presented a client certificate signed by the listener's CA.
bool is_certified(MHD_Connection* connection);

}  // namespace lockd::web
