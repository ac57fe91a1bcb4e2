// Schedules the TLS handshakes of the lock port. With epoll, libmicrohttpd retries an unfinished
// handshake in a busy loop, so its connection is suspended here until the socket is ready. Only a
// few handshakes advance in each pass, so that a crowd of new clients does not delay renewals.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/time.h"
#include "lockd/web/http_daemon.h"
#include "lockd/web/locks/epoll.h"

namespace lockd::web {

class Handshakes {
 public:
  enum class Id : std::uint64_t {};

  // Call these when a connection opens and closes. The limit on connections bounds all tables.
  Id add(MHD_Connection* connection);
  void remove(Id id);

  // Call these before and after each MHD_run(), on the same thread.
  void resume_ready();
  void suspend_unfinished();

  // Another pass is due when the descriptor is readable or a handshake awaits its turn.
  int descriptor() const { return epoll_.descriptor(); }
  bool has_ready() const { return !ready_.empty(); }

 private:
  struct Handshake {
    MHD_Connection* connection = nullptr;
    base::Duration deadline{};
    bool has_begun = false;
  };

  void resume(Id id);
  void cancel(Id id);

  Epoll epoll_;
  std::uint64_t last_id_ = 0;
  std::map<Id, Handshake> handshakes_;
  std::vector<Id> running_;  // All others are suspended.

  // The last entry goes first: one that has begun, or else the newest, because under overload the
  // clients of the oldest are about to give up.
  std::set<std::pair<bool, Id>> ready_;
};

}  // namespace lockd::web
