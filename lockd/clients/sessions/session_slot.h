// What a daemon remembers of a session it serves, beside the replicated table: who is connected,
// which requests are not answered, and until when its client was told to rely on its locks. A slot
// lives in this process only; how it changes is lockd/clients/sessions/slots.h, why there is one
// for each session is safety rule 7.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "barrier/barrier.h"
#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/lease_messages.h"
#include "liblock/protocol/lent_places.h"
#include "lockd/clients/connections/client_connection.h"
#include "lockd/clients/locks/lock_times.h"
#include "lockd/clients/sessions/loss_detector.h"
#include "lockd/state/command.h"

namespace lockd {

using base::Instant;

// The OPEN of a client that was not yet told of its session.
struct PendingOpen {
  // None if the client is gone: then the session is closed as soon as it is known.
  std::optional<ConnectionId> connection;
  Open command;
};

// The lock that an acquire or conversion is for, named by its acquire, and the requested mode.
struct WantedLock {
  base::RequestId lock{};
  dlm::Mode mode{};
};

struct SessionSlot {
  enum class Phase : std::uint8_t {
    attached,  // The table shows it attached to this daemon with `generation`, as far as we were
               // told.
    resuming,  // A RESUME with `generation` is under way; see also safety rule 124.
    closing,   // A CLOSE is under way, and nothing is promised any more.
  };

  base::SessionId id{};
  Generation generation{};
  Phase phase = Phase::attached;
  Secret secret;
  Instance instance;
  std::uint32_t uid = 0;

  // None if this daemon hung up, or the connection broke: the client may still run, and come back.
  std::optional<ConnectionId> connection;

  // The client waits for its Welcome, after an OPEN or a RESUME of its own.
  enum class Welcome : std::uint8_t { none, opened, resumed };
  Welcome welcome_due = Welcome::none;

  // The client was welcomed during a load, so the last table may lack its locks [safety rule 125].
  bool is_ahead_of_table = false;
  bool awaits_table = false;  // It has sent a request that cannot be judged without the table.
  std::set<base::RequestId> holds_to_confirm;

  // Its client has sent Capabilities over this connection [safety rule 144].
  bool has_capabilities = false;

  // Its client has sent OnlyBackground.
  bool has_only_background = false;

  // Its client has said over this connection that it accepts cached locks.
  bool takes_rights = false;

  // And that it borrows: by these places, which it gets over this connection.
  bool borrows = false;
  std::shared_ptr<liblock::protocol::LentPlaces> places;

  // What its client has asked for and not yet been told.
  std::optional<liblock::protocol::WantedLease> wanted_lease;

  // By how much the deadlines of its client exceed the node's [safety rule 88].
  base::Duration extension{0};

  // These are copied from the table only when it is final, because a command that is delivered in a
  // transitional configuration may never reach the majority [safety rule 47].
  base::Duration final_lease{0};
  bool revoked = false;

  // Its locks have been reported as lost, and it has not been granted another since.
  bool loss_reported = false;

  LossDetector loss;

  // How often a RESUME was tried with a generation that turned out too low.
  unsigned overtaken = 0;

  // The latest instant until which any daemon can have told the client that it may rely on its
  // locks, plus the margin.
  std::optional<Instant> promised;

  // When the client was last heard of, and whether the last look found that too long ago.
  Instant heard;
  bool silent = false;

  // When its program last made a call: the library talks to us without one, too.
  Instant called;

  base::RequestId acknowledged{};

  // A request up to this number may be the repetition of one that is in the order already. Not
  // known before the Capabilities that follow a RESUME.
  std::optional<base::RequestId> repeats_up_to;

  // Requests without an answer, as commands.
  std::map<base::RequestId, Command::Body> unanswered;

  // Acquires and conversions that were answered `queued`.
  std::map<base::RequestId, WantedLock> waiting;

  // The request whose deadlock was reported last on this connection. A client keeps one report.
  base::RequestId last_deadlock{};

  // When the patience of these ends that have one, on the boot clock.
  std::map<base::RequestId, base::Duration> patience;

  // The locks whose notifications are still to be repeated after a resume.
  std::vector<base::RequestId> blocks_due;

  SessionTimes times;

  // Outcomes of barriers that it was told over this connection, and has not confirmed. Of the table
  // that is used now.
  std::set<barrier::OutcomeKey> told;

  void promise(Instant until);

  // Whether the client can not rely on anything any more that it was ever told [safety rule 7].
  bool has_run_out(Instant now) const;

  // Resuming or ending the session visits each of these.
  std::size_t open_requests() const { return waiting.size() + unanswered.size(); }

  // Until its RESUME is in the order, the client can go on at another daemon and take locks there.
  // A CLOSE behind that RESUME would free them at once [safety rule 10].
  bool may_be_served_elsewhere() const;

  // The client lives, and has the answers to all requests up to this one.
  void hear(Instant now, base::RequestId client_acknowledged);
};

}  // namespace lockd
