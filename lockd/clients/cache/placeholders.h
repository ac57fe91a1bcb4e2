// The placeholders of this daemon, which stand in the table for cached locks that could not be put
// there (dlm/lock.h). Each is removed when its holder can no longer rely on the lock
// [safety rule 67].
#pragma once

#include <deque>
#include <optional>

#include "base/minimum_wait.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Placeholders {
 public:
  Placeholders(const Replica& replica, Outbox& outbox) : replica_(replica), outbox_(outbox) {}

  // The cached lock has left the table, and this daemon will not extend its holders' deadlines.
  // Starts the timer of its placeholder, if there is one.
  void on_published(base::Instant now, dlm::LockName right);

  void handle_timeout(base::Instant now);
  std::optional<base::Duration> next_timeout() const { return due_; }

 private:
  struct Waiting {
    dlm::LockName name;
    base::MinimumWait wait;
  };

  const Replica& replica_;
  Outbox& outbox_;
  std::deque<Waiting> waiting_;  // The oldest first. The table's limit for a session applies.
  std::optional<base::Duration> due_;
};

}  // namespace lockd
