// The lock API of lockd-web (docs/http.md). It authenticates requests, and joins the HTTP server,
// the gateway and the daemon's sockets in one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "lockd/web/gateway/gateway.h"
#include "lockd/web/locks/api_metrics.h"
#include "lockd/web/locks/callers.h"
#include "lockd/web/locks/daemon_sockets.h"
#include "lockd/web/locks/readiness.h"
#include "lockd/web/locks/streaming_server.h"

namespace lockd::web {

struct LockOptions {
  std::vector<HttpOptions> addresses;
  std::string socket;
  std::string callers_file;
  std::size_t holders_max = 50'000;
  int caller_timeout_seconds = 10;

  // This token allows reading, and must never name a caller.
  std::string read_token;
};

// Reads and checks the file of callers. Without a file, there are no callers.
base::Result<Callers, std::string> read_callers(const LockOptions& options);

class LockService : private StreamingServer::Listener {
 public:
  static base::Result<std::unique_ptr<LockService>, liblock::reports::Failure> start(
      const LockOptions& options);

  // The addresses of the options, in their order and with the ports in use.
  const std::vector<HttpOptions>& addresses() const { return addresses_; }
  const ApiMetrics& metrics() const { return metrics_; }

  // Serves until the process ends.
  [[noreturn]] void run();

  // Any thread may call this. After an error the old callers stay.
  base::Result<void, std::string> load_callers();

 private:
  using CallId = gateway::CallId;

  LockService(const LockOptions& options, std::vector<std::string> sockets,
              std::size_t connections);

  bool is_from_caller(const ApiRequest& request) override;
  StreamingServer::Handling on_request(CallId id, const ApiRequest& request) override;
  void on_end(CallId id) override;
  base::Result<std::string, ApiResponse> authenticate(const ApiRequest& request);
  bool serve_public(CallId id, std::string_view path);
  void send_replies();

  const LockOptions options_;
  std::vector<HttpOptions> addresses_;
  std::mutex callers_mutex_;
  Callers callers_;
  ApiMetrics metrics_;
  Readiness readiness_;
  gateway::Gateway gateway_;
  DaemonSockets sockets_;
  StreamingServer server_;
};

}  // namespace lockd::web
