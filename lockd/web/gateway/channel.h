// One connection of a gateway to the daemon, with the calls that it serves.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "lockd/web/gateway/calls.h"

namespace lockd::web::gateway {

// After this time without a lease or an answer, waiting callers are sent to another server.
constexpr Duration kOutageMax = std::chrono::seconds(2);

// A caller's channel stays open for this long after its last use.
constexpr Duration kChannelLinger = std::chrono::seconds(60);

class Channel {
 public:
  Channel() = default;
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  virtual ~Channel() = default;

  // The owner calls advance() before start(), and after every input.
  virtual void start(Instant now, CallId id, const Call& call) = 0;
  virtual void abandon(Instant now, CallId id) = 0;
  virtual void advance(Instant now) = 0;
  virtual std::optional<Duration> next_timeout() const = 0;
  virtual bool has_hold(const std::string& /*hold*/) const { return false; }

  virtual bool wants_connection() const = 0;
  virtual std::optional<base::Buffer> poll_transmit() = 0;
  virtual void handle_connected(Instant now) = 0;
  virtual void handle_unreachable(Instant now, const std::string& reason) = 0;
  virtual void handle_bytes(Instant now, base::Bytes bytes) = 0;
  virtual void handle_disconnected(Instant now) = 0;

  // A channel that is closing accepts no calls. One that is closed has no connection, and can be
  // destroyed.
  enum class Phase : std::uint8_t { open, closing, closed };
  virtual Phase phase() const = 0;
};

inline Refusal daemon_is_unreachable(const std::string& reason) {
  return {Error::unavailable,
          "this server cannot reach lockd (" + reason + "); try another server"};
}

}  // namespace lockd::web::gateway
