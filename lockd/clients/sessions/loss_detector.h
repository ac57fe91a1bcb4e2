// Decides whether a client may have lost the locks that it releases or leaves behind [safety rule
// 102]. It sees only the messages of one connection, from the Welcome on.
#pragma once

#include <cstdint>
#include <optional>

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
    std::optional<base::RequestId> request{};  // A keep-alive has none.
    bool all_answered = false;                 // The daemon has answered all earlier requests.
    bool has_locks = true;                     // They may be granted, waiting or cached.
  };

  // Before the Welcome, nothing can be ruled out.
  LossDetector() = default;
  LossDetector(base::Instant now, const liblock::protocol::Welcome& welcome, base::Duration margin);

  // ---- What the daemon sends ----

  void on_note(base::Instant now, const liblock::protocol::LeaseNote& note);
  void on_reply(base::RequestId request) { lapse_.on_reply(request); }
  void on_grant() { may_hold_ = true; }  // Call it after the note of that grant.

  // The echo of a note sets the time of the client's next keep-alive. If that time would put an old
  // library in doubt, this returns an older echo for a further note.
  std::optional<base::Instant> echo_for_reminder(base::Instant echo) const;

  // ---- What the client sends ----

  // The client has read the Welcome. An old library names the last request that it had made by
  // then, and `executed` says whether the table has executed that request.
  void on_current_library();
  void on_old_library(base::RequestId last, bool executed);

  void on_message(base::Instant now, const Message& message);
  void on_loss_report(std::uint32_t locks) { reported_ = locks > 0; }

  // ---- Whether a loss was possible ----

  // `writes` says that the lock is held in PW or EX.
  bool lost_at_release(const liblock::operations::Release& release, bool writes) const;
  bool lost_at_close(base::Instant now, const liblock::protocol::Close& close) const;
  bool lost_at_exit(base::Instant now) const;
  bool lost_at_expiry() const { return may_hold_; }

  bool library_reports_losses() const { return is_current_; }

 private:
  // An old library may have queued releases of lost locks that it has not sent yet.
  struct Doubt {
    std::optional<base::RequestId> last{};  // No later request is such a release.
    std::optional<base::Instant> since{};   // The client's margin has begun by this stamp.
    bool was_idle = false;                  // Nothing was in flight after the previous message.
    base::RequestId awaited{};              // Its acknowledgement ends the current round trip.
    unsigned round_trips = 0;               // They have begun while the client had room to send.
  };

  bool shows_empty_queue(Doubt& doubt, const Message& message) const;
  base::Instant client_time(base::Instant now) const;
  base::Duration time_until(base::Instant deadline, base::Instant now) const;
  bool is_in_grace_period(base::Instant now) const;

  base::Duration lease_{0};
  base::Duration margin_{0};
  LapseDetector lapse_;
  base::Instant in_welcome_;
  base::Instant newest_deadline_;  // It is on the client's clocks, and may be unread.

  // The stamp of the last keep-alive but one. Until there is one, this is the echo of the Welcome.
  base::Instant previous_keepalive_;

  // A reading of the client's clocks, and of the daemon's at about the same moment.
  base::Instant client_clock_;
  base::Instant own_clock_;

  bool is_current_ = false;
  bool may_hold_ = true;
  bool reported_ = false;  // The library withdraws its report once the lost locks are released.
  std::optional<Doubt> doubt_;
  std::optional<base::Duration> last_grace_period_;  // It is on the daemon's boot clock.
};

}  // namespace lockd
