#include "lockd/clients/sessions/sessions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/moment.h"
#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

using Phase = SessionSlot::Phase;

constexpr std::string_view kSilent = "its client was silent for a whole lease";
constexpr std::string_view kRevoked = "it was revoked";

// A RESUME whose generation was too low is tried again with a higher one, but not for ever.
constexpr unsigned kOvertakenMax = 8;

// Others see where a program runs.
std::string text_of_session(const Peer& peer, const std::string& command) {
  std::string label = command.substr(0, kProgramBytesMax);
  if (peer.is_local()) return label;
  label.insert(0, base::kAgentSeparator);
  const std::size_t used = peer.agent.size() + 1 + label.size();
  if (!peer.instance.empty() && used < kSessionTextBytesMax) {
    // The label stays whole, because it can be a leader's value. Names of pods differ at the end.
    const std::size_t kept = std::min(peer.instance.size(), kSessionTextBytesMax - used);
    label.insert(0, base::kInstanceSeparator + peer.instance.substr(peer.instance.size() - kept));
  }
  return peer.agent + label;
}

}  // namespace

// ---- How they begin ----

void Sessions::on(Instant now, ConnectionId id, const protocol::Hello& hello) {
  const Peer& peer = connections_.find(id)->wire.peer();
  const std::size_t of_user = slots_.count_of(peer.uid);
  const bool known =
      hello.kind == protocol::HelloKind::resume && slots_.find(hello.resume.session) != nullptr;
  if (!known && of_user > 0 && of_user >= per_user_max(peer.uid)) {
    ++statistics_.sessions_refused;
    return connections_.refuse(
        now, id, protocol::Refusal::limit,
        owner_of(peer) + " has " + std::to_string(of_user) +
            " sessions at this daemon, which is the limit; close some, take several locks in one "
            "session, or raise the limit: lockctl members set-sessions");
  }
  if (hello.kind == protocol::HelloKind::open) {
    open(now, id, hello);
  } else {
    resume(now, id, hello);
  }
  // Who has to wait for a quorum hears why.
  if (!answers_.may_tell(now)) answers_.tell_state(now, id);
}

std::size_t Sessions::per_user_max(std::uint32_t uid) const {
  const State* table = replica_.last_table();
  return table == nullptr ? config_.sessions_per_user_max : table->sessions_per_user(uid);
}

void Sessions::open(Instant now, ConnectionId id, const protocol::Hello& hello) {
  Connection& connection = *connections_.find(id);
  const Peer& peer = connection.wire.peer();
  Open command;
  command.secret = draw_secret_();
  command.instance.bits = hello.instance;
  command.uid = peer.uid;
  command.gid = peer.gid;
  command.pid = peer.pid;
  command.groups = peer.groups;
  command.program = text_of_session(peer, hello.command);
  connection.stage = stage::Opening{slots_.open(now, {id, std::move(command)})};
}

void Sessions::resume(Instant now, ConnectionId id, const protocol::Hello& hello) {
  Connection& connection = *connections_.find(id);
  const protocol::Resume& wanted = hello.resume;
  SessionSlot* slot = slots_.find(wanted.session);
  const State* table = replica_.table();
  const Session* known = table != nullptr ? table->find(wanted.session) : nullptr;
  if (slot != nullptr) {
    const bool claimed_only = slot->phase == SessionSlot::Phase::resuming;
    if (!base::same_secret(slot->secret.bits, wanted.secret)) {
      return claimed_only
                 ? connections_.refuse(now, id, protocol::Refusal::limit,
                                       "another client is trying to resume this session; try again")
                 : connections_.refuse(now, id, protocol::Refusal::session_lost,
                                       "the session secret is wrong");
    }
    if (slot->instance.bits != hello.instance) {
      return connections_.refuse(
          now, id, protocol::Refusal::session_lost,
          "the session belongs to another process, which may still be running");
    }
    if (slot->phase == SessionSlot::Phase::closing) {
      return connections_.refuse(now, id, protocol::Refusal::session_lost,
                                 "the session has been closed");
    }
    // A RESUME would fail too, but would start the wait again.
    if (slot->revoked && !MUTANT("revoked_session_resumes")) {
      return connections_.refuse(now, id, protocol::Refusal::session_lost,
                                 revocation_of(*replica_.last_table(), slot->id));
    }
    if (slot->connection) connections_.close(*slot->connection);
  } else if (known != nullptr && !base::same_secret(known->secret.bits, wanted.secret)) {
    // It must not hold the place of who comes with the right one.
    return connections_.refuse(now, id, protocol::Refusal::session_lost,
                               "the session secret is wrong");
  } else {
    slot = &slots_.add(wanted.session, connection.wire.peer().uid);
    slot->generation = Generation{wanted.generation};
    slot->secret.bits = wanted.secret;
    slot->instance.bits = hello.instance;
  }
  connection.stage = stage::Serving{wanted.session};
  slot->connection = id;
  slot->heard = slot->called = now;
  slot->silent = false;
  slot->welcome_due = SessionSlot::Welcome::resumed;
  slot->repeats_up_to.reset();
  slot->has_capabilities = slot->takes_rights = slot->borrows = false;
  slot->wanted_lease.reset();
  slot->loss = {};
  slot->places.reset();
  MOMENT("resume_under_way");
  slots_.forget_requests(*slot);
  if (slot->phase != SessionSlot::Phase::resuming) slots_.order_resume(now, *slot);
}

void Sessions::on(Instant now, const Opened& opened) {
  const PendingOpen* open = slots_.find_open(opened.number);
  if (open == nullptr) return;
  const std::optional<ConnectionId> connection = open->connection;
  if (opened.outcome == Opened::Outcome::too_many_sessions) {
    slots_.end_open(opened.number);
    ++statistics_.sessions_refused;
    const Connection* asks = connection ? connections_.find(*connection) : nullptr;
    if (asks == nullptr) return;
    return connections_.refuse(now, *connection, protocol::Refusal::limit,
                               owner_of(asks->wire.peer()) +
                                   " has reached its session limit at this node, or the cluster "
                                   "has reached its own; close some sessions");
  }
  const Session* session = replica_.table()->find_opened(self_, opened.number);
  if (session != nullptr && !session->dead()) return adopt(now, opened.number, *session);
  const OpenNumber again = slots_.open_again(now, opened.number);
  if (connection) connections_.find(*connection)->stage = stage::Opening{again};
}

// The session of an OPEN is known: gives it a slot, and the client its Welcome.
void Sessions::adopt(Instant now, OpenNumber number, const Session& session) {
  const PendingOpen open = slots_.end_open(number);
  SessionSlot& slot = slots_.add(session.id, session.uid);
  slot.generation = session.generation;
  slot.secret = session.secret;
  slot.instance = session.instance;
  slot.connection = open.connection;
  slot.heard = slot.called = now;
  slot.repeats_up_to = RequestId{0};
  ++statistics_.sessions_opened;
  if (!slot.connection) return slots_.order_close(now, slot);
  slot.welcome_due = SessionSlot::Welcome::opened;
  connections_.find(*slot.connection)->stage = stage::Serving{slot.id};
  review_slot(now, slot);
  if (SessionSlot* still = slots_.find(session.id)) welcome(now, *still);
}

void Sessions::welcome(Instant now, SessionSlot& slot) {
  if (slot.phase != Phase::attached || !slot.connection) return;
  if (slot.welcome_due != SessionSlot::Welcome::none) answers_.welcome(now, slot);
}

// Only a client that has asked to resume here takes its session away from another daemon.
bool Sessions::has_moved(const SessionSlot& slot) const {
  const Session* session = replica_.table()->find(slot.id);
  return slot.welcome_due != SessionSlot::Welcome::resumed && session != nullptr &&
         session->attached() && session->at != self_ && !MUTANT("unasked_resume_takes_session");
}

SessionSlot* Sessions::on(Instant now, const Resumed& resumed) {
  SessionSlot* slot = slots_.find(resumed.session);
  if (slot == nullptr || slot->generation != resumed.generation) return nullptr;
  if (slot->phase == Phase::closing && resumed.outcome != Resumed::Outcome::resumed) {
    slots_.release(now, slot->id);
    return nullptr;
  }
  if (slot->phase != Phase::resuming) return nullptr;
  switch (resumed.outcome) {
    case Resumed::Outcome::resumed:
      slot->phase = Phase::attached;
      slot->overtaken = 0;
      slot->is_ahead_of_table = slot->awaits_table = false;
      if (!MUTANT("no_wait_after_resume")) slots_.count_promises_elsewhere(now, *slot);
      leases_.review(now, *slot);
      ++statistics_.sessions_resumed;
      if (!slot->connection) {
        slots_.order_detach(now, *slot);
        return nullptr;
      }
      if (slot->welcome_due == SessionSlot::Welcome::none) {
        answers_.tell_state(now, *slot->connection);
      } else {
        welcome(now, *slot);
      }
      return slot;
    case Resumed::Outcome::overtaken:
      if (++slot->overtaken <= kOvertakenMax && !has_moved(*slot)) {
        slots_.order_resume(now, *slot);
      } else {
        lose(now, slot->id, "it was resumed elsewhere");
      }
      return nullptr;
    case Resumed::Outcome::another_process:
      lose(now, slot->id, "it belongs to another process, whose grace period has not expired");
      return nullptr;
    case Resumed::Outcome::wrong_secret:
      lose(now, slot->id, "the session secret is wrong");
      return nullptr;
    case Resumed::Outcome::revoked:
      lose(now, slot->id, kRevoked);
      return nullptr;
    case Resumed::Outcome::lost:
      lose_ended(now, slot->id);
      return nullptr;
  }
  return nullptr;
}

// ---- How they end ----

void Sessions::on(Instant now, const Superseded& superseded) {
  const SessionSlot* slot = slots_.find(superseded.session);
  if (slot == nullptr || slot->generation != superseded.generation) return;
  if (slot->phase == Phase::resuming) return;
  // The client has gone on over another connection; this one is of no use.
  if (slot->connection) connections_.close(*slot->connection);
  slots_.release(now, slot->id);
}

void Sessions::on(Instant now, const SessionEnded& ended) {
  SessionSlot* slot = slots_.find(ended.session);
  if (slot == nullptr || ended.generation > slot->generation) return;

  // TableReports has named the locks of an orphan that has expired.
  if (ended.reason == SessionEnded::Reason::expired && !slot->connection &&
      !std::exchange(slot->loss_reported, true) && slot->times.held.size() > 0)
    ++statistics_.sessions_lost;
  if (slot->phase != Phase::closing) return lose_ended(now, slot->id);
  ++statistics_.sessions_closed;
  if (slot->connection) connections_.close(*slot->connection);
  slots_.release(now, slot->id);
}

void Sessions::lose_ended(Instant now, SessionId id) {
  if (replica_.table()->cold()) {
    lose(now, id, "no node has the lock table any more", protocol::LostReason::table_lost);
  } else {
    lose(now, id, "its lease expired");
  }
}

void Sessions::lose(Instant now, SessionId id, std::string_view why, protocol::LostReason reason) {
  SessionSlot& slot = *slots_.find(id);
  const std::optional<ConnectionId> connection = std::exchange(slot.connection, std::nullopt);
  const bool resumes = slot.welcome_due == SessionSlot::Welcome::resumed;
  const std::string revocation = revocation_of(*replica_.table(), id);
  losses_.on_session_lost(slot, why);
  connections_.report(SessionLost{id, slot.uid, why});
  slots_.release(now, id);
  if (!connection) return;
  if (resumes) {
    return connections_.refuse(
        now, *connection, protocol::Refusal::session_lost,
        revocation.empty() ? "the session is lost: " + std::string(why) : revocation);
  }
  connections_.send(now, *connection, protocol::Lost{reason});
  connections_.close(*connection);
}

// ---- The table is another one ----

void Sessions::begin_review() {
  last_reviewed_ = SessionId{};
  possible_ghosts_.clear();
}

// A slot that waits for its turn is not renewed wrongly, because every renewal consults the table.
void Sessions::continue_review(Instant now) {
  for (std::size_t work = 0; is_reviewing(); ++work) {
    if (work >= config_.sessions_per_step && !MUTANT("losses_in_one_step")) return;
    if (!last_reviewed_) {
      detach_if_ghost(now, possible_ghosts_.back());
      possible_ghosts_.pop_back();
    } else if (const auto next = slots_.all().upper_bound(*last_reviewed_);
               next != slots_.all().end()) {
      last_reviewed_ = next->first;
      SessionSlot& slot = *slots_.find(next->first);
      if (!shown_attached(slot)) work += slot.open_requests();
      review_slot(now, slot);
    } else {
      last_reviewed_.reset();
      possible_ghosts_ = replica_.table()->session_table().served_by(self_);
    }
  }
}

// Whether the table shows the session as this slot has it.
bool Sessions::shown_attached(const SessionSlot& slot) const {
  if (MUTANT("slot_extended_for_lost_session")) return true;
  const Session* session = replica_.table()->find(slot.id);
  return session != nullptr && session->attached() && session->at == self_ &&
         session->generation == slot.generation;
}

// A slot that may have lost its session loses it for ever [safety rule 7]; one whose session is an
// orphan re-attaches it, if the client is still there.
void Sessions::review_slot(Instant now, SessionSlot& slot) {
  leases_.review(now, slot);
  const State& table = *replica_.table();
  const Session* session = table.find(slot.id);
  const bool gone = session == nullptr || session->ended();
  const bool ours = !gone && session->at == self_ && session->generation == slot.generation;
  switch (slot.phase) {
    case Phase::attached:
      if (shown_attached(slot)) return;
      if (gone) return lose_ended(now, slot.id);
      if (!session->orphaned()) return lose(now, slot.id, "it was resumed elsewhere");
      if (slot.connection) return slots_.order_resume(now, slot);
      return slots_.release(now, slot.id);
    case Phase::resuming:
      if (gone) lose_ended(now, slot.id);
      return;
    case Phase::closing:
      if (ours) return;
      if (slot.connection) connections_.close(*slot.connection);
      return slots_.release(now, slot.id);
  }
}

// What the table shows attached here without a client is of nobody's use: an orphan, so that it
// ends.
void Sessions::detach_if_ghost(Instant now, SessionId id) {
  const Session* session = slots_.find(id) == nullptr ? replica_.table()->find(id) : nullptr;
  if (session == nullptr || !session->attached() || session->at != self_ ||
      session->kind() == SessionKind::cache)
    return;
  if (session->opened_by == self_ && slots_.find_open(session->number) != nullptr) return;
  ++statistics_.ghosts_detached;
  outbox_.submit(now, Detached{id, session->generation});
}

// ---- Time ----

bool Sessions::sweep(Instant now) {
  for (std::size_t work = 0; work < config_.sessions_per_step;) {
    const auto next = slots_.all().upper_bound(last_swept_);
    if (next == slots_.all().end()) {
      last_swept_ = {};
      return true;
    }
    last_swept_ = next->first;
    SessionSlot& slot = *slots_.find(last_swept_);
    work += 1 + (slot.has_run_out(now) ? slot.open_requests() : 0);
    if (!slot.connection && !connections_.is_shut_down() && replica_.table() != nullptr &&
        shown_attached(slot))
      slots_.order_detach(now, slot);
    if (must_end(now, slot)) end_connected(now, slot);
  }
  return false;
}

// Closes a session that has run out without a client. Returns true if one with a client must end.
bool Sessions::must_end(Instant now, SessionSlot& slot) {
  const bool early = slot.revoked && MUTANT("revoked_session_closed_early");
  if (connections_.is_shut_down() || slot.phase == Phase::closing ||
      (!slot.has_run_out(now) && !early) || slot.may_be_served_elsewhere()) {
    return false;
  }
  losses_.on_run_out(now, slot);
  if (!slot.connection) {
    slots_.order_close(now, slot);
    return false;
  }
  if (slot.revoked) return true;
  // This daemon may be the one that stood still: what the client sent meanwhile is read before
  // the next look. Who holds nothing and waits for nothing may be silent as long as he likes.
  const bool quiet = answers_.may_tell(now) && slot.phase == Phase::attached &&
                     base::elapsed_at_least(slot.heard, now) > config_.lease &&
                     (replica_.table()->locks().count_of(slot.id) > 0 ||
                      replica_.table()->barriers().takes_part(slot.id));
  return std::exchange(slot.silent, quiet) && quiet;
}

// A client that hears of the end hangs up, which would look like an exit. So it hears of it only
// after its last deadline and the margin [safety rule 94].
void Sessions::end_connected(Instant now, SessionSlot& slot) {
  statistics_.sessions_silent += slot.revoked ? 0 : 1;
  connections_.report(SessionLost{slot.id, slot.uid, slot.revoked ? kRevoked : kSilent});
  const ConnectionId connection = *slot.connection;
  slot.connection.reset();
  slots_.order_close(now, slot);
  connections_.send(now, connection, protocol::Lost{protocol::LostReason::expired});
  connections_.close(connection);
}

}  // namespace lockd
