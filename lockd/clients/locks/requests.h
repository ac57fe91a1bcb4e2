// What sessions ask for: requests become ordered commands, and their outcomes answers. Each is kept
// until it has its answer, since a new attachment sends it again.
#pragma once

#include <optional>
#include <string>
#include <type_traits>
#include <variant>

#include "liblock/protocol/messages.h"
#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/access/permissions.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/locks/barrier_outcomes.h"
#include "lockd/clients/locks/lock_times.h"
#include "lockd/clients/locks/waits.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/clients/sessions/old_libraries.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/clients/sessions/slots.h"
#include "lockd/replica/replica.h"
#include "lockd/state/limit_advice.h"

namespace lockd {

inline constexpr const char* kNeedsSession = "a request needs a session, which Welcome tells";

class Requests {
 public:
  Requests(base::Processor self, Replica& replica, const AccessRules& access, Outbox& outbox,
           Rights& rights, Waits& waits, Slots& slots, Connections& connections, Answers& answers,
           OldLibraries& old_libraries, SessionsStatistics& statistics, LockTimes& times)
      : self_(self),
        replica_(replica),
        permissions_(self.node, replica, access, connections),
        outbox_(outbox),
        rights_(rights),
        waits_(waits),
        slots_(slots),
        connections_(connections),
        answers_(answers),
        old_libraries_(old_libraries),
        statistics_(statistics),
        times_(times) {}

  // A request that needs no look before it is ordered.
  template <typename What>
  void on(Instant now, ConnectionId id, const liblock::protocol::Asked<What>& asked) {
    SessionSlot* slot = hear(now, id, asked);
    if (slot == nullptr) return;
    if constexpr (kNeedsBarrier<What>) {
      if (const auto why = permissions_.why_denied(id, *slot, asked.request, asked)) {
        return deny(now, *slot, asked.request, *why);
      }
    }
    if constexpr (requires { asked.lock; }) rights_.publish(now, slot->id, asked.lock);
    take(now, *slot, asked);
  }
  void on(Instant now, ConnectionId id, const liblock::protocol::Acquire& acquire);
  void on(Instant now, ConnectionId id, const liblock::protocol::AcquireAll& all);
  void on(Instant now, ConnectionId id, const liblock::protocol::Convert& convert);
  void on(Instant now, ConnectionId id, const liblock::protocol::Release& release);
  void on(Instant now, ConnectionId id, const liblock::protocol::DropOrphans& drop);
  void on(Instant now, ConnectionId id, const liblock::protocol::JoinLockspace& join);
  void on(Instant now, ConnectionId id, const liblock::protocol::LeaveLockspace& leave);
  void on(Instant now, ConnectionId id, const liblock::protocol::ConfirmHold& confirm);

  // What an outcome leaves to others: nothing, to end the session, or to say how an arrival stands.
  struct SessionGone {};
  using Next = std::variant<std::monostate, SessionGone, ArrivalAnswered>;
  Next on(Instant now, SessionSlot& slot, const Reply& reply);

  // What became of a lock that was held under a right.
  void on(Instant now, const Rights::Outcome& outcome);

  // The outcome of something that waited.
  void on(Instant now, SessionSlot& slot, const Settled& settled);

  // After a resume: what has no answer is ordered again, under the new attachment.
  void submit_again(Instant now, SessionSlot& slot);

  // Orders the requests of old libraries whose delay is over.
  void submit_delayed(Instant now);

  // Tells how what waits stands by now: grants whose telling was lost with an old table, or held
  // back from the client of an orphan.
  void tell_waiting(Instant now, SessionSlot& slot);

  // Ends waits whose patience is over, and one that a search has found in a deadlock.
  void end_waits(Instant now);

 private:
  // To take an arrival back is always allowed, as all is that gives something up.
  template <typename What>
  static constexpr bool kNeedsBarrier = std::is_base_of_v<liblock::operations::OnBarrier, What> &&
                                        !std::is_same_v<What, liblock::operations::BarrierWithdraw>;

  template <typename What>
  SessionSlot* hear(Instant now, ConnectionId id, const liblock::protocol::Asked<What>& asked) {
    return hear(now, id, static_cast<const liblock::protocol::AskedHeader&>(asked));
  }
  SessionSlot* hear(Instant now, ConnectionId id, const liblock::protocol::AskedHeader& header);
  template <typename What>
  void take(Instant now, SessionSlot& slot, const liblock::protocol::Asked<What>& asked) {
    take(now, slot, asked.request, SessionCommand<What>{{}, asked});
  }
  void take(Instant now, SessionSlot& slot, RequestId request, Command::Body body);
  void submit(Instant now, const SessionSlot& slot, RequestId request, Command::Body& body);
  bool is_vain_try(const SessionSlot& slot, RequestId request, base::LockFlags flags);
  bool ends_holders(const SessionSlot& slot, const liblock::protocol::LeaveLockspace& leave);
  void deny(Instant now, SessionSlot& slot, RequestId request, const std::string& why);
  const Feature* missing_feature(const Command::Body& asked) const;
  void note_times(Instant now, SessionSlot& slot, const Reply& reply, RequestId lock,
                  const Release* release);
  void answer_from_table(Instant now, SessionSlot& slot, RequestId request, RequestId lock);
  void search_again(Instant now, const dlm::Wait& wait);
  std::string advice_on(Instant now, const SessionSlot& slot, const Command::Body& asked,
                        Status status);

  base::Processor self_;
  Replica& replica_;
  Permissions permissions_;
  Outbox& outbox_;
  Rights& rights_;
  Waits& waits_;
  Slots& slots_;
  Connections& connections_;
  Answers& answers_;
  OldLibraries& old_libraries_;
  SessionsStatistics& statistics_;
  LockTimes& times_;
  LimitAdvice limit_advice_;
};

}  // namespace lockd
