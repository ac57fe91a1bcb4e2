// Keeps the margin for programs whose library is older than version 0.4.0. Such a library releases
// a lost lock at once, so the daemon delays every release that may be of this kind, and the
// requests behind it [safety rule 13]. Newer libraries wait by themselves.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/minimum_wait.h"
#include "liblock/protocol/messages.h"
#include "lockd/clients/sessions/lapse_detector.h"
#include "lockd/clients/sessions/sessions_config.h"
#include "lockd/replica/replica.h"

namespace lockd {

class OldLibraries {
 public:
  OldLibraries(const SessionsConfig& config, const Replica& replica)
      : config_(config), replica_(replica) {}

  // The client of this session has a new connection. Its library counts as old until forget().
  void add(SessionId session) { clients_.insert_or_assign(session, Client{}); }
  void forget(SessionId session) { clients_.erase(session); }

  // Null if the library is not old.
  LapseDetector* detector(SessionId session);

  // What the client sends.
  void on_message(base::Instant now, SessionId session, base::Instant stamp, RequestId acknowledged,
                  bool is_keepalive);
  void on(SessionId session, const liblock::protocol::UnderRights& word);
  void on(base::Instant now, SessionId session, const liblock::protocol::Release& release);

  // Returns true if the request must not be ordered yet. take_due() returns it later.
  bool delays(base::Instant now, SessionId session, RequestId request, bool is_release);

  struct Delayed {
    SessionId session{};
    RequestId request{};
  };
  std::vector<Delayed> take_due(base::Instant now);
  std::optional<base::Duration> next_timeout() const { return due_; }

 private:
  struct Client {
    LapseDetector detector;
    RequestId before_connection{};  // The last request that it made before this connection.
    std::optional<base::MinimumWait> wait;

    // Unanswered requests, so at most kInFlightMax. They are sorted, because a resume submits
    // earlier requests again, and a release must not overtake its acquire. Each keeps the wait that
    // applied when it arrived, so later messages cannot postpone it indefinitely.
    std::map<RequestId, base::MinimumWait> delayed;
  };

  void extend_wait(base::Instant now, Client& client, base::Duration length);
  void wake_at(base::Duration due);

  const SessionsConfig& config_;
  const Replica& replica_;
  std::map<SessionId, Client> clients_;
  std::optional<base::Duration> due_;
};

}  // namespace lockd
