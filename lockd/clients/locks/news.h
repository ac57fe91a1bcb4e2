// Sends unsolicited notifications to sessions: about blocked requests, deadlocks and lockspace
// membership.
#pragma once

#include <string>

#include "lockd/clients/queries/queries.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/replica/replica.h"

namespace lockd {

class News {
 public:
  News(Replica& replica, Queries& queries, Answers& answers)
      : replica_(replica), queries_(queries), answers_(answers) {}

  void on(Instant now, SessionSlot& slot, const Blocked& blocked);
  void on(Instant now, SessionSlot& slot, const Deadlocked& deadlocked);
  void on(Instant now, SessionSlot& slot, const LockspaceChanged& changed);

  // Reports the deadlock that ended this request, unless the client has that report.
  void repeat_deadlock(Instant now, SessionSlot& slot, RequestId request);

  // These resend the current state after a resume.
  void tell_blocks(Instant now, SessionSlot& slot);
  void tell_lockspaces(Instant now, SessionSlot& slot);

  // Continues tell_blocks(), which is limited to one batch and cannot send a range before the
  // client has stated its capabilities. Call it whenever the client shows that it is reading.
  void tell_due_blocks(Instant now, SessionSlot& slot);

 private:
  void tell(Instant now, SessionSlot& slot, liblock::protocol::Blocks blocks);

  Replica& replica_;
  Queries& queries_;
  Answers& answers_;
};

}  // namespace lockd
