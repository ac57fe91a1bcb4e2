#include "lockd/clients/sessions/answers.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

protocol::Answer answer_to(Status status, bool to_cancel) {
  switch (status) {
    case Status::granted:
      return protocol::Answer::granted;
    case Status::queued:
      return protocol::Answer::queued;
    case Status::busy:
      return protocol::Answer::busy;
    case Status::released:
      return protocol::Answer::released;
    case Status::cancelled:
      return protocol::Answer::cancelled;
    case Status::no_such_lock:
    case Status::wrong_token:
    case Status::still_waiting:
    case Status::already_granted:
      return to_cancel ? protocol::Answer::not_waiting : protocol::Answer::not_held;
    case Status::too_many_locks:
    case Status::too_many_requests:
    case Status::too_many_arrivals:
      return protocol::Answer::limit;
    case Status::timed_out:
      return protocol::Answer::timed_out;
    case Status::deadlock:
      return protocol::Answer::deadlock;
    case Status::in_progress:
      return protocol::Answer::in_progress;
    case Status::invalid:
      return protocol::Answer::invalid;
    case Status::done:
      return protocol::Answer::done;
    case Status::not_found:
      return protocol::Answer::not_found;
    case Status::exists:
      return protocol::Answer::exists;
    case Status::not_permitted:
      return protocol::Answer::not_permitted;
    case Status::arrived:
      return protocol::Answer::arrived;
    case Status::too_late:
      return protocol::Answer::too_late;
    case Status::different:
      return protocol::Answer::different;
    case Status::in_use:
      return protocol::Answer::in_use;
    case Status::not_open:
      return protocol::Answer::not_open;
    case Status::not_member:
      return protocol::Answer::not_member;
    case Status::already_arrived:
      return protocol::Answer::already_arrived;
    case Status::inside:
      return protocol::Answer::inside;
    case Status::full:
      return protocol::Answer::full;
    case Status::not_stored:
      return protocol::Answer::not_quorate;
    case Status::storing:
    case Status::already_answered:
    case Status::not_attached:
    case Status::stale_generation:
    case Status::session_lost:
      break;
  }
  return protocol::Answer::stale;
}

bool Answers::may_tell(Instant now) const {
  const bool live =
      replica_.lease_left(now) >= config_.remaining_min || MUTANT("grant_on_lapsed_lease");
  return replica_.table() != nullptr && live;
}

protocol::LeaseNote Answers::note(Instant now, SessionSlot& slot) {
  const protocol::LeaseNote note = promise(now, slot);
  slot.loss.on_note(note);
  return note;
}

protocol::LeaseNote Answers::promise(Instant now, SessionSlot& slot) {
  protocol::LeaseNote note;
  if (slot.connection) note.echo = connections_.stamp_of(*slot.connection);
  if (MUTANT("reply_told_without_live_lease")) {
    note.remaining = config_.lease;
    return note;
  }
  if (slot.phase == SessionSlot::Phase::resuming) note.remaining = promise_during_load(now, slot);
  if (slot.phase != SessionSlot::Phase::attached) return note;
  note.remaining = MUTANT("slot_extended_for_lost_session")
                       ? replica_.lease_left(now)
                       : replica_.lease_left(now, slot.id, slot.generation);
  if (note.remaining == base::Duration{0}) return note;
  const base::Duration zero{0};
  const base::Duration extension = extension_of(now, slot);
  note.remaining += extension;
  slot.promise(*replica_.lease_deadline() +
               (MUTANT("session_closed_after_node_lease") ? zero : extension) +
               (MUTANT("session_closed_without_margin") ? zero : margin_of(slot)));
  return note;
}

// The table's lease covers this node's and the slot's extension [safety rules 87, 124].
base::Duration Answers::promise_during_load(Instant now, SessionSlot& slot) {
  const auto confirmed = replica_.confirmation_of(slot.id, slot.generation);
  if (!confirmed || slot.welcome_due != SessionSlot::Welcome::none) return {};
  const base::Duration length = config_.lease + extension_of(now, slot);
  const base::Duration left = length - base::elapsed_at_most(confirmed->release, now);
  if (left <= base::Duration::zero()) return {};
  slot.promise(confirmed->release + length + margin_of(slot));
  ++statistics_.renewals_during_load;
  return left;
}

// A silent client counts from an old stamp and would gain nothing, but every ring change would keep
// its locks blocked for another whole lease.
base::Duration Answers::extension_of(Instant now, const SessionSlot& slot) const {
  const bool is_silent = base::elapsed_at_least(slot.heard, now) > config_.lease;
  return is_silent ? base::Duration::zero() : slot.extension;
}

base::Duration Answers::margin_of(const SessionSlot& slot) const {
  const base::Duration margin = config_.margin + replica_.extra_margin();
  if (slot.extension == base::Duration{0} || MUTANT("long_lease_has_short_margin")) return margin;
  return margin + replica_.wait_for(slot.extension) - slot.extension;
}

// A revoked session would lose a new lock before its work is done.
bool Answers::has_ended(const SessionSlot& slot) const {
  const Session* session = replica_.table()->find(slot.id);
  return session == nullptr || session->ended() || session->lease_state.revoked;
}

void Answers::answer(Instant now, SessionSlot& slot, const Reply& outcome, protocol::Answer answer,
                     std::string_view advice) {
  if (!slot.connection) return;
  protocol::Reply reply;
  reply.request = outcome.request;
  reply.answer = answer;
  reply.notes = outcome.notes;
  if (answer == protocol::Answer::granted) {
    // The table can be ahead of what is being told. The client hears next that its session is over.
    if (has_ended(slot) && !MUTANT("ended_session_is_granted")) return;
    notes_.on_grant(slot, outcome.request);
    reply.mode = outcome.mode;
    reply.token = MUTANT("canary_locks") ? Token{base::value(outcome.token) + 1} : outcome.token;
    if (!MUTANT("sessions_value_not_told")) reply.value = outcome.value;
    ++statistics_.granted_told;
    slot.loss_reported = false;
  }
  reply.note = note(now, slot);
  slot.loss.on_reply(reply.request);
  if (answer == protocol::Answer::granted) slot.loss.on_grant();
  reply.advice = advice;
  connections_.send(now, *slot.connection, reply);
}

void Answers::welcome(Instant now, SessionSlot& slot) {
  protocol::Welcome welcome;
  welcome.node = node_;
  welcome.resumed =
      std::exchange(slot.welcome_due, SessionSlot::Welcome::none) == SessionSlot::Welcome::resumed;
  welcome.session = slot.id;
  welcome.secret = slot.secret.bits;
  welcome.generation = base::value(slot.generation);
  welcome.lease = config_.lease;
  welcome.primary = replica_.table() != nullptr;
  welcome.note = note(now, slot);
  slot.loss = LossDetector(now, welcome);
  tell(now, slot, welcome);
}

void Answers::tell(Instant now, const SessionSlot& slot, const protocol::Response& news) {
  if (slot.connection) connections_.send(now, *slot.connection, news);
}

void Answers::tell_state(Instant now, ConnectionId id) {
  const Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  protocol::State state;
  state.primary = replica_.table() != nullptr;
  state.note.echo = connection->stamp;
  SessionSlot* slot = connections_.slot_of(*connection);
  if (slot != nullptr) {
    state.generation = base::value(slot->generation);
    state.note = note(now, *slot);
  }
  connections_.send(now, id, state);
}

void Answers::continue_telling_states(Instant now) {
  if (!next_told_) return;
  const auto& all = connections_.all();
  auto next = all.lower_bound(*next_told_);
  for (std::size_t n = 0; n < config_.sessions_per_step && next != all.end(); ++n) {
    const auto& [id, connection] = *next++;
    if (connection.is<stage::Opening>() || connection.is<stage::Serving>()) tell_state(now, id);
  }
  next_told_ = next == all.end() ? std::nullopt : std::optional(next->first);
}

}  // namespace lockd
