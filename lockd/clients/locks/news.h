// Sends unsolicited notifications to sessions: about blocked requests, deadlocks and lockspace
// membership.
#pragma once

#include <string>

#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/queries/queries.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/replica/replica.h"

namespace lockd {

class News {
 public:
  News(Replica& replica, const AccessRules& access, Queries& queries, Connections& connections,
       Answers& answers)
      : replica_(replica),
        access_(access),
        queries_(queries),
        connections_(connections),
        answers_(answers) {}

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
  void tell(Instant now, SessionSlot& slot, liblock::protocol::Deadlock report);

  Replica& replica_;
  const AccessRules& access_;
  Queries& queries_;
  Connections& connections_;
  Answers& answers_;
};

}  // namespace lockd
