// The lock API of lockd-web (http.md). It authenticates requests, and joins the HTTP server,
// the gateway and the daemon's sockets in one thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "lockd/web/gateway/cluster_tokens.h"
#include "lockd/web/gateway/gateway.h"
#include "lockd/web/locks/api_metrics.h"
#include "lockd/web/locks/api_port.h"
#include "lockd/web/locks/caller_feed.h"
#include "lockd/web/locks/callers.h"
#include "lockd/web/locks/daemon_sockets.h"
#include "lockd/web/locks/readiness.h"
#include "lockd/web/locks/streaming_server.h"

namespace lockd::web {

struct LockOptions {
  std::vector<HttpOptions> addresses;
  std::string socket;
  std::size_t holders_max = 50'000;
  int caller_timeout_seconds = 10;
  bool has_own_options = false;  // Otherwise the cluster decides whether the port is open.
};

class LockService : private StreamingServer::Listener {
 public:
  static base::Result<std::unique_ptr<LockService>, liblock::reports::Failure> start(
      const LockOptions& options, Callers callers);

  // The addresses of the options, in their order and with the ports in use. Call it before run().
  const std::vector<HttpOptions>& addresses() const { return port_.addresses(); }

  // The result is null until the port has been opened.
  const ApiMetrics* metrics() const { return has_listened_ ? &metrics_ : nullptr; }

  // Serves until the process ends.
  [[noreturn]] void run();

  // Any thread may call these. The problem is reported to the daemon, for `lockctl doctor`.
  void set_callers(Callers callers);
  void set_file_problem(std::string problem);

 private:
  using CallId = gateway::CallId;
  using ParsedCall = base::Result<gateway::Call, ApiResponse>;

  LockService(const LockOptions& options, std::vector<std::string> sockets,
              std::size_t connections);

  bool is_from_caller(const ApiRequest& request) override;
  StreamingServer::Handling on_request(CallId id, const ApiRequest& request) override;
  void on_end(CallId id) override;
  base::Result<std::string, ApiResponse> authenticate(const ApiRequest& request);
  bool serve_public(CallId id, std::string_view path);
  void send_replies();
  void start_call(CallId id, const std::string& caller, const ParsedCall& call);
  void follow_cluster(bool has_answer);
  void apply_decisions();
  void warn_of_limit();

  const LockOptions options_;
  std::size_t wanted_holders_ = 0;
  std::atomic<bool> has_listened_ = false;
  std::mutex files_mutex_;  // It guards the next two.
  Callers callers_;
  std::string file_problem_;
  gateway::ClusterTokens tokens_;
  std::map<CallId, ParsedCall> undecided_;  // These wait for `tokens_`.
  bool was_waiting_ = false;
  CallerFeed feed_;
  ApiMetrics metrics_;
  Readiness readiness_;
  gateway::Gateway gateway_;
  DaemonSockets sockets_;
  StreamingServer server_;
  ApiPort port_;
};

}  // namespace lockd::web
