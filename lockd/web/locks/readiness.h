// Answers /health/ready on the lock port. The daemon is asked on another thread, so a frozen one
// delays no other request, and at most four times a second, because anybody may send this request.
#pragma once

#include <future>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/time.h"
#include "lockd/web/gateway/calls.h"
#include "lockd/web/locks/exchange.h"

namespace lockd::web {

class Readiness {
 public:
  explicit Readiness(std::string socket) : socket_(std::move(socket)) {}

  void ask(gateway::CallId id) { waiting_.insert(id); }
  void abandon(gateway::CallId id) { waiting_.erase(id); }

  // Call poll_response() every few milliseconds while is_busy().
  bool is_busy() const { return !waiting_.empty() || probe_.valid(); }
  std::optional<std::pair<gateway::CallId, ApiResponse>> poll_response();

 private:
  std::string socket_;
  std::set<gateway::CallId> waiting_;  // A connection has at most one.
  std::future<ApiResponse> probe_;
  ApiResponse response_;
  base::Duration fresh_until_{};
};

}  // namespace lockd::web
