// The client machine's view of its connection: the buffers, the protocol state and the reconnect
// timer.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "liblock/client/common.h"
#include "liblock/protocol/codec.h"

namespace liblock {

class DaemonConnection {
 public:
  // The state of one connection.
  struct State {
    explicit State(Instant now) : first_stamp(now), last_stamp(now) {}

    protocol::FrameCutter cutter{protocol::kResponseBytesMax};
    Instant first_stamp;  // No stamp outside these two can be an echo of this connection.
    Instant last_stamp;
    std::uint32_t pid = 0;
    bool resuming = false;
    bool heard = false;
    bool welcomed = false;
    bool primary = false;
    bool awaits_lease = false;  // No request is sent until the daemon has granted the lease.
    base::ProtocolVersion version = 0;  // From the Welcome.
    std::optional<Instant> keepalive;   // The one that has not been answered.
    bool acknowledged = false;          // By a keep-alive.
    bool mute = false;                  // Input is ignored and nothing is sent until it closes.
  };

  explicit DaemonConnection(Common& common)
      : common_(common), retry_pause_(common.config.retry_first) {}

  // Whether a connection is needed. A mute one stays open while the program relies on a lock.
  bool wanted(bool relied_on) const;

  void begin();

  // Returns false if there was no connection. A reconnect follows after a delay.
  bool end();

  bool exists() const { return state_.has_value(); }
  bool talking() const { return state_ && !state_->mute; }
  bool open() const { return talking() && state_->welcomed; }
  bool knows(const base::Feature& feature) const { return state_->version >= feature.version; }
  State& state() { return *state_; }
  const State& state() const { return *state_; }

  // Buffers received bytes until they form a complete reply.
  void append(base::Bytes bytes) { state_->cutter.append(bytes); }
  std::optional<protocol::Response> next();

  void send(const protocol::Request& request);
  std::optional<base::Buffer> poll_transmit();

  // Whether this client can have sent the stamp. If not, the peer is violating the protocol.
  bool can_echo(Instant stamp) const;

  void hang_up();
  void protocol_error();

  // Resets the reconnect delay once the daemon has responded.
  void reset_pause() { retry_pause_ = common_.config.retry_first; }

  // The time of the next connection attempt, on the boot clock.
  const std::optional<Duration>& retry_at() const { return retry_at_; }
  void handle_timeout();

 private:
  Common& common_;
  std::optional<State> state_;
  base::Buffer out_;
  Duration retry_pause_;
  std::optional<Duration> retry_at_;  // Empty means immediately.
};

}  // namespace liblock
