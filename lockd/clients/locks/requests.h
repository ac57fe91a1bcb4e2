// Turns session requests into ordered commands, and their outcomes into replies. A request is kept
// until it is answered, because a new attachment resubmits it.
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
#include "lockd/clients/locks/news.h"
#include "lockd/clients/locks/waits.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/clients/sessions/slots.h"
#include "lockd/replica/replica.h"
#include "lockd/state/limit_advice.h"

namespace lockd {

class Requests {
 public:
  Requests(base::Processor self, Replica& replica, const AccessRules& access, Outbox& outbox,
           Rights& rights, Waits& waits, Slots& slots, Connections& connections, Answers& answers,
           News& news, SessionsStatistics& statistics, LockTimes& times)
      : self_(self),
        replica_(replica),
        permissions_(self.node, replica, access, connections),
        outbox_(outbox),
        rights_(rights),
        waits_(waits),
        slots_(slots),
        connections_(connections),
        answers_(answers),
        news_(news),
        statistics_(statistics),
        times_(times) {}

  // Handles a request that needs no inspection before it is ordered.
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
  void on(Instant now, ConnectionId id, const liblock::protocol::SetPermissions& change);
  void on(Instant now, ConnectionId id, const liblock::protocol::Revoke& revoke);
  void on(Instant now, ConnectionId id, const liblock::protocol::Recover& recover);
  void on(Instant now, ConnectionId id, const liblock::protocol::ConfirmFencing& confirm);
  void on(Instant now, ConnectionId id, const liblock::protocol::ConfirmHold& confirm);

  // What the caller must do after an outcome: nothing, close the session, or report the state of an
  // arrival.
  struct SessionGone {};
  using Next = std::variant<std::monostate, SessionGone, ArrivalAnswered>;
  Next on(Instant now, SessionSlot& slot, const Reply& reply);

  // Handles the outcome of publishing a cached grant.
  void on(Instant now, const Rights::Outcome& outcome);

  // Handles the outcome of a queued request.
  void on(Instant now, SessionSlot& slot, const Settled& settled);

  // Resubmits the unanswered requests under the new attachment after a resume, and answers the
  // questions about cached locks that have waited for it.
  void submit_again(Instant now, SessionSlot& slot);

  // Reports the current state of queued requests, including grants whose notification was lost with
  // an old table or withheld while the session was an orphan.
  void tell_waiting(Instant now, SessionSlot& slot);

  // Answers the requests that waited for the disks, if their outcome was lost with an old table.
  void tell_stored(Instant now, SessionSlot& slot);

  // Cancels waits that have timed out, and one that a search has found to be deadlocked.
  void end_waits(Instant now, std::size_t time_outs_max);

 private:
  // Withdrawing an arrival is always allowed, like every request that only releases something.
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
  std::optional<std::string> recovery_refusal(ConnectionId id, const SessionSlot& slot,
                                              const liblock::protocol::Acquire& acquire);
  void deny(Instant now, SessionSlot& slot, RequestId request, const std::string& why);
  void confirm_hold(Instant now, const SessionSlot& slot, RequestId acquire);
  void note_times(Instant now, SessionSlot& slot, const Reply& reply, RequestId lock,
                  const Release* release);
  void answer_from_table(Instant now, SessionSlot& slot, RequestId request, WantedLock wanted);
  void answer_wait(Instant now, SessionSlot& slot, const Reply& result, RequestId lock);
  void search_again(Instant now, const SessionSlot& slot, const dlm::Wait& wait);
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
  News& news_;
  SessionsStatistics& statistics_;
  LockTimes& times_;
  LimitAdvice limit_advice_;
};

}  // namespace lockd
