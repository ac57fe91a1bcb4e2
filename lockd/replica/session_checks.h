// Lets a node that is loading the table learn from a holder which of its sessions it may renew, and
// until when [safety rules 123, 124].
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "lockd/replica/epoch_state.h"

namespace lockd {

class SessionChecks : private ReplicaContext {
 public:
  explicit SessionChecks(const ReplicaContext& context) : ReplicaContext(context) {}

  // ---- At the holder that serves snapshots ----

  void on(const Processor& origin, CheckSessions&& m);

  // ---- At the loading node ----

  // `release` is the evidence of the current ring, or nothing if no lease may be derived from it.
  void on_evidence(std::optional<Instant> release) { release_ = release; }

  bool is_active() const { return release_ && epoch_.in_epoch() && !epoch_.follows(); }
  bool has_room() const;
  void check(std::vector<SessionId> sessions);
  std::optional<base::Buffer> poll_message(std::size_t room);

  void on(const Processor& origin, CheckResult&& m);
  std::vector<CheckedSession> take_results();
  std::optional<Confirmation> find(SessionId session, Generation generation) const;

  // Forgets all checks, open or answered.
  void discard();

 private:
  CheckedSession look_up(const Processor& asker, SessionId id) const;

  std::optional<Instant> release_;
  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, Instant> open_;  // Each has the evidence from before it was sent.
  std::deque<CheckSessions> unsent_;
  std::vector<CheckedSession> results_;
  std::map<SessionId, Confirmation> confirmed_;
};

}  // namespace lockd
