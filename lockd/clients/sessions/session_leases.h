// Gives sessions the leases that their clients ask for, and notifies clients of a revocation. A
// longer deadline is promised only after the table has stored the lease [safety rules 87 to 89].
#pragma once

#include "liblock/protocol/lease_messages.h"
#include "lockd/clients/cache/rights.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/replica/replica.h"

namespace lockd {

std::string lease_limit_advice(base::Duration wanted, base::Duration limit);

class SessionLeases {
 public:
  SessionLeases(const SessionsConfig& config, const Replica& replica, Outbox& outbox,
                Rights& rights, Connections& connections, Answers& answers)
      : config_(config),
        replica_(replica),
        outbox_(outbox),
        rights_(rights),
        connections_(connections),
        answers_(answers) {}

  // The client has stated its capabilities.
  void ask(Instant now, SessionSlot& slot, const liblock::protocol::WantedLease& wanted);

  // These need a node that serves. review() copies the session's lease state from the table.
  void review(Instant now, SessionSlot& slot);
  void on_resumed(Instant now, SessionSlot& slot);
  void on(Instant now, SessionSlot& slot, const LeaseRaised& raised);
  void on(Instant now, SessionSlot& slot, const SessionRevoked& revoked);

 private:
  void request(Instant now, SessionSlot& slot);
  void answer(Instant now, SessionSlot& slot);
  void refuse(Instant now, SessionSlot& slot, base::Duration wanted);
  void tell_revocation(Instant now, const SessionSlot& slot);

  const SessionsConfig& config_;
  const Replica& replica_;
  Outbox& outbox_;
  Rights& rights_;
  Connections& connections_;
  Answers& answers_;
};

}  // namespace lockd
