// The calls into libmicrohttpd that both listeners of lockd-web need.
#pragma once

#include <microhttpd.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "lockd/web/tls_credentials.h"

namespace lockd::web {

// A connection is closed if its TLS handshake takes longer.
constexpr unsigned kHandshakeSeconds = 15;

struct HttpOptions {
  std::string host = "127.0.0.1";  // An IP address, without brackets.
  std::uint16_t port = 0;          // 0 selects any free port.

  const CurrentCredentials* tls = nullptr;  // It is null for plain HTTP.
};

struct StopDaemon {
  void operator()(MHD_Daemon* daemon) const { MHD_stop_daemon(daemon); }
};
using HttpDaemon = std::unique_ptr<MHD_Daemon, StopDaemon>;

// Adds the flags and settings for the address and for TLS. With TLS, the caller must create a
// TlsConnection for each connection.
base::Result<HttpDaemon, std::string> start_daemon(const HttpOptions& options, unsigned flags,
                                                   MHD_AccessHandlerCallback handler, void* context,
                                                   std::vector<MHD_OptionItem> settings);

std::uint16_t port_of(const HttpDaemon& daemon);
int socket_of(MHD_Connection* connection);
gnutls_session_t tls_session_of(MHD_Connection* connection);

// Returns the IP address of the other end.
std::string peer_of(MHD_Connection* connection);

// These return an empty string if the request has no such header or query parameter.
std::string header(MHD_Connection* connection, const char* name);
std::string last_header(MHD_Connection* connection, const char* name);
std::string argument(MHD_Connection* connection, const char* name);

std::optional<std::string> bearer_token(MHD_Connection* connection);

}  // namespace lockd::web
