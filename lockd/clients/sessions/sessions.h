// The lives of sessions at this daemon: how they are opened, resumed, lost and closed. A session
// that may be lost is never extended again [safety rule 7]; one whose client may still rely on its
// locks is not closed [safety rule 10].
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "liblock/protocol/messages.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/clients/sessions/losses.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/clients/sessions/session_leases.h"
#include "lockd/clients/sessions/slots.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Sessions {
 public:
  Sessions(const SessionsConfig& config, base::Processor self, Replica& replica, Outbox& outbox,
           Slots& slots, Connections& connections, Answers& answers, SessionLeases& leases,
           Losses& losses, SessionsStatistics& statistics, std::function<Secret()> draw_secret)
      : config_(config),
        self_(self),
        replica_(replica),
        outbox_(outbox),
        slots_(slots),
        connections_(connections),
        answers_(answers),
        leases_(leases),
        losses_(losses),
        statistics_(statistics),
        draw_secret_(std::move(draw_secret)) {}

  // Who asks for a new session, or for the one that it had.
  void on(Instant now, ConnectionId id, const liblock::protocol::Hello& hello);

  void on(Instant now, const Opened& opened);
  void on(Instant now, const Superseded& superseded);
  void on(Instant now, const SessionEnded& ended);

  // Null, unless the client is here and has its session again: then it can hear what it missed.
  SessionSlot* on(Instant now, const Resumed& resumed);

  // Brings the slots in line with the table [safety rule 7]. Each call of continue_review() visits
  // a limited number of sessions.
  void begin_review();
  void continue_review(Instant now);
  bool is_reviewing() const { return last_reviewed_ || !possible_ghosts_.empty(); }

  // The order knows the session no more.
  void lose_ended(Instant now, SessionId id);

  // Closes the sessions of clients that are gone, silent or revoked, and can not rely on anything
  // any more. Each call visits a limited number, and returns true if it has reached the last one.
  bool sweep(Instant now);

  std::size_t per_user_max(std::uint32_t uid = 0) const;

 private:
  void open(Instant now, ConnectionId id, const liblock::protocol::Hello& hello);
  void resume(Instant now, ConnectionId id, const liblock::protocol::Hello& hello);
  void adopt(Instant now, OpenNumber number, const Session& session);
  void welcome(Instant now, SessionSlot& slot);
  bool shown_attached(const SessionSlot& slot) const;
  bool has_moved(const SessionSlot& slot) const;
  void review_slot(Instant now, SessionSlot& slot);
  void detach_if_ghost(Instant now, SessionId id);
  void lose(Instant now, SessionId id, std::string_view why,
            liblock::protocol::LostReason reason = liblock::protocol::LostReason::expired);
  bool must_end(Instant now, SessionSlot& slot);
  void end_connected(Instant now, SessionSlot& slot);

  const SessionsConfig& config_;
  base::Processor self_;
  Replica& replica_;
  Outbox& outbox_;
  Slots& slots_;
  Connections& connections_;
  Answers& answers_;
  SessionLeases& leases_;
  Losses& losses_;
  SessionsStatistics& statistics_;
  std::function<Secret()> draw_secret_;
  SessionId last_swept_{};
  std::optional<SessionId> last_reviewed_;  // It is set until all slots have been reviewed.
  std::vector<SessionId> possible_ghosts_;
};

}  // namespace lockd
