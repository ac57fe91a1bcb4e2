// The calls on HTTP sessions, and their replies. http-sessions.md describes them as requests.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/mutant.h"
#include "base/slew.h"
#include "liblock/protocol/http_messages.h"

namespace lockd::web::gateway {

using liblock::protocol::HttpOperation;
using liblock::protocol::HttpResult;
using liblock::protocol::HttpSessionKey;

// A client that allows for a slewed clock is promised the whole time, and any other a tenth less
// [safety rule 108].
enum class ClientClock : std::uint8_t { unprotected, protected_from_slew };

inline base::Duration time_for(ClientClock clock, base::Duration real) {
  const bool shortens = clock == ClientClock::unprotected && !MUTANT("http_promise_ignores_slew");
  return shortens ? base::on_slewed_clock(real) : real;
}

// All texts and lists must be within the limits of http_messages.h.

struct OpenSession {
  std::optional<std::uint32_t> lease_ms;
  std::string label;
  std::string address;
  ClientClock clock{};
};

struct RenewSession {
  HttpSessionKey key;
  ClientClock clock{};
};

struct CloseSession {
  HttpSessionKey key;
  bool lost = false;
};

struct Operate {
  HttpSessionKey key;
  base::RequestId acknowledged{};

  // An invalid operation is represented by its result, which the reply repeats in its place.
  std::vector<std::variant<HttpOperation, HttpResult>> operations;

  // The reply is then an HttpResult without an error, or a Refusal. A repeated lock request waits
  // for its grant.
  bool is_single = false;

  // The client accepts `waiting` as the result of a keep, and then gets an event.
  bool keeps_async = false;
};

struct PollEvents {
  HttpSessionKey key;
  std::uint64_t after = 0;
};

// The reply is Passed, a Refusal, or an HttpResult if the arrival still waits.
struct ReadOutcome {
  HttpSessionKey key;
  base::RequestId arrival{};
};

using SessionCall =
    std::variant<OpenSession, RenewSession, CloseSession, Operate, PollEvents, ReadOutcome>;

// A poll waits for a change in the table, and orders no command.
inline bool is_poll(const SessionCall& call) {
  return std::holds_alternative<PollEvents>(call) || std::holds_alternative<ReadOutcome>(call);
}

struct SessionOpened {
  HttpSessionKey key;
  base::Duration lease{};
  base::Duration valid_for{};
};

struct SessionRenewed {
  base::Duration valid_for{};
  std::uint64_t last_event = 0;
};

struct SessionClosed {};

struct Results {
  std::vector<HttpResult> results;
};

struct Events {
  std::vector<HttpResult> events;
};

}  // namespace lockd::web::gateway
