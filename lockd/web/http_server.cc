#include "lockd/web/http_server.h"

#include <microhttpd.h>

#include <cstring>
#include <utility>

#include "lockd/web/local_user.h"
#include "lockd/web/tls_connection.h"

namespace lockd::web {
namespace {

// Each may hold a thread while the daemon is asked.
constexpr unsigned kThreads = 4;
// The rest is for connections that have been ended, but not yet closed.
constexpr unsigned kConnectionsMax = 2 * OpenConnections::kMax;
// libmicrohttpd counts an unfinished handshake as silence.
constexpr unsigned kSilenceSeconds = kHandshakeSeconds;
constexpr std::size_t kRequestBytesMax = std::size_t{32} * 1024;

constexpr std::pair<const char*, const char*> kHeaders[] = {
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
     "img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-store"},
};

std::string authorization(MHD_Connection* connection) {
  if (auto token = bearer_token(connection)) return *token;
  char* password = nullptr;
  char* user = MHD_basic_auth_get_username_password(connection, &password);
  std::string text = password == nullptr ? "" : password;
  MHD_free(user);
  MHD_free(password);
  return text;
}

// With TLS, the context of a connection owns its TlsConnection.
void on_connection(void* self, MHD_Connection* connection, void** context,
                   MHD_ConnectionNotificationCode code) {
  auto& shared = *static_cast<HttpServer::Shared*>(self);
  if (code == MHD_CONNECTION_NOTIFY_STARTED) {
    if (shared.tls != nullptr)
      *context = new TlsConnection(tls_session_of(connection), *shared.tls, Audience::readers);
    shared.connections.opened(socket_of(connection));
  } else {
    shared.connections.closing(socket_of(connection));
    delete static_cast<TlsConnection*>(*context);
  }
}

bool is_certified(MHD_Connection* connection) {
  auto* tls = static_cast<TlsConnection*>(
      MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context);
  return tls != nullptr && tls->verify_client();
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
                connection, "Ringlock: enter any user name and the token as the password", response)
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
  request.argument = [connection](const char* name) { return argument(connection, name); };
  request.local_user = [connection] { return user_at_other_end(socket_of(connection)); };
  auto& shared = *static_cast<HttpServer::Shared*>(self);
  shared.connections.used(socket_of(connection));
  return send(connection, shared.handler(request));
}

}  // namespace

base::Result<HttpServer, std::string> HttpServer::start(const HttpOptions& options,
                                                        Handler handler) {
  HttpServer server;
  server.shared_ = std::make_unique<Shared>();
  server.shared_->handler = std::move(handler);
  server.shared_->tls = options.tls;

  // With epoll, libmicrohttpd would retry an unfinished TLS handshake in a busy loop.
  auto daemon = start_daemon(
      options, MHD_USE_POLL | MHD_USE_INTERNAL_POLLING_THREAD, handle, server.shared_.get(),
      {{MHD_OPTION_THREAD_POOL_SIZE, kThreads, nullptr},
       {MHD_OPTION_CONNECTION_LIMIT, kConnectionsMax, nullptr},
       {MHD_OPTION_NOTIFY_CONNECTION, reinterpret_cast<std::intptr_t>(&on_connection),
        server.shared_.get()},
       {MHD_OPTION_CONNECTION_TIMEOUT, kSilenceSeconds, nullptr},
       {MHD_OPTION_CONNECTION_MEMORY_LIMIT, kRequestBytesMax, nullptr}});
  if (!daemon) return base::error(daemon.error());
  server.daemon_ = std::move(*daemon);
  return server;
}

}  // namespace lockd::web
