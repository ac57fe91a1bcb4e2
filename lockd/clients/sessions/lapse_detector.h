// Tells from the messages of a client whether its deadline may have passed. The daemon knows which
// deadlines it has sent, and the client's messages show which of them it has certainly received.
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

  // The last note went out with the Welcome, or with a reply to this request.
  void on_welcome(bool resumed);
  void on_reply(base::RequestId request);

  // A message of the client. Returns true if the deadline may have passed before it was sent.
  bool on_message(base::Instant stamp, base::RequestId acknowledged, bool is_keepalive);

  // The caller has another proof that the client has received this deadline.
  void learn(base::Instant deadline);
  const std::optional<base::Instant>& known() const { return known_; }
  const std::optional<base::Instant>& last_keepalive() const { return keepalive_; }

 private:
  struct Reply {
    base::RequestId request{};
    base::Instant deadline;
  };

  std::optional<base::Instant> known_;  // A deadline that the client has certainly received.

  // The first note with the newest echo. Later notes with that echo promise no less.
  liblock::protocol::LeaseNote note_;

  // Deadlines on their way. Any message proves the first, the next keep-alive the second, and an
  // acknowledgement the third.
  std::optional<base::Instant> in_welcome_;
  std::optional<base::Instant> in_keepalive_answer_;
  std::optional<Reply> in_reply_;

  std::optional<base::Instant> keepalive_;  // The stamp of the last one.
  base::RequestId answered_{};  // The client may acknowledge up to here without a new reply.
};

}  // namespace lockd
