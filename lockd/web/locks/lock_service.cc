#include "lockd/web/locks/lock_service.h"

#include <poll.h>
#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <utility>

#include "base/os/clocks.h"
#include "liblock/api/defaults.h"
#include "lockd/web/locks/errors.h"
#include "lockd/web/locks/requests.h"
#include "lockd/web/locks/responses.h"
#include "lockd/web/site.h"

namespace lockd::web {
namespace {

// The sessions at the daemon and the other listener need these descriptors.
constexpr std::size_t kReservedDescriptors = gateway::Gateway::kSessionsMax + 640;
constexpr std::size_t kSpareConnections = 512;

constexpr base::Duration kReadinessPollInterval = std::chrono::milliseconds(5);

// Raises the limit of open files as far as it goes. A holder needs a second connection to renew.
std::size_t connections_for(std::size_t holders) {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  getrlimit(RLIMIT_NOFILE, &files);
  const rlim_t usable = files.rlim_cur - std::min<rlim_t>(kReservedDescriptors, files.rlim_cur / 2);
  return static_cast<std::size_t>(std::min<rlim_t>(usable, 2 * holders + kSpareConnections));
}

// A page cannot send a token or JSON to another origin without the server's consent, which it never
// gets. But a browser adds a client certificate by itself, also to a form.
bool may_be_from_page(const ApiRequest& request) {
  if (!request.header("Origin").empty() || !request.header("Sec-Fetch-Site").empty()) return true;
  return !request.token && request.certified_name && !request.body.empty() &&
         !request.header("Content-Type").starts_with("application/json");
}

bool wants_heartbeats(const ApiRequest& request, const gateway::Call& call) {
  return (std::holds_alternative<gateway::Take>(call) ||
          std::holds_alternative<gateway::Arrive>(call)) &&
         request.header("Ringlock-Heartbeats") == "1";
}

}  // namespace

base::Result<Callers, std::string> read_callers(const LockOptions& options) {
  if (options.callers_file.empty()) return Callers();
  auto callers = Callers::read(options.callers_file);
  if (!callers) return callers;
  if (const auto name = callers->name_of(options.read_token))
    return base::error("the token in --token-file is for read-only access; give the caller " +
                       *name + " another one");
  return callers;
}

base::Result<std::unique_ptr<LockService>, liblock::reports::Failure> LockService::start(
    const LockOptions& options) {
  const auto wrong = [](std::string message) {
    return base::error(liblock::reports::Failure{liblock::reports::kConfig, std::move(message)});
  };
  auto sockets = liblock::socket_paths(options.socket.c_str());
  if (!sockets)
    return wrong("the path of lockd's socket is too long; specify a shorter one with --socket");

  LockOptions limited = options;
  const std::size_t connections = connections_for(options.holders_max);
  limited.holders_max = std::min(options.holders_max, connections * 3 / 4);
  std::unique_ptr<LockService> service(new LockService(limited, std::move(*sockets), connections));
  if (const auto loaded = service->load_callers(); !loaded) return wrong(loaded.error());
  for (const HttpOptions& address : options.addresses) {
    const auto port = service->server_.listen(address);
    if (!port)
      return base::error(liblock::reports::Failure{liblock::reports::kUnavailable, port.error()});
    service->addresses_.push_back({address.host, *port, address.tls});
  }
  if (limited.holders_max < options.holders_max)
    std::fprintf(stderr,
                 "lockd-web: the limit on open files allows only %zu holders; raise it to reach "
                 "--max-holders\n",
                 limited.holders_max);
  const auto is_exposed = [](const HttpOptions& address) {
    return address.tls == nullptr && !is_loopback(address.host);
  };
  if (std::ranges::any_of(options.addresses, is_exposed))
    std::fputs(
        "lockd-web: warning: tokens cross the network unencrypted; use --certificate and --key\n",
        stderr);
  return service;
}

LockService::LockService(const LockOptions& options, std::vector<std::string> sockets,
                         std::size_t connections)
    : options_(options),
      metrics_(connections, options.holders_max),
      readiness_(options.socket),
      gateway_(liblock::draw_instance().value(), options.holders_max),
      sockets_(gateway_, std::move(sockets)),
      server_(*this, metrics_, {connections, options.caller_timeout_seconds}) {}

base::Result<void, std::string> LockService::load_callers() {
  auto callers = read_callers(options_);
  if (!callers) return base::error(callers.error());
  const std::lock_guard lock(callers_mutex_);
  callers_ = std::move(*callers);
  return {};
}

void LockService::run() {
  std::vector<pollfd> sources{{sockets_.descriptor(), POLLIN, 0},
                              {server_.hang_up_descriptor(), POLLIN, 0},
                              {server_.handshake_descriptor(), POLLIN, 0}};
  for (const int descriptor : server_.descriptors()) sources.push_back({descriptor, POLLIN, 0});
  for (;;) {
    base::Duration wait = server_.idle_time();
    if (readiness_.is_busy()) wait = std::min(wait, kReadinessPollInterval);
    if (const auto due = gateway_.next_timeout())
      wait = std::clamp(*due - base::read_clocks().boot, base::Duration::zero(), wait);
    poll(sources.data(), sources.size(),
         static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(wait).count()));
    if (sources[0].revents != 0) sockets_.receive();
    if (sources[1].revents != 0) server_.end_closed();
    gateway_.handle_timeout(base::read_clocks());
    send_replies();
    server_.run();
    sockets_.flush();
    send_replies();
    while (const auto ready = readiness_.poll_response())
      server_.respond(ready->first, ready->second);
    metrics_.set_load(server_.connections(), gateway_.open_calls());
  }
}

void LockService::send_replies() {
  while (const auto reply = gateway_.poll_reply())
    server_.respond(reply->call, response_to(*reply));
}

bool LockService::is_from_caller(const ApiRequest& request) {
  return authenticate(request).has_value();
}

// Returns false if the path needs credentials.
bool LockService::serve_public(CallId id, std::string_view path) {
  if (path == kHealthPath) {
    server_.respond(id, {200, "{}\n"});
  } else if (path == kReadyPath) {
    readiness_.ask(id);
  } else if (path == kOpenApiPath) {
    server_.respond(id, {200, std::string(file_named("openapi.json"))});
  } else {
    return false;
  }
  return true;
}

StreamingServer::Handling LockService::on_request(CallId id, const ApiRequest& request) {
  StreamingServer::Handling handling{route_of(request)};
  if (serve_public(id, handling.route.path)) return handling;
  const auto caller = authenticate(request);
  handling.is_authenticated = caller.has_value();
  if (!caller) {
    server_.respond(id, caller.error());
  } else if (const auto call = parse_request(request); !call) {
    server_.respond(id, call.error());
  } else {
    handling.wants_heartbeats = wants_heartbeats(request, *call);
    gateway_.start(base::read_clocks(), id, *caller, *call);
    send_replies();
  }
  return handling;
}

void LockService::on_end(CallId id) {
  readiness_.abandon(id);
  gateway_.abandon(base::read_clocks(), id);
}

base::Result<std::string, ApiResponse> LockService::authenticate(const ApiRequest& request) {
  if (may_be_from_page(request))
    return base::error(error_response(403, "denied",
                                      "web pages may not use locks; send the request from a "
                                      "program, as application/json and without Origin"));
  const std::lock_guard lock(callers_mutex_);
  if (auto name = request.token ? callers_.name_of(*request.token) : request.certified_name)
    return std::move(*name);
  return base::error(
      error_response(401, "unauthorized",
                     "unknown caller; send \"Authorization: Bearer TOKEN\" with a token from "
                     "--callers, or present a certificate signed by --caller-ca"));
}

}  // namespace lockd::web
