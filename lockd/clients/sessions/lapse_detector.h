// Tracks the deadline that a client has certainly received. The daemon knows which deadlines it has
// sent, and the client's messages show which of them have arrived.
// All times here are readings of the client's clocks.
#pragma once

#include <optional>

#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/messages.h"

namespace lockd {

// For one connection.
class LapseDetector {
 public:
  // To be called for every note that the daemon sends.
  void on_note(const liblock::protocol::LeaseNote& note);

  // The last note went out with a reply to this request.
  void on_reply(base::RequestId request);

  // A message of the client.
  void on_message(base::Instant stamp, base::RequestId acknowledged, bool is_keepalive);

  // The caller has another proof that the client has received this deadline.
  void learn(base::Instant deadline);
  const std::optional<base::Instant>& known() const { return known_; }

 private:
  struct Reply {
    base::RequestId request{};
    base::Instant deadline;
  };

  std::optional<base::Instant> known_;  // A deadline that the client has certainly received.

  // The first note with the newest echo. Later notes with that echo promise no less.
  liblock::protocol::LeaseNote note_;

  // Deadlines on their way. The next keep-alive proves the first, and an acknowledgement the
  // second.
  std::optional<base::Instant> in_keepalive_answer_;
  std::optional<Reply> in_reply_;

  std::optional<base::Instant> keepalive_;  // The stamp of the last one.
  base::RequestId answered_{};  // The client may acknowledge up to here without a new reply.
};

}  // namespace lockd
