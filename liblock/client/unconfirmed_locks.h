// Cached locks that the table may not have. Such a lock keeps the deadline that it had when the
// doubt arose, and later promises do not extend it until a daemon confirms it [safety rule 67].
#pragma once

#include <map>
#include <vector>

#include "liblock/client/daemon_connection.h"
#include "liblock/client/deadline.h"
#include "liblock/client/grants.h"
#include "liblock/client/session.h"

namespace liblock {

class UnconfirmedLocks {
 public:
  UnconfirmedLocks(const Session& session, DaemonConnection& connection, Grants& grants)
      : session_(session), connection_(connection), grants_(grants) {}

  // Every cached lock becomes unconfirmed.
  void on_disconnected();

  // Asks the daemon of a resumed session about each lock.
  void ask();

  void on(const protocol::HoldSettled& settled);

  // The time that this lock has left, and the least that any lock has left. Both are
  // Duration::max() if no such lock is unconfirmed.
  Duration left(Instant now, RequestId acquire) const;
  Duration least_left(Instant now) const;

  // Removes and returns the locks whose deadline has passed.
  std::vector<RequestId> take_expired(Instant now);

 private:
  const Session& session_;
  DaemonConnection& connection_;
  Grants& grants_;

  // An entry can outlive its grant until the next call of take_expired().
  std::map<RequestId, Deadline> deadlines_;
};

}  // namespace liblock
