// Owns the sessions that this daemon serves or is opening, their count per user, and the commands
// that resume and close them. Higher layers decide what is sent to clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "lockd/clients/cache/rights.h"
#include "lockd/clients/locks/lock_times.h"
#include "lockd/clients/locks/waits.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/clients/sessions/session_slot.h"
#include "lockd/clients/sessions/sessions_config.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Slots {
 public:
  Slots(const Replica& replica, Outbox& outbox, Rights& rights, Waits& waits,
        SessionsStatistics& statistics, LockTimes& times)
      : replica_(replica),
        outbox_(outbox),
        rights_(rights),
        waits_(waits),
        statistics_(statistics),
        times_(times) {}

  SessionSlot* find(SessionId id);

  // Returns the slot that receives outcomes for this attachment, if it still exists.
  SessionSlot* find_attached(SessionId id, Generation generation);

  // A new slot that counts for this user.
  SessionSlot& add(SessionId id, std::uint32_t uid);

  // Removes the session and everything queued for it. Its locks no longer count as held.
  void release(Instant now, SessionId id);

  // Drops unanswered and queued requests, which the client will resend.
  void forget_requests(SessionSlot& slot);

  // The new generation is above the slot's, the table's and `known`.
  void order_resume(Instant now, SessionSlot& slot, Generation known = {});

  // Until its session is attached here, another daemon may tell the client that it can rely on its
  // locks [safety rule 10].
  void count_promises_elsewhere(Instant now, SessionSlot& slot) const;

  // Without a cause, the daemon closes the session because its client has not kept it alive.
  void order_close(Instant now, SessionSlot& slot, Close::Cause cause);
  void order_close(Instant now, SessionSlot& slot);

  // Records a request of the client, or a keep-alive if there is no request.
  void hear(Instant now, SessionSlot& slot, Instant stamp, RequestId acknowledged,
            std::optional<RequestId> request);

  // Handles a closed or broken connection whose client may still be running and relying on its
  // locks. Its deadline is not extended, but it may resume. The session is closed when the last
  // deadline has passed [safety rule 10].
  void abandon(Instant now, SessionSlot& slot);

  // Makes a session without a connection an orphan, so that every node shows its wait and an
  // administrator can end that [safety rule 71]. Its slot remains.
  void order_detach(Instant now, const SessionSlot& slot);

  // Nothing happens unless the client has sent OnlyBackground, and the cluster format allows it.
  void order_background_notice(Instant now, const SessionSlot& slot);

  // Asks for a session.
  OpenNumber open(Instant now, PendingOpen open);

  PendingOpen* find_open(OpenNumber number);

  // The OPEN has an outcome. From here on it does not count for the user.
  PendingOpen end_open(OpenNumber number);

  // Repeats an OPEN under a new number, because its session expired before the client learned of
  // it.
  OpenNumber open_again(Instant now, OpenNumber number);

  const std::map<SessionId, SessionSlot>& all() const { return slots_; }
  std::size_t size() const { return slots_.size(); }
  std::size_t count_of(std::uint32_t uid) const;

  // For tests and simulation: fails a CHECK if an invariant is violated.
  void check_invariants() const;

 private:
  void count_down(std::uint32_t uid);

  const Replica& replica_;
  Outbox& outbox_;
  Rights& rights_;
  Waits& waits_;
  SessionsStatistics& statistics_;
  LockTimes& times_;
  std::map<SessionId, SessionSlot> slots_;
  std::map<OpenNumber, PendingOpen> opens_;
  std::map<std::uint32_t, std::size_t> of_user_;  // Slots and OPENs.
  OpenNumber last_open_{};
};

}  // namespace lockd
