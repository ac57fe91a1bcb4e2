// Decides whether a client may have lost the locks that it leaves behind [safety rule 102]. It sees
// only the messages of one connection, from the Welcome on.
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/messages.h"
#include "lockd/clients/sessions/lapse_detector.h"

namespace lockd {

class LossDetector {
 public:
  struct Message {
    base::Instant stamp;
    base::RequestId acknowledged{};
    bool is_keepalive = false;
    bool all_answered = false;  // The daemon has answered all earlier requests.
    bool has_locks = true;      // They may be granted, waiting or cached.
  };

  // Before the Welcome, nothing can be ruled out.
  LossDetector() = default;
  LossDetector(base::Instant now, const liblock::protocol::Welcome& welcome);

  // ---- What the daemon sends ----

  void on_note(const liblock::protocol::LeaseNote& note);
  void on_reply(base::RequestId request) { lapse_.on_reply(request); }
  void on_grant() { may_hold_ = true; }  // Call it after the note of that grant.

  // ---- What the client sends ----

  // The client has read the Welcome.
  void on_capabilities() { lapse_.learn(in_welcome_); }

  void on_message(base::Instant now, const Message& message);
  void on_loss_report(std::uint32_t locks) { reported_ = locks > 0; }

  // ---- Whether a loss was possible ----

  bool lost_at_close(const liblock::protocol::Close& close) const {
    return close.lost || reported_;
  }
  bool lost_at_exit(base::Instant now) const;
  bool lost_at_expiry() const { return may_hold_; }

 private:
  base::Instant client_time(base::Instant now) const;
  base::Duration time_until(base::Instant deadline, base::Instant now) const;

  base::Duration lease_{0};
  LapseDetector lapse_;
  base::Instant in_welcome_;
  base::Instant newest_deadline_;  // It is on the client's clocks, and may be unread.

  // A reading of the client's clocks, and of the daemon's at about the same moment.
  base::Instant client_clock_;
  base::Instant own_clock_;

  bool may_hold_ = true;
  bool reported_ = false;  // The library withdraws its report once the lost locks are released.
};

}  // namespace lockd
