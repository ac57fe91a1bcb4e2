// A connection to the daemon that acts for a caller and has no session. It greets the daemon and
// notices when that hangs. It is used only once: after a failure the owner makes a new one.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/features.h"
#include "liblock/protocol/codec.h"
#include "lockd/web/gateway/calls.h"

namespace lockd::web::gateway {

class DaemonLink {
 public:
  DaemonLink(Instant now, const std::string& caller);

  // Messages may be sent only while the link is ready.
  bool is_ready() const { return version_ != 0 && !failure_; }
  bool knows(const base::Feature& feature) const { return version_ >= feature.version; }
  void send(const protocol::Request& request);
  std::optional<base::Buffer> poll_transmit();
  std::vector<protocol::HttpAnswer> receive(Instant now, base::Bytes bytes);

  // The first failure is final.
  void fail(const Refusal& why);
  const std::optional<Refusal>& failure() const { return failure_; }

  void handle_timeout(Instant now);
  Duration next_timeout() const { return next_check_; }

 private:
  void on_refusal(const protocol::Refused& refused);

  protocol::FrameCutter frames_{protocol::kResponseBytesMax};
  base::Buffer unsent_;
  base::ProtocolVersion version_ = 0;  // It is 0 until the daemon has answered the greeting.
  bool awaits_bytes_ = true;
  Duration next_check_;
  std::optional<Refusal> failure_;
};

}  // namespace lockd::web::gateway
