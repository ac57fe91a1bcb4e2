// Counts and logs the locks that this daemon's clients lose. The client, the sweep and the table
// can each notice the same loss, and only the first report counts.
#pragma once

#include <string_view>

#include "liblock/protocol/lease_messages.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/sessions/session_slot.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Losses {
 public:
  Losses(const SessionsConfig& config, const Replica& replica, Connections& connections,
         SessionsStatistics& statistics)
      : config_(config), replica_(replica), connections_(connections), statistics_(statistics) {}

  // The client itself reports a loss.
  void on(Instant now, SessionSlot& slot, const liblock::protocol::LocksLost& reported);

  // The session's last deadline has passed, so it has lost whatever it holds.
  void on_run_out(Instant now, SessionSlot& slot);

  // The table has ended the session, or no longer lets this daemon serve it.
  void on_session_lost(SessionSlot& slot, std::string_view cause);

 private:
  LostLocks held_locks(const SessionSlot& slot) const;
  std::string_view likely_cause(Instant now, const SessionSlot& slot) const;
  void report(SessionSlot& slot, LostLocks lost, std::string_view cause);

  const SessionsConfig& config_;
  const Replica& replica_;
  Connections& connections_;
  SessionsStatistics& statistics_;
};

}  // namespace lockd
