// The operations on sessions and locks that State offers to its rule classes (lockd/state/rules.h).
// Each of them also updates the other tables that it affects, which the caller need not know.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "dlm/table.h"
#include "lockd/state/command.h"
#include "lockd/state/effects.h"
#include "lockd/state/session_table.h"

namespace lockd {

class StateCore {
 public:
  // The command that is being applied.
  struct Step {
    Processor origin;
    RingId ring;
    Effects& effects;
    std::uint32_t second = 0;
  };

  // ---- Requests ----

  // Returns true if the request is to be executed now. Otherwise it has been answered.
  virtual bool admit(const Step& step, const Request& request) = 0;

  // Stores the reply and sends it.
  virtual void answer(const Step& step, const Request& request, Status status) = 0;

  // The first changes to the lock table are the outcomes of the request and of those numbered after
  // it. This answers them, and settles the rest.
  virtual void answer_with_changes(const Step& step, const Request& request,
                                   std::size_t outcomes) = 0;

  // Replaces the stored reply to the same request, if there still is one.
  virtual void revise_reply(const Session& session, const Reply& reply) = 0;

  // ---- Sessions ----

  // Gives the session its id, which is drawn from the token counter.
  virtual SessionId add_session(Session session) = 0;

  // Returns the session that owns this daemon's cached locks, and creates it if the limit allows.
  virtual std::optional<SessionId> ensure_house(const Processor& daemon) = 0;

  // Ends a session, and leaves its locks for PURGE to free.
  virtual void end_session(const Session& session, SessionEnded::Reason reason, dlm::Ending how,
                           Effects& effects) = 0;

  // Ends a session at its client's request, and frees the first of its locks.
  virtual void close_session(const Session& session, Close::Cause cause, Effects& effects) = 0;

  // Ends a session whose program may still rely on its locks.
  virtual void evict(const Step& step, const Session& session) = 0;

  // Lets PURGE free the orphan locks of a closed session.
  virtual void drop_all(const Session& session, Effects& effects) = 0;

  // ---- Locks ----

  // Asks the lock table for a new lock. If a limit or a cold start prevents that, the lock table
  // reports no change.
  virtual Status acquire_new(const Session& session, dlm::Acquire acquire) = 0;

  // While the table is cold, makes sure that no request for this resource is granted. It returns
  // false if the lock table has no room for that.
  virtual bool reserve_while_cold(const dlm::ResourceName& name) = 0;

  // Reports the command's changes to the lock table, from `first` on, to the sessions concerned. A
  // lock that is granted to a dead session passes to the next request in the queue at once.
  virtual void settle(std::size_t first, Effects& effects) = 0;

  // Frees a bounded number of the locks that ended sessions have left.
  virtual void on(const Step& step, const Purge& purge) = 0;

  virtual void raise_token_base(std::uint64_t base) = 0;

  // ---- Members ----

  // Gives up the change of members that is under way.
  virtual void drop_wanted_members() = 0;

 protected:
  ~StateCore() = default;
};

}  // namespace lockd
