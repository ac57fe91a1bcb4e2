#include "lockd/web/locks/lock_service.h"

#include <poll.h>
#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>
#include <utility>

#include "base/features.h"
#include "base/os/clocks.h"
#include "liblock/api/defaults.h"
#include "lockd/web/access.h"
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

std::optional<base::TokenHash> cluster_token_of(const ApiRequest& request) {
  if (!request.token || may_be_from_page(request)) return std::nullopt;
  const std::string_view token = trim_secret(*request.token);
  if (!token.starts_with(base::kClusterTokenPrefix)) return std::nullopt;
  return Callers::hash_of(token);
}

ApiResponse unknown_cluster_token() {
  return error_response(
      401, "unauthorized",
      "this cluster does not know the token: it was removed, is mistyped, or belongs to "
      "another cluster. For a new one, run \"lockctl callers add NAME\" on a node");
}

}  // namespace

base::Result<std::unique_ptr<LockService>, liblock::reports::Failure> LockService::start(
    const LockOptions& options, Callers callers) {
  auto sockets = liblock::socket_paths(options.socket.c_str());
  if (!sockets && options.has_own_options)
    return base::error(liblock::reports::Failure{
        liblock::reports::kConfig,
        "the path of lockd's socket is too long; specify a shorter one with --socket"});

  LockOptions limited = options;
  const std::size_t connections = connections_for(options.holders_max);
  limited.holders_max = std::min(options.holders_max, connections * 3 / 4);
  std::unique_ptr<LockService> service(
      new LockService(limited, sockets.value_or(std::vector<std::string>()), connections));
  service->wanted_holders_ = options.holders_max;
  service->set_callers(std::move(callers));
  if (const auto started = service->port_.start(); !started)
    return base::error(liblock::reports::Failure{liblock::reports::kUnavailable, started.error()});
  service->warn_of_limit();
  const auto is_exposed = [](const HttpOptions& address) {
    return address.tls == nullptr && !is_loopback(address.host);
  };
  if (std::ranges::any_of(service->addresses(), is_exposed))
    std::fputs(
        "lockd-web: warning: tokens cross the network unencrypted; use --certificate and --key\n",
        stderr);
  return service;
}

LockService::LockService(const LockOptions& options, std::vector<std::string> sockets,
                         std::size_t connections)
    : options_(options),
      feed_(options.socket),
      metrics_(connections, options.holders_max),
      readiness_(options.socket),
      gateway_(liblock::draw_instance().value(), options.holders_max),
      sockets_(gateway_, std::move(sockets)),
      server_(*this, metrics_, {connections, options.caller_timeout_seconds}),
      port_(server_, options.addresses, options.has_own_options) {}

void LockService::warn_of_limit() {
  if (addresses().empty() || has_listened_.exchange(true)) return;
  if (options_.holders_max < wanted_holders_)
    std::fprintf(stderr,
                 "lockd-web: the limit on open files allows only %zu holders; raise it to reach "
                 "--max-holders\n",
                 options_.holders_max);
}

void LockService::set_callers(Callers callers) {
  const std::lock_guard lock(files_mutex_);
  callers_ = std::move(callers);
}

void LockService::set_file_problem(std::string problem) {
  const std::lock_guard lock(files_mutex_);
  file_problem_ = std::move(problem);
}

void LockService::run() {
  std::thread([this] { feed_.run(); }).detach();
  std::vector<pollfd> sources;
  for (bool has_answer = true;; has_answer = sources[2].revents != 0) {
    follow_cluster(has_answer);
    if (has_answer) {
      sources = {{sockets_.descriptor(), POLLIN, 0},
                 {server_.hang_up_descriptor(), POLLIN, 0},
                 {feed_.descriptor(), POLLIN, 0},
                 {server_.handshake_descriptor(), POLLIN, 0}};
      for (const int descriptor : server_.descriptors()) sources.push_back({descriptor, POLLIN, 0});
    }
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

void LockService::follow_cluster(bool has_answer) {
  if (const auto answer = has_answer ? feed_.take() : std::nullopt) {
    tokens_.on_list(base::read_clocks(), answer->sent, answer->list);
    port_.follow(answer->list);
    warn_of_limit();
  }
  if (has_answer || tokens_.is_waiting()) {
    tokens_.handle_timeout(base::read_clocks());
    apply_decisions();
    sockets_.flush();
    send_replies();
  }
  if (std::exchange(was_waiting_, tokens_.is_waiting()) == tokens_.is_waiting() && !has_answer)
    return;
  liblock::protocol::CallersQuery query = port_.query();
  if (const std::lock_guard lock(files_mutex_); query.server->problem.empty())
    query.server->problem = file_problem_.substr(0, liblock::protocol::kAdviceBytesMax);
  feed_.set_query(query, tokens_.is_waiting() || port_.awaits_certificate());
}

// The lock of a stream that ends here stays held until its deadline [safety rule 76].
void LockService::apply_decisions() {
  using Kind = gateway::ClusterTokens::Decision::Kind;
  while (const auto decision = tokens_.poll_decision()) {
    const CallId id = decision->call;
    const auto undecided = undecided_.extract(id);
    if (decision->kind == Kind::accepted) {
      if (!undecided) continue;
      start_call(id, decision->caller, undecided.mapped());
      server_.set_authenticated(id);
    } else if (decision->kind == Kind::refused) {
      server_.respond(id, unknown_cluster_token());
      gateway_.abandon(base::read_clocks(), id);
    } else {
      server_.respond(id, error_response({gateway::Error::unavailable,
                                          "this server cannot check the token, because it has no "
                                          "daemon with a quorum; try another server"}));
    }
  }
}

void LockService::start_call(CallId id, const std::string& caller, const ParsedCall& call) {
  if (!call) return server_.respond(id, call.error());
  gateway_.start(base::read_clocks(), id, caller, *call);
  send_replies();
}

void LockService::send_replies() {
  while (const auto reply = gateway_.poll_reply())
    server_.respond(reply->call, response_to(*reply));
}

bool LockService::is_from_caller(const ApiRequest& request) {
  if (authenticate(request)) return true;
  const auto hash = cluster_token_of(request);
  return hash && tokens_.caller_of(base::read_clocks(), *hash);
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
  const auto hash = caller ? std::nullopt : cluster_token_of(request);
  if (!caller && !hash) {
    server_.respond(id, caller.error());
    return handling;
  }
  const base::Instant now = base::read_clocks();
  handling.is_authenticated = caller || tokens_.caller_of(now, *hash);
  ParsedCall call = parse_request(request);
  handling.wants_heartbeats = call && wants_heartbeats(request, *call);
  if (caller) {
    start_call(id, *caller, call);
    return handling;
  }
  // The body of an unknown caller is cut early, although a known one may send that much.
  if (request.is_too_large && !handling.is_authenticated)
    call = base::error(error_response(
        {gateway::Error::unavailable, "this server has only just learned the token; try again"}));
  undecided_.emplace(id, std::move(call));
  tokens_.ask(now, id, *hash);
  apply_decisions();
  return handling;
}

void LockService::on_end(CallId id) {
  readiness_.abandon(id);
  tokens_.end(id);
  undecided_.erase(id);
  gateway_.abandon(base::read_clocks(), id);
}

base::Result<std::string, ApiResponse> LockService::authenticate(const ApiRequest& request) {
  if (may_be_from_page(request))
    return base::error(error_response(403, "denied",
                                      "web pages may not use locks; send the request from a "
                                      "program, as application/json and without Origin"));
  const std::lock_guard lock(files_mutex_);
  if (auto name =
          request.token ? callers_.name_of(trim_secret(*request.token)) : request.certified_name)
    return std::move(*name);
  return base::error(error_response(
      401, "unauthorized",
      "unknown caller; send \"Authorization: Bearer TOKEN\" with a token from "
      "\"lockctl callers add\" or --callers, or present a certificate signed by --caller-ca"));
}

}  // namespace lockd::web
