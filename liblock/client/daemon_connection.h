// The connection to the daemon, as the client machine sees it: bytes both ways, what was said on
// it, and when to try another one.
#pragma once

#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "liblock/client/common.h"
#include "liblock/protocol/codec.h"

namespace liblock {

class DaemonConnection {
 public:
  // What is known of one connection.
  struct State {
    explicit State(Instant now) : first_stamp(now), last_stamp(now) {}

    protocol::FrameCutter cutter{protocol::kResponseBytesMax};
    Instant first_stamp;  // No stamp outside these two can be an echo of this connection.
    Instant last_stamp;
    bool resuming = false;
    bool heard = false;
    bool welcomed = false;
    bool primary = false;
    std::uint16_t version = protocol::kVersion;  // That its Welcome said.
    std::optional<Instant> keepalive;            // The one that has not been answered.
    bool acknowledged = false;                   // By a keep-alive.
    bool mute = false;  // Nothing is believed or said any more: to be closed.
  };

  explicit DaemonConnection(Common& common)
      : common_(common), retry_pause_(common.config.retry_first) {}

  // Whether there should be one. One that is mute is kept as long as a lock is relied upon.
  bool wanted(bool relied_on) const;

  void begin();

  // False if there was none. The next one is wanted after a pause.
  bool end();

  bool exists() const { return state_.has_value(); }
  bool talking() const { return state_ && !state_->mute; }
  bool open() const { return talking() && state_->welcomed; }
  bool knows(const base::Feature& feature) const { return state_->version >= feature.version; }
  State& state() { return *state_; }
  const State& state() const { return *state_; }

  // The next answer to these and earlier bytes; none if there is no whole one.
  void append(base::Bytes bytes) { state_->cutter.append(bytes); }
  std::optional<protocol::Response> next();

  void send(const protocol::Request& request);
  std::optional<base::Buffer> poll_transmit();

  // Whether the daemon can have this stamp from us. If not, it is no daemon of ours.
  bool can_echo(Instant stamp) const;

  void hang_up();
  void protocol_error();

  // The daemon is there: the next pause is a short one again.
  void reset_pause() { retry_pause_ = common_.config.retry_first; }

  // When another one is tried, on the boot clock.
  const std::optional<Duration>& retry_at() const { return retry_at_; }
  void handle_timeout();

 private:
  Common& common_;
  std::optional<State> state_;
  base::Buffer out_;
  Duration retry_pause_;
  std::optional<Duration> retry_at_;  // None: at once.
};

}  // namespace liblock
