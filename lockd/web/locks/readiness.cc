#include "lockd/web/locks/readiness.h"

#include <algorithm>
#include <chrono>
#include <system_error>

#include "base/os/clocks.h"
#include "liblock/reports/query.h"
#include "lockd/web/locks/errors.h"

namespace lockd::web {
namespace {

constexpr int kProbeTimeoutMs = 1000;
constexpr std::chrono::milliseconds kProbeLifetime{250};

// The reasons reveal no paths or addresses, because the client has shown no credentials.
ApiResponse not_ready(const std::string& reason) {
  return error_response({gateway::Error::unavailable, reason + "; try another server"});
}

ApiResponse probe(const std::string& socket) {
  constexpr const char* kSilent = "lockd does not answer";
  auto query = liblock::reports::Query::connect(socket, kProbeTimeoutMs);
  const auto status = query ? query->status() : base::error(query.error());
  if (!status) return not_ready(kSilent);
  if (!status->primary) return not_ready("this node has no quorum");
  const auto list = query->members();
  if (!list) return not_ready(kSilent);
  if (std::ranges::any_of(list->members, [](const auto& one) { return one.self && one.witness; }))
    return not_ready("this node is a witness, and grants no locks");
  if (status->state != "active") return not_ready("this node does not grant locks yet");
  const auto meters = query->meters();
  if (!meters) return not_ready(kSilent);
  if (meters->lease_left <= base::Duration::zero()) return not_ready("this node has no lease");
  return {200, "{}\n"};
}

}  // namespace

std::optional<std::pair<gateway::CallId, ApiResponse>> Readiness::poll_response() {
  if (!is_busy()) return std::nullopt;
  const base::Duration now = base::read_clocks().boot;
  if (probe_.valid()) {
    if (probe_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
    response_ = probe_.get();
    fresh_until_ = now + kProbeLifetime;
  }
  if (waiting_.empty()) return std::nullopt;
  if (now >= fresh_until_) {
    try {
      probe_ = std::async(std::launch::async, probe, socket_);
      return std::nullopt;
    } catch (const std::system_error&) {
      response_ = not_ready("this server cannot start a thread");
    }
  }
  return std::pair(waiting_.extract(waiting_.begin()).value(), response_);
}

}  // namespace lockd::web
