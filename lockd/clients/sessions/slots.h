// The sessions that this daemon serves and those that it has asked for, with how many each user
// has, and the commands that resume and close them. What a client is told is decided above.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>

#include "lockd/clients/cache/rights.h"
#include "lockd/clients/locks/lock_times.h"
#include "lockd/clients/locks/waits.h"
#include "lockd/clients/sessions/old_libraries.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/clients/sessions/session_slot.h"
#include "lockd/clients/sessions/sessions_config.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Slots {
 public:
  Slots(const Replica& replica, Outbox& outbox, Rights& rights, Waits& waits,
        OldLibraries& old_libraries, SessionsStatistics& statistics, LockTimes& times)
      : replica_(replica),
        outbox_(outbox),
        rights_(rights),
        waits_(waits),
        old_libraries_(old_libraries),
        statistics_(statistics),
        times_(times) {}

  SessionSlot* find(SessionId id);

  // The slot that an outcome for this attachment is to be told through, if it is there still.
  SessionSlot* find_attached(SessionId id, Generation generation);

  // A new slot that counts for this user.
  SessionSlot& add(SessionId id, std::uint32_t uid);

  // Forgets the session, and all that waits for it. Its locks are held no more.
  void release(Instant now, SessionId id);

  // The client sends again what it has no answer to, and what waits.
  void forget_requests(SessionSlot& slot);

  void order_resume(Instant now, SessionSlot& slot);

  // Until its session is attached here, another daemon may tell the client that it can rely on its
  // locks [safety rule 10].
  void count_promises_elsewhere(Instant now, SessionSlot& slot) const;

  void order_close(Instant now, SessionSlot& slot);

  // This daemon hung up, or the connection broke: the client may still run and rely on what it was
  // told. Nothing more is promised to it, and it may resume; when the last promise has run out, the
  // session is closed [safety rule 10].
  void abandon(Instant now, SessionSlot& slot);

  // Asks for a session.
  OpenNumber open(Instant now, PendingOpen open);

  PendingOpen* find_open(OpenNumber number);

  // The OPEN has an outcome. From here on it does not count for the user.
  PendingOpen end_open(OpenNumber number);

  // Its session has ended before anybody was told of it: once more, under a number of its own.
  OpenNumber open_again(Instant now, OpenNumber number);

  const std::map<SessionId, SessionSlot>& all() const { return slots_; }
  std::size_t size() const { return slots_.size(); }
  std::size_t count_of(std::uint32_t uid) const;

  // Each slot in turn. None may be released meanwhile.
  void for_each(const std::function<void(SessionSlot&)>& look);

  // For tests and simulation: CHECKs on a state that must not be.
  void check_invariants() const;

 private:
  void count_down(std::uint32_t uid);

  const Replica& replica_;
  Outbox& outbox_;
  Rights& rights_;
  Waits& waits_;
  OldLibraries& old_libraries_;
  SessionsStatistics& statistics_;
  LockTimes& times_;
  std::map<SessionId, SessionSlot> slots_;
  std::map<OpenNumber, PendingOpen> opens_;
  std::map<std::uint32_t, std::size_t> of_user_;  // Slots and OPENs.
  OpenNumber last_open_{};
};

}  // namespace lockd
