// Keeps the sessions of this daemon alive while it loads the table, however long that takes. Their
// slots stay `resuming`, and their requests wait for the table [safety rules 122 to 125].
#pragma once

#include <optional>
#include <set>

#include "lockd/clients/cache/rights.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/clients/sessions/slots.h"
#include "lockd/replica/replica.h"

namespace lockd {

class EarlyRenewals {
 public:
  EarlyRenewals(const SessionsConfig& config, Replica& replica, Rights& rights, Slots& slots,
                Answers& answers)
      : config_(config), replica_(replica), rights_(rights), slots_(slots), answers_(answers) {}

  // A client has reconnected, so its session is checked at once.
  void on_resume(SessionId session);

  // The client has said which lease it wants.
  void on_capabilities(Instant now, SessionSlot& slot);

  // Uses the results of earlier checks, and begins those that are due.
  void advance(Instant now);
  std::optional<base::Duration> next_timeout() const;

 private:
  void take(Instant now, SessionSlot& slot, const CheckedSession& checked);
  void use_lease(Instant now, SessionSlot& slot, base::Duration lease);
  void check_due(Instant now);

  const SessionsConfig& config_;
  Replica& replica_;
  Rights& rights_;
  Slots& slots_;
  Answers& answers_;
  std::set<SessionId> due_;
  std::optional<base::Duration> next_round_;  // It is set for as long as the node is loading.
};

}  // namespace lockd
