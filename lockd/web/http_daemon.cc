#include "lockd/web/http_daemon.h"

#include <arpa/inet.h>
#include <gnutls/gnutls.h>
#include <netinet/in.h>
#include <strings.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "liblock/api/descriptor.h"

namespace lockd::web {
namespace {

constexpr const char* kTlsVersions = "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1";

struct SocketAddress {
  sockaddr_storage storage{};
  bool ipv6 = false;
};

std::optional<SocketAddress> address_of(const HttpOptions& options) {
  SocketAddress address;
  auto* four = reinterpret_cast<sockaddr_in*>(&address.storage);
  if (inet_pton(AF_INET, options.host.c_str(), &four->sin_addr) == 1) {
    four->sin_family = AF_INET;
    four->sin_port = htons(options.port);
    return address;
  }
  auto* six = reinterpret_cast<sockaddr_in6*>(&address.storage);
  address.storage = {};
  if (inet_pton(AF_INET6, options.host.c_str(), &six->sin6_addr) != 1) return std::nullopt;
  six->sin6_family = AF_INET6;
  six->sin6_port = htons(options.port);
  address.ipv6 = true;
  return address;
}

// libmicrohttpd does not say why it failed to start, and version 1.0 overwrites errno. Binding the
// address again shows whether the address is the reason.
std::string reason_of_failure(const SocketAddress& address) {
  const liblock::Descriptor probe(socket(address.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (!probe || setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      bind(probe.get(), reinterpret_cast<const sockaddr*>(&address.storage),
           sizeof address.storage) != 0) {
    return std::strerror(errno);
  }
  return "the HTTP server did not start; check the limits on open files and threads";
}

}  // namespace

base::Result<HttpDaemon, std::string> start_daemon(const HttpOptions& options, unsigned flags,
                                                   MHD_AccessHandlerCallback handler, void* context,
                                                   std::vector<MHD_OptionItem> settings) {
  auto address = address_of(options);
  if (!address) return base::error(options.host + " is not an IP address");
  if (address->ipv6) flags |= MHD_USE_IPv6;
  const auto credentials = options.tls != nullptr ? options.tls->get() : nullptr;
  if (credentials) {
    flags |= MHD_USE_TLS;
    const auto add = [&](MHD_OPTION option, const char* text) {
      settings.push_back({option, 0, const_cast<char*>(text)});
    };
    add(MHD_OPTION_HTTPS_PRIORITIES, kTlsVersions);
    // libmicrohttpd does not start without these, and reads them only once.
    add(MHD_OPTION_HTTPS_MEM_CERT, credentials->texts().certificate.c_str());
    add(MHD_OPTION_HTTPS_MEM_KEY, credentials->texts().key.c_str());
  }
  settings.push_back({MHD_OPTION_SOCK_ADDR, 0, &address->storage});
  settings.push_back({MHD_OPTION_END, 0, nullptr});

  HttpDaemon daemon(MHD_start_daemon(flags, options.port, nullptr, nullptr, handler, context,
                                     MHD_OPTION_ARRAY, settings.data(), MHD_OPTION_END));
  if (daemon) return daemon;
  const std::string why = reason_of_failure(*address);
  return base::error("cannot listen on " + options.host + " port " + std::to_string(options.port) +
                     ": " + why);
}

std::uint16_t port_of(const HttpDaemon& daemon) {
  const MHD_DaemonInfo* info = MHD_get_daemon_info(daemon.get(), MHD_DAEMON_INFO_BIND_PORT);
  return info == nullptr ? std::uint16_t{0} : info->port;
}

std::string header(MHD_Connection* connection, const char* name) {
  const char* value = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
  return value == nullptr ? "" : value;
}

std::string last_header(MHD_Connection* connection, const char* name) {
  struct Search {
    const char* name;
    const char* value;
  } search{name, ""};
  const auto visit = [](void* context, MHD_ValueKind, const char* key, const char* value) {
    auto& wanted = *static_cast<Search*>(context);
    if (value != nullptr && strcasecmp(key, wanted.name) == 0) wanted.value = value;
    return MHD_YES;
  };
  MHD_get_connection_values(connection, MHD_HEADER_KIND, visit, &search);
  return search.value;
}

std::string argument(MHD_Connection* connection, const char* name) {
  const char* value = nullptr;
  std::size_t size = 0;
  const MHD_Result found = MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, name,
                                                         std::strlen(name), &value, &size);
  return found == MHD_YES && value != nullptr ? std::string(value, size) : "";
}

std::optional<std::string> bearer_token(MHD_Connection* connection) {
  constexpr std::string_view kBearer = "Bearer ";
  const std::string value = header(connection, MHD_HTTP_HEADER_AUTHORIZATION);
  if (strncasecmp(value.c_str(), kBearer.data(), kBearer.size()) != 0) return std::nullopt;
  return value.substr(kBearer.size());
}

gnutls_session_t tls_session_of(MHD_Connection* connection) {
  return static_cast<gnutls_session_t>(
      MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session);
}

std::string peer_of(MHD_Connection* connection) {
  const sockaddr* peer =
      MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
  const void* address = &reinterpret_cast<const sockaddr_in*>(peer)->sin_addr;
  if (peer->sa_family == AF_INET6)
    address = &reinterpret_cast<const sockaddr_in6*>(peer)->sin6_addr;
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(peer->sa_family, address, text.data(), text.size());
  return text.data();
}

int socket_of(MHD_Connection* connection) {
  return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

}  // namespace lockd::web
