#include "tools/web/http_server.h"

#include <arpa/inet.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <strings.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "tools/web/local_user.h"

namespace tools::web {
namespace {

// Each may hold a thread while the daemon is asked.
constexpr unsigned kThreads = 4;
// The rest is for connections that have been ended, but not yet closed.
constexpr unsigned kConnectionsMax = 2 * OpenConnections::kMax;
constexpr const char* kTlsVersions = "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1";
constexpr unsigned kSilenceSeconds = 15;
constexpr std::size_t kRequestBytesMax = std::size_t{32} * 1024;

constexpr std::pair<const char*, const char*> kHeaders[] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
     "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-store"},
};

std::string header(MHD_Connection* connection, const char* name) {
  const char* value = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
  return value == nullptr ? "" : value;
}

std::string authorization(MHD_Connection* connection) {
  constexpr std::string_view kBearer = "Bearer ";
  std::string value = header(connection, MHD_HTTP_HEADER_AUTHORIZATION);
  if (strncasecmp(value.c_str(), kBearer.data(), kBearer.size()) == 0)
    return value.substr(kBearer.size());
  char* password = nullptr;
  char* user = MHD_basic_auth_get_username_password(connection, &password);
  std::string text = password == nullptr ? "" : password;
  MHD_free(user);
  MHD_free(password);
  return text;
}

// Whether the other side has shown a client certificate that our authority has signed.
bool is_certified(MHD_Connection* connection) {
  const MHD_ConnectionInfo* info =
      MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION);
  if (info == nullptr || info->tls_session == nullptr) return false;
  auto* session = static_cast<gnutls_session_t>(info->tls_session);
  unsigned status = 0;
  std::string client = GNUTLS_KP_TLS_WWW_CLIENT;
  gnutls_typed_vdata_st purpose{GNUTLS_DT_KEY_PURPOSE_OID,
                                reinterpret_cast<unsigned char*>(client.data()), 0};
  return gnutls_certificate_verify_peers(session, &purpose, 1, &status) == GNUTLS_E_SUCCESS &&
         status == 0;
}

int socket_of(MHD_Connection* connection) {
  return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

void on_connection(void* shared, MHD_Connection* connection, void**,
                   MHD_ConnectionNotificationCode code) {
  OpenConnections& connections = static_cast<HttpServer::Shared*>(shared)->connections;
  if (code == MHD_CONNECTION_NOTIFY_STARTED) return connections.opened(socket_of(connection));
  connections.closing(socket_of(connection));
}

MHD_Result send(MHD_Connection* connection, const HttpResponse& answer) {
  MHD_Response* response = MHD_create_response_from_buffer(
      answer.body.size(), const_cast<char*>(answer.body.data()), MHD_RESPMEM_MUST_COPY);
  if (response == nullptr) return MHD_NO;
  for (const auto& [name, value] : kHeaders) MHD_add_response_header(response, name, value);
  MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, std::string(answer.type).c_str());
  const MHD_Result queued =
      answer.status == MHD_HTTP_UNAUTHORIZED
          ? MHD_queue_basic_auth_fail_response(
                connection, "Ringlock: any user, the token as password", response)
          : MHD_queue_response(connection, static_cast<unsigned>(answer.status), response);
  MHD_destroy_response(response);
  return queued;
}

MHD_Result handle(void* self, MHD_Connection* connection, const char* path, const char* method,
                  const char*, const char*, std::size_t* body_bytes, void** state) {
  static int begun = 0;
  if (*state == nullptr) {  // Only the headers have come.
    *state = &begun;
    return MHD_YES;
  }
  if (*body_bytes != 0) {  // Nobody has anything to tell us.
    *body_bytes = 0;
    return MHD_YES;
  }
  if (std::strcmp(method, MHD_HTTP_METHOD_GET) != 0 &&
      std::strcmp(method, MHD_HTTP_METHOD_HEAD) != 0)
    return send(connection, {MHD_HTTP_METHOD_NOT_ALLOWED, "text/plain", "only GET and HEAD\n"});
  HttpRequest request;
  request.path = path;
  request.host = header(connection, MHD_HTTP_HEADER_HOST);
  request.authorization = authorization(connection);
  request.certified = is_certified(connection);
  request.argument = [connection](const char* name) -> std::string {
    const char* value = nullptr;
    std::size_t size = 0;
    const MHD_Result found = MHD_lookup_connection_value_n(connection, MHD_GET_ARGUMENT_KIND, name,
                                                           std::strlen(name), &value, &size);
    return found == MHD_YES && value != nullptr ? std::string(value, size) : "";
  };
  request.local_user = [connection] { return user_at_other_end(socket_of(connection)); };
  auto& shared = *static_cast<HttpServer::Shared*>(self);
  shared.connections.used(socket_of(connection));
  return send(connection, shared.handler(request));
}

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

}  // namespace

bool has_certificate(const std::string& pem) {
  gnutls_x509_crt_t certificate = nullptr;
  if (gnutls_x509_crt_init(&certificate) != GNUTLS_E_SUCCESS) return false;
  std::string copy = pem;
  const gnutls_datum_t text{reinterpret_cast<unsigned char*>(copy.data()),
                            static_cast<unsigned>(copy.size())};
  const int result = gnutls_x509_crt_import(certificate, &text, GNUTLS_X509_FMT_PEM);
  gnutls_x509_crt_deinit(certificate);
  return result == GNUTLS_E_SUCCESS;
}

void HttpServer::Stop::operator()(MHD_Daemon* daemon) const {
  MHD_stop_daemon(daemon);
}

base::Result<HttpServer, std::string> HttpServer::start(const HttpOptions& options,
                                                        Handler handler) {
  const auto address = address_of(options);
  if (!address) return base::error(options.host + " is no IP address");
  HttpServer server;
  server.shared_ = std::make_unique<Shared>();
  server.shared_->handler = std::move(handler);

  unsigned flags = MHD_USE_AUTO | MHD_USE_INTERNAL_POLLING_THREAD;
  if (address->ipv6) flags |= MHD_USE_IPv6;
  std::vector<MHD_OptionItem> more;
  const auto add_pem = [&](MHD_OPTION option, const std::string& pem) {
    if (!pem.empty()) more.push_back({option, 0, const_cast<char*>(pem.c_str())});
  };
  if (!options.certificate.empty()) {
    flags |= MHD_USE_TLS;
    more.push_back({MHD_OPTION_HTTPS_PRIORITIES, 0, const_cast<char*>(kTlsVersions)});
  }
  add_pem(MHD_OPTION_HTTPS_MEM_CERT, options.certificate);
  add_pem(MHD_OPTION_HTTPS_MEM_KEY, options.key);
  add_pem(MHD_OPTION_HTTPS_MEM_TRUST, options.client_authority);
  more.push_back({MHD_OPTION_END, 0, nullptr});

  errno = 0;
  server.daemon_.reset(MHD_start_daemon(
      flags, options.port, nullptr, nullptr, handle, server.shared_.get(), MHD_OPTION_SOCK_ADDR,
      reinterpret_cast<const sockaddr*>(&address->storage), MHD_OPTION_THREAD_POOL_SIZE, kThreads,
      MHD_OPTION_CONNECTION_LIMIT, kConnectionsMax, MHD_OPTION_NOTIFY_CONNECTION, on_connection,
      server.shared_.get(), MHD_OPTION_CONNECTION_TIMEOUT, kSilenceSeconds,
      MHD_OPTION_CONNECTION_MEMORY_LIMIT, kRequestBytesMax, MHD_OPTION_ARRAY, more.data(),
      MHD_OPTION_END));
  if (server.daemon_) return server;
  const std::string why = errno != 0 ? std::strerror(errno) : "see the lines above";
  return base::error("can not listen on " + options.host + " port " + std::to_string(options.port) +
                     ": " + why);
}

std::uint16_t HttpServer::port() const {
  const MHD_DaemonInfo* info = MHD_get_daemon_info(daemon_.get(), MHD_DAEMON_INFO_BIND_PORT);
  return info == nullptr ? std::uint16_t{0} : info->port;
}

}  // namespace tools::web
