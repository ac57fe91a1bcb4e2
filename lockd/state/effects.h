// The effects of commands on the replicated state, addressed to the daemons concerned.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "barrier/table.h"
#include "base/ids.h"
#include "dlm/table.h"
#include "lockd/state/command.h"
#include "lockd/state/session_table.h"

namespace lockd {

// An effect is addressed to the daemon `at`. Every replica receives all effects and may ignore
// those of other daemons. Safety rule 47 governs when a daemon may report them.

// The outcome of an OPEN: a session, or the reason for the refusal.
struct Opened {
  enum class Outcome : std::uint8_t {
    opened,
    too_many_sessions,  // Of this user at this node, or of the table.
    number_used,  // Not above the daemon's highest: look with find_opened(), or take a new number.
  };
  Processor at;
  OpenNumber number{};
  Outcome outcome{};
  SessionId session{};
  Generation generation{};

  friend bool operator==(const Opened&, const Opened&) = default;
};

// The outcome of a RESUME. What the session holds and waits for is State::locks_of().
struct Resumed {
  enum class Outcome : std::uint8_t {
    resumed,
    lost,  // Ended or unknown.
    wrong_secret,
    another_process,  // No proof of the same process: the session's wait has to end first
                      // [safety rule 50].
    overtaken,        // A generation at least as high is attached already.
    revoked,
  };
  Processor at;
  SessionId session{};
  Generation generation{};
  Outcome outcome{};

  friend bool operator==(const Resumed&, const Resumed&) = default;
};

// The outcome of a session's request, new or remembered. `at` is the daemon that sent it.
struct Replied {
  Processor at;
  SessionId session{};
  Generation generation{};
  Reply reply;

  friend bool operator==(const Replied&, const Replied&) = default;
};

// A queued request has completed. `reply` answers and identifies the acquire or conversion, and
// `lock` identifies the acquire.
struct Settled {
  Processor at;
  SessionId session{};
  Generation generation{};
  RequestId lock{};
  Reply reply;

  friend bool operator==(const Settled&, const Settled&) = default;
};

// A request for `mode` is blocked by a lock for which the session requested notifications.
struct Blocked {
  Processor at;
  SessionId session{};
  Generation generation{};
  RequestId lock{};
  Token token{};
  dlm::Mode mode{};
  dlm::Range range{};

  friend bool operator==(const Blocked&, const Blocked&) = default;
};

// Why a request of the session is about to be answered with `deadlock`.
struct Deadlocked {
  Processor at;
  SessionId session{};
  Generation generation{};
  dlm::Deadlock deadlock;

  friend bool operator==(const Deadlocked&, const Deadlocked&) = default;
};

// The deadlock search for this wait exceeded the budget of one command. The session's daemon
// continues it and orders END_DEADLOCK.
struct Unsearched {
  Processor at;
  SessionId session{};
  Generation generation{};
  dlm::Wait wait;

  friend bool operator==(const Unsearched&, const Unsearched&) = default;
};

// The members of a lockspace that the session uses have changed, or all locks of departed members
// have been freed. The table has the details.
struct LockspaceChanged {
  Processor at;
  SessionId session{};
  Generation generation{};
  std::string lockspace;

  friend bool operator==(const LockspaceChanged&, const LockspaceChanged&) = default;
};

// The outcome of a step that the session took part in is kept for it: State::barriers() has it
// until the session acknowledges it. `request` is its arrival or leave; 0 if it is inside and has
// not asked to leave.
struct BarrierEnded {
  Processor at;
  SessionId session{};
  Generation generation{};
  RequestId request{};
  barrier::OutcomeKey key;

  friend bool operator==(const BarrierEnded&, const BarrierEnded&) = default;
};

// This barrier step has its first waiter, so every replica starts its time-out. No client is
// notified.
struct BarrierOpened {
  Processor at;
  barrier::OutcomeKey key;

  friend bool operator==(const BarrierOpened&, const BarrierOpened&) = default;
};

// A minimum hold has begun, has less time left, or has ended. Every replica adjusts its timer.
struct HoldChanged {
  Processor at;
  SessionId hold{};

  friend bool operator==(const HoldChanged&, const HoldChanged&) = default;
};

// `at` has stopped serving this attachment, because the session was resumed again, here or
// elsewhere.
struct Superseded {
  Processor at;
  SessionId session{};
  Generation generation{};

  friend bool operator==(const Superseded&, const Superseded&) = default;
};

// A session became an orphan of this mark now. Every replica freezes its stamp for the mark here
// [safety rule 9].
struct BecameOrphan {
  Processor at;
  Mark mark;

  friend bool operator==(const BecameOrphan&, const BecameOrphan&) = default;
};

// The node of this closed session has returned, so its orphan locks no longer expire.
struct OrphansReturned {
  Processor at;
  SessionId owner{};

  friend bool operator==(const OrphansReturned&, const OrphansReturned&) = default;
};

// A session has ended permanently.
struct SessionEnded {
  enum class Reason : std::uint8_t { closed, expired };
  Processor at;
  SessionId session{};
  Generation generation{};
  Reason reason{};

  friend bool operator==(const SessionEnded&, const SessionEnded&) = default;
};

// The outcome of a RAISE_LEASE. The table has the session's lease.
struct LeaseRaised {
  Processor at;
  SessionId session{};
  Generation generation{};

  friend bool operator==(const LeaseRaised&, const LeaseRaised&) = default;
};

// The daemon must end this session when its last promise has run out [safety rule 94].
struct SessionRevoked {
  Processor at;
  SessionId session{};
  Generation generation{};

  friend bool operator==(const SessionRevoked&, const SessionRevoked&) = default;
};

// The session `by` has revoked a grant. Every replica logs this, and no client is notified.
struct GrantRevoked {
  Processor at;
  SessionId by{};
  SessionId holder{};
  Token token{};
  std::string lockspace;
  std::string resource;

  friend bool operator==(const GrantRevoked&, const GrantRevoked&) = default;
};

// The outcome of a command on an HTTP session. A lock request that the table already knows has the
// status `already_answered`.
struct HttpApplied {
  Processor at;
  HttpTicket ticket{};
  Status status{};
  SessionId opened{};

  friend bool operator==(const HttpApplied&, const HttpApplied&) = default;
};

// An HTTP session has a new mark. Every replica starts its wait again [safety rule 96].
struct HttpRenewed {
  Processor at;
  Mark mark;

  friend bool operator==(const HttpRenewed&, const HttpRenewed&) = default;
};

// The calls that wait for this HTTP session, at any daemon, may have an answer now.
struct HttpChanged {
  Processor at;
  SessionId id{};

  friend bool operator==(const HttpChanged&, const HttpChanged&) = default;
};

// Every replica adjusts its wait for this failure and logs the change. No client is notified.
struct FailureChanged {
  enum class Kind : std::uint8_t {
    created,
    extended,  // It has a new mark.
    waited,
    fenced,  // These three make its holder harmless.
    holder_stopped,
    tokens_checked,
    ended,
    vouched,  // Daemons have shown that the holders have stopped.
  };
  Processor at;
  SessionId failure{};
  Kind kind{};
  SessionId by{};  // The session that has caused the change, or 0.

  friend bool operator==(const FailureChanged&, const FailureChanged&) = default;
};

using Effect =
    std::variant<Opened, Resumed, Replied, Settled, Superseded, BecameOrphan, SessionEnded, Blocked,
                 Deadlocked, LockspaceChanged, BarrierEnded, BarrierOpened, Unsearched, HoldChanged,
                 OrphansReturned, LeaseRaised, SessionRevoked, GrantRevoked, HttpApplied,
                 HttpRenewed, HttpChanged, FailureChanged>;
using Effects = std::vector<Effect>;

}  // namespace lockd
