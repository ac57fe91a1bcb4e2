#include "lockd/clients/locks/requests.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "lockd/clients/locks/missed_result.h"
#include "lockd/clients/locks/refusal_advice.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

using Phase = SessionSlot::Phase;
using Unanswered = std::map<RequestId, Command::Body>;

// A resume and a close visit all waiting requests of a session. Our libraries allow half as many.
constexpr std::size_t kWaitsOfSessionMax = 131'072;

// A cached lock beyond this number stays unconfirmed, and so expires. No daemon caches that many.
constexpr std::size_t kHoldsToConfirmMax = 65'536;

// What this is the reply to.
Unanswered::iterator find_unanswered(SessionSlot& slot, RequestId request) {
  auto found = slot.unanswered.upper_bound(request);
  if (found == slot.unanswered.begin()) return slot.unanswered.end();
  --found;
  const std::uint64_t behind = base::value(request) - base::value(found->first);
  return behind < parts_of(found->second) ? found : slot.unanswered.end();
}

bool is_last_part(const Unanswered::value_type& unanswered, RequestId request) {
  return base::value(request) - base::value(unanswered.first) == parts_of(unanswered.second) - 1;
}

bool is_acquire(const Command::Body& body) {
  return std::holds_alternative<Acquire>(body) || std::holds_alternative<AcquireAll>(body);
}

// The lock that waits or is granted by it; none for what never waits.
RequestId lock_meant(const Command::Body& body, RequestId request) {
  if (const auto* convert = std::get_if<Convert>(&body)) return convert->lock;
  return is_acquire(body) ? request : RequestId{};
}

dlm::Mode mode_wanted(const Unanswered::value_type& unanswered, RequestId request) {
  const auto& [first, body] = unanswered;
  if (const auto* acquire = std::get_if<Acquire>(&body)) return acquire->mode;
  if (const auto* convert = std::get_if<Convert>(&body)) return convert->mode;
  const auto* all = std::get_if<AcquireAll>(&body);
  return all ? all->parts.at(base::value(request) - base::value(first)).mode : dlm::Mode::nl;
}

bool is_try(const Command::Body& body) {
  return std::visit(
      [](const auto& one) {
        if constexpr (requires { one.patience; }) {
          return (one.flags & base::lock_flag::no_queue) != 0;
        }
        return false;
      },
      body);
}

// Answers come in order: what its release overtakes was taken back before it was ordered.
void forget_withdrawn(SessionSlot& slot, const Release& release) {
  if ((release.flags & base::lock_flag::force) == 0) return;
  const auto found = find_unanswered(slot, release.lock);
  // The client chooses the number, which can be that of any request, even of this release.
  if (found == slot.unanswered.end() || !is_acquire(found->second)) return;
  for (std::size_t i = 0; i < parts_of(found->second); ++i)
    LockTimes::deny(slot.times, base::part_of(found->first, i));
  slot.unanswered.erase(found);
}

}  // namespace

// ---- What is asked ----

// Returns null if the connection was refused.
SessionSlot* Requests::hear(Instant now, ConnectionId id, const protocol::AskedHeader& header) {
  SessionSlot* slot = connections_.require_session(now, id);
  if (slot == nullptr) return nullptr;
  Connection& connection = *connections_.find(id);
  connection.stamp = header.stamp;
  slots_.hear(now, *slot, header.stamp, header.acknowledged, header.request);
  slot->called = now;
  if (connection.wire.unwritten().empty()) news_.tell_due_blocks(now, *slot);
  return slot;
}

void Requests::take(Instant now, SessionSlot& slot, RequestId request, Command::Body body) {
  if (slot.phase == SessionSlot::Phase::closing) return;
  if (slot.unanswered.size() >= protocol::kInFlightMax) {
    return connections_.refuse(
        now, *slot.connection, protocol::Refusal::limit,
        "more than " + std::to_string(protocol::kInFlightMax) +
            " requests are outstanding; wait for replies before sending more");
  }
  if (slot.waiting.size() >= kWaitsOfSessionMax && lock_meant(body, request) != RequestId{}) {
    return connections_.refuse(now, *slot.connection, protocol::Refusal::limit,
                               "more than " + std::to_string(kWaitsOfSessionMax) +
                                   " requests are waiting for locks; cancel some");
  }
  const auto [kept, fresh] = slot.unanswered.emplace(request, std::move(body));
  if (lock_meant(kept->second, request) != RequestId{})
    LockTimes::ask(now, slot.times, request, parts_of(kept->second));
  if (fresh && slot.phase == SessionSlot::Phase::attached) submit(now, slot, request, kept->second);
}

void Requests::submit(Instant now, const SessionSlot& slot, RequestId request,
                      Command::Body& body) {
  const Request header{slot.id, slot.generation, request, slot.acknowledged};
  std::visit(
      [&](auto& one) {
        if constexpr (requires { one.request = header; }) one.request = header;
      },
      body);
  outbox_.submit(now, body);
}

// Whether it can be answered at once that there is no quorum: it does not wait, and has not been
// put into the order before.
bool Requests::is_vain_try(const SessionSlot& slot, RequestId request, base::LockFlags flags) {
  const bool known = slot.unanswered.count(request) != 0 || request <= *slot.repeats_up_to;
  if (!(flags & base::lock_flag::no_queue) || replica_.table() != nullptr || known) return false;
  ++statistics_.tries_not_quorate;
  return true;
}

void Requests::deny(Instant now, SessionSlot& slot, RequestId request, const std::string& why) {
  // The table may already have executed the request, and then its result counts.
  if (slot.is_ahead_of_table && !MUTANT("loader_denies_repeated_request")) {
    slot.awaits_table = true;
    if (slot.connection) connections_.drop(now, *slot.connection, "its request needs the table");
    return;
  }
  ++statistics_.requests_denied;
  answers_.answer(now, slot, Reply{request, {}, {}, {}}, protocol::Answer::not_permitted, why);
}

// A request that the table already has is only being repeated, and must get its original result.
std::optional<std::string> Requests::recovery_refusal(ConnectionId id, const SessionSlot& slot,
                                                      const protocol::Acquire& acquire) {
  if (!acquire.recovers()) return std::nullopt;
  const State* table = replica_.last_table();
  const auto known = table != nullptr ? table->find_lock(slot.id, acquire.request) : std::nullopt;
  if (known && (known->flags & base::lock_flag::recovery) != 0) return std::nullopt;
  return permissions_.why_no_administrator(id, acquire.lockspace);
}

void Requests::on(Instant now, ConnectionId id, const protocol::Acquire& acquire) {
  SessionSlot* slot = hear(now, id, acquire);
  if (slot == nullptr) return;
  if (const auto why = permissions_.why_denied(id, *slot, acquire.request, acquire.lockspace,
                                               acquire.resource)) {
    return deny(now, *slot, acquire.request, *why);
  }
  if ((acquire.flags & base::lock_flag::any_user) != 0) {
    return answers_.answer(now, *slot, acquire.request, protocol::Answer::invalid);
  }
  if (const auto why = recovery_refusal(id, *slot, acquire))
    return deny(now, *slot, acquire.request, *why);
  base::LockFlags permission = 0;
  if ((acquire.flags & base::lock_flag::adopt_orphan) != 0) {
    const auto why = permissions_.why_no_administrator(id, acquire.lockspace, acquire.resource);
    if (why && permissions_.adopts_of_another(*slot, acquire))
      return deny(now, *slot, acquire.request, *why);
    if (!why) permission = base::lock_flag::any_user;
  }
  if (is_vain_try(*slot, acquire.request, acquire.flags)) {
    return answers_.answer(now, *slot, acquire.request, protocol::Answer::not_quorate);
  }
  if (!answers_.may_tell(now) && !MUTANT("right_used_without_lease")) {
    rights_.publish(now, acquire.lockspace, acquire.resource);
  } else if (const auto outcome = rights_.acquire(now, *slot, acquire)) {
    LockTimes::ask(now, slot->times, acquire.request, 1);
    note_times(now, *slot, *outcome, acquire.request, nullptr);
    return answers_.answer(now, *slot, *outcome, answer_to(outcome->status, false));
  }
  rights_.make_room(now, *slot, 1);
  protocol::Acquire ordered = acquire;
  ordered.flags |= permission;
  take(now, *slot, ordered);
}

void Requests::on(Instant now, ConnectionId id, const protocol::Release& release) {
  SessionSlot* slot = hear(now, id, release);
  if (slot == nullptr) return;
  if (!base::legal_release(release.flags &
                           ~(base::lock_flag::lost | base::lock_flag::of_whole_failures))) {
    return answers_.answer(now, *slot, release.request, protocol::Answer::invalid);
  }
  const base::LockFlags writes = base::lock_flag::value_block | base::lock_flag::invalidate_value;
  if ((release.flags & writes) != 0 && !MUTANT("value_written_under_right")) {
    rights_.publish(now, slot->id, release.lock);
  }
  if (const auto released = rights_.release(now, *slot, release)) {
    const Status status = released->reply.status;
    if (status == Status::released) times_.release(now, slot->times, release.lock);
    answers_.answer(now, *slot, released->reply, answer_to(status, false));
    if (released->lent) answers_.tell(now, *slot, *released->lent);
    return;
  }
  protocol::Release ordered = release;
  if ((release.flags & base::lock_flag::lost) == 0)
    ordered.flags |= rights_.wish(now, *slot, release.lock);
  take(now, *slot, ordered);
}

void Requests::on(Instant now, ConnectionId id, const protocol::AcquireAll& all) {
  SessionSlot* slot = hear(now, id, all);
  if (slot == nullptr) return;
  if (all.parts.empty()) {
    return connections_.refuse(now, id, protocol::Refusal::malformed,
                               "the request does not name any lock");
  }
  for (std::size_t denied = 0; denied < all.parts.size(); ++denied) {
    const protocol::AcquirePart& part = all.parts[denied];
    const auto why = permissions_.why_denied(id, *slot, base::part_of(all.request, denied),
                                             part.lockspace, part.resource);
    if (!why) continue;
    for (std::size_t i = 0; i < all.parts.size() && connections_.find(id) != nullptr; ++i) {
      deny(now, *slot, base::part_of(all.request, i), *why);
    }
    return;
  }
  if (is_vain_try(*slot, all.request, all.flags)) {
    for (std::size_t i = 0; i < all.parts.size() && connections_.find(id) != nullptr; ++i) {
      const Reply part{base::part_of(all.request, i), {}, {}, {}};
      answers_.answer(now, *slot, part, protocol::Answer::not_quorate);
    }
    return;
  }
  for (const protocol::AcquirePart& part : all.parts) {
    rights_.publish(now, part.lockspace, part.resource);
  }
  rights_.make_room(now, *slot, all.parts.size());
  take(now, *slot, all);
}

void Requests::on(Instant now, ConnectionId id, const protocol::Convert& convert) {
  SessionSlot* slot = hear(now, id, convert);
  if (slot == nullptr) return;
  if (is_vain_try(*slot, convert.request, convert.flags)) {
    return answers_.answer(now, *slot, convert.request, protocol::Answer::not_quorate);
  }
  rights_.publish(now, slot->id, convert.lock);
  take(now, *slot, convert);
}

void Requests::on(Instant now, ConnectionId id, const protocol::DropOrphans& drop) {
  SessionSlot* slot = hear(now, id, drop);
  if (slot == nullptr) return;
  protocol::DropOrphans asked = drop;
  if (asked.node == base::NodeId{0}) asked.node = self_.node;
  take(now, *slot, asked);
}

void Requests::on(Instant now, ConnectionId id, const protocol::JoinLockspace& join) {
  SessionSlot* slot = hear(now, id, join);
  if (slot == nullptr) return;
  if (join.kind != protocol::JoinKind::open) {
    if (const auto why = permissions_.why_no_administrator(id, join.lockspace)) {
      return deny(now, *slot, join.request, *why);
    }
  }
  take(now, *slot, join);
}

void Requests::on(Instant now, ConnectionId id, const protocol::LeaveLockspace& leave) {
  SessionSlot* slot = hear(now, id, leave);
  if (slot == nullptr) return;
  if (const auto why = permissions_.why_no_administrator(id, leave.lockspace)) {
    return deny(now, *slot, leave.request, *why);
  }
  rights_.publish_lockspace(now, leave.lockspace);
  take(now, *slot, leave);
}

void Requests::on(Instant now, ConnectionId id, const protocol::SetPermissions& change) {
  SessionSlot* slot = hear(now, id, change);
  if (slot == nullptr) return;
  if (const auto why = permissions_.why_no_administrator(id, change.lockspace)) {
    return deny(now, *slot, change.request, *why);
  }
  take(now, *slot, change);
}

void Requests::on(Instant now, ConnectionId id, const protocol::Revoke& revoke) {
  SessionSlot* slot = hear(now, id, revoke);
  if (slot == nullptr) return;
  if (const auto why = permissions_.why_no_owner(id)) return deny(now, *slot, revoke.request, *why);
  take(now, *slot, revoke);
}

void Requests::on(Instant now, ConnectionId id, const protocol::Recover& recover) {
  SessionSlot* slot = hear(now, id, recover);
  if (slot == nullptr) return;
  if (const auto why = permissions_.why_no_administrator(id, recover.lockspace))
    return deny(now, *slot, recover.request, *why);
  take(now, *slot, recover);
}

void Requests::on(Instant now, ConnectionId id, const protocol::ConfirmFencing& confirm) {
  SessionSlot* slot = hear(now, id, confirm);
  if (slot == nullptr) return;
  if (const auto why = permissions_.why_no_owner(id))
    return deny(now, *slot, confirm.request, *why);
  take(now, *slot, confirm);
}

void Requests::on(Instant now, ConnectionId id, const protocol::ConfirmHold& confirm) {
  SessionSlot* slot = connections_.require_session(now, id);
  if (slot == nullptr) return;
  if (!slot->is_ahead_of_table || MUTANT("outdated_table_confirms_hold")) {
    confirm_hold(now, *slot, confirm.acquire);
  } else if (slot->holds_to_confirm.size() < kHoldsToConfirmMax) {
    slot->holds_to_confirm.insert(confirm.acquire);
  }
}

// The table shows the session's RESUME. PUBLISH adds no lock to it after that, so the answer is
// final [safety rule 67].
void Requests::confirm_hold(Instant now, const SessionSlot& slot, RequestId acquire) {
  const State* table = replica_.last_table();
  const auto lock = table != nullptr ? table->find_lock(slot.id, acquire) : std::nullopt;
  const bool kept = (lock && lock->granted) || MUTANT("cached_lock_confirmed_unseen");
  answers_.tell(now, slot, protocol::HoldSettled{acquire, kept});
}

void Requests::submit_again(Instant now, SessionSlot& slot) {
  for (const RequestId acquire : std::exchange(slot.holds_to_confirm, {}))
    confirm_hold(now, slot, acquire);
  for (auto& [request, body] : slot.unanswered) submit(now, slot, request, body);
}

// ---- What comes of it ----

Requests::Next Requests::on(Instant now, SessionSlot& slot, const Reply& reply) {
  const auto found = find_unanswered(slot, reply.request);
  if (found == slot.unanswered.end()) return {};
  // Not answers: the slot is about to be resumed, or another has the session.
  const Status status = reply.status;
  if (status == Status::not_attached || status == Status::stale_generation) return {};
  if (status == Status::storing) return {};
  if (status == Status::session_lost) {
    slot.unanswered.erase(found);
    return SessionGone{};
  }
  const RequestId request = reply.request;
  const RequestId lock = lock_meant(found->second, request);
  const WantedLock wanted{lock, mode_wanted(*found, request)};
  const auto* cancel = std::get_if<Cancel>(&found->second);
  const bool cancels = cancel != nullptr;
  if (cancels && status == Status::cancelled) {
    // An acquire has the number of its lock, so only a conversion needs a search.
    const auto is_it = [&](const auto& one) { return one.second.lock == cancel->lock; };
    auto waits = slot.waiting.find(cancel->lock);
    if (waits == slot.waiting.end() || !is_it(*waits))
      waits = std::ranges::find_if(slot.waiting, is_it);
    if (waits != slot.waiting.end()) {
      const RequestId cancelled = waits->first;
      waits_.end(slot, cancelled);
      LockTimes::deny(slot.times, cancelled);
    }
  }
  const std::optional<BarrierAsked> barrier = asked_of(found->second, request);
  const auto* release = std::get_if<Release>(&found->second);
  if (release != nullptr) forget_withdrawn(slot, *release);
  note_times(now, slot, reply, lock, release);
  const std::string advice = advice_on(now, slot, found->second, status);
  const bool tries = is_try(found->second);
  if (is_last_part(*found, request)) slot.unanswered.erase(found);

  // A request that was granted from the cache, and is sent again after a reconnect, is new to the
  // table. The table may refuse it, although PUBLISH has given the session that very lock.
  const bool refused = status == Status::too_many_locks || status == Status::not_permitted;
  const bool published = refused && lock == request && !MUTANT("retry_of_cached_lock_refused") &&
                         replica_.table()->find_lock(slot.id, lock).has_value();
  if (published || (status == Status::already_answered && lock != RequestId{})) {
    answer_from_table(now, slot, request, wanted);
    return {};
  }
  if (barrier && (status == Status::arrived || status == Status::already_answered)) {
    return ArrivalAnswered{*barrier, status};
  }
  if (status == Status::queued) {
    waits_.begin(now, slot, request, wanted);
    const bool retry = slot.repeats_up_to && request <= *slot.repeats_up_to;
    if (retry && !MUTANT("retried_wait_not_searched"))
      search_again(now, slot, {{slot.id, lock}, request});
    if (tries) return {};  // For a right that is on its way back, no longer.
  }
  if (status == Status::deadlock) news_.repeat_deadlock(now, slot, request);
  answers_.answer(now, slot, reply, answer_to(status, cancels), advice);
  return {};
}

void Requests::on(Instant now, const Rights::Outcome& outcome) {
  const SessionSlot* slot = slots_.find(outcome.session);
  if (slot != nullptr) answers_.tell(now, *slot, protocol::HoldSettled{outcome.lock, outcome.kept});
}

void Requests::note_times(Instant now, SessionSlot& slot, const Reply& reply, RequestId lock,
                          const Release* release) {
  if (reply.status == Status::granted && lock != RequestId{}) {
    times_.grant(now, slot.times, reply.request, lock);
  } else if (reply.status != Status::queued) {
    LockTimes::deny(slot.times, reply.request);
  }
  if (release != nullptr && reply.status == Status::released)
    times_.release(now, slot.times, release->lock);
}

void Requests::on(Instant now, SessionSlot& slot, const Settled& settled) {
  const auto waits = slot.waiting.find(settled.reply.request);
  const RequestId lock = waits == slot.waiting.end() ? RequestId{} : waits->second.lock;
  if (waits_.end(slot, settled.reply.request)) answer_wait(now, slot, settled.reply, lock);
}

void Requests::answer_wait(Instant now, SessionSlot& slot, const Reply& result, RequestId lock) {
  note_times(now, slot, result, lock, nullptr);
  if (result.status == Status::deadlock) news_.repeat_deadlock(now, slot, result.request);
  answers_.answer(now, slot, result, answer_to(result.status, false));
}

std::string Requests::advice_on(Instant now, const SessionSlot& slot, const Command::Body& asked,
                                Status status) {
  if (status == Status::granted || status == Status::queued || status == Status::released)
    return {};
  if (std::string advice = refusal_advice(*replica_.table(), slot.id, asked, status);
      !advice.empty())
    return advice;
  switch (status) {
    case Status::too_many_locks: {
      const State& table = *replica_.table();
      if (table.find(slot.id) == nullptr) return {};
      if (std::holds_alternative<KeepLock>(asked))
        return "this user has too many locks or minimum holds; use fewer names, or shorter holds";
      return std::holds_alternative<JoinLockspace>(asked) ? LimitAdvice::on_lockspaces(table)
                                                          : limit_advice_.on_locks(now, table);
    }
    case Status::not_stored: {
      const auto* keep = std::get_if<KeepLock>(&asked);
      return unstored_hold_advice(keep != nullptr && keep->has_valid_time());
    }
    case Status::too_many_requests:
      return "too many requests are unacknowledged; wait for replies to earlier ones";
    case Status::too_many_arrivals:
      return limit_advice_.on_barriers(now, *replica_.table());
    case Status::invalid:
      if (std::holds_alternative<KeepLock>(asked))
        return "a minimum hold needs an exclusive lock that has no range and is not a semaphore "
               "permit";
      return "the flags conflict with each other or with the mode; see the documentation of the "
             "call";
    case Status::not_permitted:
      if (std::holds_alternative<Revoke>(asked))
        return "the lock is only cached by a daemon, which gives it up when a program asks for it";
      if (std::holds_alternative<SetPermissions>(asked))
        return "only root and the owner of a lockspace can change its permissions";
      if (const auto* acquire = std::get_if<Acquire>(&asked);
          acquire != nullptr && (acquire->flags & base::lock_flag::adopt_orphan) != 0) {
        return "the orphan lock belongs to another user, or the lockspace denies access to this "
               "user; adopt the lock as its owner or as root";
      }
      return "the permissions of the lockspace deny access to this user; \"lockctl ls "
             "--lockspaces\" shows who has access";
    default:
      return {};
  }
}

// A repeated acquire or conversion that counts as answered: how does it stand now?
void Requests::answer_from_table(Instant now, SessionSlot& slot, RequestId request,
                                 WantedLock wanted) {
  Reply result = missed_result(*replica_.table(), slot.id, request, wanted);
  if (MUTANT("missed_grant_loses_notes")) result.notes &= base::grant_note::value_invalid;
  if (result.status != Status::already_answered) ++statistics_.told_from_table;
  if (result.status == Status::queued) {
    waits_.begin(now, slot, request, wanted);
    search_again(now, slot, {{slot.id, wanted.lock}, request});
  }
  answer_wait(now, slot, result, wanted.lock);
}

// That its search was not finished may have been told to another daemon, or to nobody.
void Requests::search_again(Instant now, const SessionSlot& slot, const dlm::Wait& wait) {
  if (MUTANT("sessions_search_forgotten")) return;
  waits_.search(now, slot, wait);
}

void Requests::tell_waiting(Instant now, SessionSlot& slot) {
  // The table may have queued these too. It then repeats its answer, but not that a search is due.
  for (const auto& [request, body] : slot.unanswered) {
    const RequestId lock = lock_meant(body, request);
    if (lock != RequestId{}) search_again(now, slot, {{slot.id, lock}, request});
  }
  statistics_.waits_visited += slot.waiting.size();
  const State& table = *replica_.table();
  // An answer can close the connection, but changes no other entry.
  for (auto next = slot.waiting.begin(); next != slot.waiting.end();) {
    const auto [request, wanted] = *next++;
    const auto view = table.find_lock(slot.id, wanted.lock);
    if (view && view->waiting && view->request == request) {
      search_again(now, slot, {{slot.id, wanted.lock}, request});
      continue;
    }
    waits_.end(slot, request);
    answer_from_table(now, slot, request, wanted);
  }
}

void Requests::tell_stored(Instant now, SessionSlot& slot) {
  const Session* session = replica_.table()->find(slot.id);
  if (session == nullptr) return;
  std::vector<Reply> replies;
  for (const auto& [request, body] : slot.unanswered) {
    const bool may_wait =
        std::holds_alternative<KeepLock>(body) || std::holds_alternative<Revoke>(body);
    if (const Reply* reply = may_wait ? session->reply(request) : nullptr)
      replies.push_back(*reply);
  }
  for (const Reply& reply : replies) on(now, slot, reply);
}

void Requests::end_waits(Instant now, std::size_t time_outs_max) {
  for (std::size_t i = 0; i < time_outs_max; ++i) {
    const auto due = waits_.poll_due(now);
    if (!due) break;
    const SessionSlot& slot = *slots_.find(due->session);
    if (slot.phase != Phase::attached || MUTANT("sessions_patience_without_end")) continue;
    outbox_.submit(
        now, TimeOut{slot.id, slot.generation, slot.waiting.at(due->request).lock, due->request});
  }
  const auto found = waits_.poll_deadlock(now);
  const SessionSlot* slot = found ? slots_.find(found->victim.session) : nullptr;
  if (slot == nullptr || slot->phase != Phase::attached) return;
  EndDeadlock end{slot->id, slot->generation, found->victim.acquired_by, found->request, {}};
  for (const dlm::DeadlockStep& step : found->steps) {
    if (end.ring.size() < kRingLinksMax) end.ring.push_back({step.waits, step.blocker});
  }
  outbox_.submit(now, end);
}

}  // namespace lockd
