// The messages with which a gateway uses the HTTP sessions of one caller (http-sessions.md).
// They need a connection that has sent ActFor and has no session itself.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/barrier_terms.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

constexpr std::size_t kHttpLabelBytesMax = 64;
constexpr std::size_t kHttpAddressBytesMax = 96;
constexpr std::size_t kHttpOperationsMax = 64;  // In one call.
constexpr std::size_t kHttpEventsMax = 256;     // In one answer.

constexpr std::size_t kHttpValuesMax = 192;  // In one page of an outcome.

// The limit is lower for a call with a campaign or an arrival, so that it fits a frame.
constexpr std::size_t kHttpOperationsWithValuesMax = 32;

// A connection may have this many unanswered operations, opens and closes.
constexpr std::size_t kHttpCommandsMax = 256;

struct HttpSessionKey {
  SessionId session{};
  std::array<std::byte, 16> secret{};

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("secret", v.secret);
  }

  friend bool operator==(const HttpSessionKey&, const HttpSessionKey&) = default;
};

struct HttpOperation {
  // `keep_async` does not wait for the disks, and reports the outcome in an event. It needs
  // base::feature::stored_holds.
  enum class Kind : std::uint8_t { lock, keep, release, campaign, arrive, withdraw, keep_async };
  enum class Wait : std::uint8_t { queue, only_try, once };

  Kind kind = Kind::lock;
  RequestId lock{};

  // These describe a lock or a campaign. An arrival has only the two names.
  std::string lockspace{};
  std::string resource{};
  bool shared = false;
  std::uint16_t slots = 0;  // It is 0 for an ordinary lock.
  Wait wait = Wait::queue;
  bool notify = false;

  // This is for an operation that keeps().
  std::uint32_t at_least_ms = 0;

  // This is for Kind::release. The client may have lost the lock [safety rule 102].
  bool lost = false;

  // A campaign and an arrival have a value.
  std::string value{};
  std::uint32_t parties = 0;

  bool keeps() const { return kind == Kind::keep || kind == Kind::keep_async; }
  bool takes_lock() const { return kind == Kind::lock || kind == Kind::campaign; }
  bool starts_request() const { return takes_lock() || kind == Kind::arrive; }

  static void fields(auto& io, auto& v) {
    io.word("kind", v.kind, Kind::lock, Kind::keep_async);
    io("lock", v.lock);
    if (v.keeps()) io("at_least_ms", v.at_least_ms);
    if (v.kind == Kind::release) io("lost", v.lost);
    if (!v.starts_request()) return;
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
    if (v.kind == Kind::arrive) {
      io("parties", v.parties);
      io.text("value", v.value, base::kBarrierValueMax);
      return;
    }
    if (v.kind == Kind::campaign) {
      io.text("value", v.value, kHttpLabelBytesMax);
    } else {
      io("shared", v.shared);
      io("slots", v.slots);
    }
    io.word("wait", v.wait, Wait::queue, Wait::once);
    io("notify", v.notify);
  }

  friend bool operator==(const HttpOperation&, const HttpOperation&) = default;
};

// ---- Gateway to daemon ----

// The gateway numbers its calls. Each gets one HttpAnswer, in any order.

struct HttpOpen {
  std::uint64_t call = 0;
  std::uint32_t lease_ms = 0;
  bool or_less = false;  // The client accepts the cluster's limit if that is lower.
  std::string label;
  std::string address;

  static void fields(auto& io, auto& v) {
    io("call", v.call);
    io("lease_ms", v.lease_ms);
    io("or_less", v.or_less);
    io.text("label", v.label, kHttpLabelBytesMax);
    io.text("address", v.address, kHttpAddressBytesMax);
  }

  friend bool operator==(const HttpOpen&, const HttpOpen&) = default;
};

struct HttpSessionCall {
  std::uint64_t call = 0;
  HttpSessionKey key;

  static void fields(auto& io, auto& v) {
    io("call", v.call);
    io("key", v.key);
  }

  friend bool operator==(const HttpSessionCall&, const HttpSessionCall&) = default;
};

struct HttpRenew : HttpSessionCall {};

struct HttpClose : HttpSessionCall {
  bool lost = false;  // The client may have lost the locks that it has not released.

  static void fields(auto& io, auto& v) {
    HttpSessionCall::fields(io, v);
    io("lost", v.lost);
  }

  friend bool operator==(const HttpClose&, const HttpClose&) = default;
};

struct HttpOperate : HttpSessionCall {
  RequestId acknowledged{};
  std::vector<HttpOperation> operations;

  static void fields(auto& io, auto& v) {
    HttpSessionCall::fields(io, v);
    io("acknowledged", v.acknowledged);
    io.list("operations", v.operations, kHttpOperationsMax);
  }

  friend bool operator==(const HttpOperate&, const HttpOperate&) = default;
};

// Waits for events with a number above `after`. If `lock` is set, it waits instead until that
// request has left the queue.
struct HttpPoll : HttpSessionCall {
  std::uint64_t after = 0;
  RequestId lock{};

  // Asks for the outcome of the arrival `lock`, with the values from this position on.
  std::optional<std::uint32_t> first_value{};

  bool grown() const { return first_value.has_value(); }

  static void fields(auto& io, auto& v) {
    HttpSessionCall::fields(io, v);
    io("after", v.after);
    io("lock", v.lock);
    if (io.grown()) io("first_value", v.first_value);
  }

  friend bool operator==(const HttpPoll&, const HttpPoll&) = default;
};

// The gateway no longer wants the answer to a poll.
struct HttpCancel {
  std::uint64_t call = 0;

  static void fields(auto& io, auto& v) { io("call", v.call); }

  friend bool operator==(const HttpCancel&, const HttpCancel&) = default;
};

// ---- Daemon to gateway ----

enum class HttpError : std::uint8_t {
  none,
  invalid,
  denied,
  conflict,
  gone,
  limit,
  unavailable,
  unsupported
};

// The result of an operation, or an event. It never carries time [safety rule 97].
struct HttpResult {
  enum class State : std::uint8_t { granted, waiting, busy, retry, kept, released };

  RequestId lock{};
  State state = State::released;  // It has no meaning if there is an error.
  Token token{};
  bool wanted = false;
  bool repeated = false;    // The request was known before this operation.
  std::uint64_t event = 0;  // It is 0 in the result of an operation.
  HttpError error = HttpError::none;
  std::string advice{};

  static void fields(auto& io, auto& v) {
    io("lock", v.lock);
    io.word("state", v.state, State::granted, State::released);
    io("token", v.token);
    io("wanted", v.wanted);
    io("repeated", v.repeated);
    io("event", v.event);
    io.word("error", v.error, HttpError::none, HttpError::unsupported);
    io.text("advice", v.advice, kShortAdviceBytesMax);
  }

  static constexpr std::size_t kShortAdviceBytesMax = 220;

  friend bool operator==(const HttpResult&, const HttpResult&) = default;
};

struct HttpOutcomePage {
  struct Value {
    std::string text;

    static void fields(auto& io, auto& v) { io.text("text", v.text, base::kBarrierValueMax); }

    friend bool operator==(const Value&, const Value&) = default;
  };

  base::BarrierEnding ending{};
  std::uint32_t participants = 0;
  std::uint32_t index = 0;  // The position of the arrival among the participants.
  std::vector<Value> values{};

  static void fields(auto& io, auto& v) {
    io.word("ending", v.ending, base::BarrierEnding::released, base::BarrierEnding::deleted);
    io("participants", v.participants);
    io("index", v.index);
    io.list("values", v.values, kHttpValuesMax);
  }

  friend bool operator==(const HttpOutcomePage&, const HttpOutcomePage&) = default;
};

struct HttpAnswer {
  std::uint64_t call = 0;
  HttpError error = HttpError::none;
  std::string advice{};

  // These answer HttpOpen and HttpRenew.
  HttpSessionKey key{};
  Duration lease{0};
  Duration valid_for{0};
  std::uint64_t last_event = 0;

  std::vector<HttpResult> results{};

  // This answers a poll with `first_value`, in place of the results.
  std::optional<HttpOutcomePage> outcome{};

  bool grown() const { return outcome.has_value(); }

  static void fields(auto& io, auto& v) {
    io("call", v.call);
    io.word("error", v.error, HttpError::none, HttpError::unsupported);
    io.text("advice", v.advice, kAdviceBytesMax);
    io("key", v.key);
    io("lease", v.lease);
    io("valid_for", v.valid_for);
    io("last_event", v.last_event);
    if (io.grown()) return io("outcome", v.outcome);
    io.list("results", v.results, kHttpEventsMax);
  }

  friend bool operator==(const HttpAnswer&, const HttpAnswer&) = default;
};

}  // namespace liblock::protocol
