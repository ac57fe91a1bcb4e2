// A simulated HTTP request and its response. They stand for what lockd-web parses and prints.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "lockd/web/gateway/calls.h"

namespace sim {

namespace gateway = lockd::web::gateway;
using liblock::protocol::HttpError;
using liblock::protocol::HttpOperation;
using liblock::protocol::HttpResult;
using liblock::protocol::HttpSessionKey;

struct HttpCall {
  std::string caller;
  gateway::SessionCall body;
  bool is_foreign = false;  // The caller or the secret is not that of the session.

  // An open has none.
  std::optional<base::SessionId> session() const {
    const auto session_in = [](const auto& one) -> std::optional<base::SessionId> {
      if constexpr (requires { one.key; }) return one.key.session;
      return std::nullopt;
    };
    return std::visit(session_in, body);
  }
};

using HttpOutcome = decltype(gateway::Reply::outcome);

inline bool is_refusal(const HttpOutcome& outcome, gateway::Error error) {
  const auto* refusal = std::get_if<gateway::Refusal>(&outcome);
  return refusal != nullptr && refusal->error == error;
}

// Returns one result for each operation, or none if the whole call has failed.
inline std::vector<HttpResult> results_in(const gateway::Operate& call,
                                          const HttpOutcome& outcome) {
  if (const auto* batch = std::get_if<gateway::Results>(&outcome)) return batch->results;
  if (const auto* single = std::get_if<HttpResult>(&outcome)) return {*single};
  for (const HttpError error :
       {HttpError::invalid, HttpError::denied, HttpError::conflict, HttpError::limit}) {
    if (call.is_single && is_refusal(outcome, gateway::refusal_of(error, {}).error))
      return {{.lock = std::get<HttpOperation>(call.operations.front()).lock, .error = error}};
  }
  return {};
}

}  // namespace sim
