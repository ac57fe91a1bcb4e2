#include "lockd/clients/sessions/slots.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"

namespace lockd {

namespace {

using Phase = SessionSlot::Phase;

bool is_release_of_lost_lock(const std::pair<const RequestId, Command::Body>& request) {
  const auto* release = std::get_if<Release>(&request.second);
  return release != nullptr && base::reports_loss(release->flags);
}

// Returns whether the session has an aborted release that may have to retain its lock.
bool aborts_retained_work(const SessionSlot& slot, const State* table) {
  return std::ranges::any_of(slot.unanswered, [&](const auto& request) {
    const auto* release = std::get_if<Release>(&request.second);
    if (release == nullptr || (release->flags & base::lock_flag::aborted) == 0) return false;
    if (table == nullptr) return true;
    const auto lock = table->find_lock(slot.id, release->lock);
    const auto* mark = lock ? table->find_retaining(lock->on.lockspace) : nullptr;
    return mark != nullptr && mark->exceptions;
  });
}

}  // namespace

void SessionSlot::hear(Instant now, base::RequestId client_acknowledged) {
  heard = now;
  silent = false;
  acknowledged = std::max(acknowledged, client_acknowledged);
}

void SessionSlot::promise(Instant until) {
  promised = promised
                 ? Instant{std::max(promised->boot, until.boot), std::max(promised->raw, until.raw)}
                 : until;
}

bool SessionSlot::has_run_out(Instant now) const {
  return !promised || (now.boot >= promised->boot && now.raw >= promised->raw);
}

bool SessionSlot::may_be_served_elsewhere() const {
  return phase == Phase::resuming && !MUTANT("close_follows_late_resume");
}

SessionSlot* Slots::find(SessionId id) {
  const auto found = slots_.find(id);
  return found == slots_.end() ? nullptr : &found->second;
}

SessionSlot* Slots::find_attached(SessionId id, Generation generation) {
  SessionSlot* slot = find(id);
  if (!slot || slot->phase != Phase::attached || slot->generation != generation) return nullptr;
  // The table can be ahead of what is being told: the client has gone on elsewhere by now.
  const Session* session = replica_.table() ? replica_.table()->find(id) : nullptr;
  const bool moved = session != nullptr && session->generation != generation;
  return moved && !MUTANT("who_has_moved_is_told") ? nullptr : slot;
}

SessionSlot& Slots::add(SessionId id, std::uint32_t uid) {
  SessionSlot& slot = slots_[id];
  slot.id = id;
  slot.uid = uid;
  ++of_user_[uid];
  outbox_.add_session(id, uid);
  return slot;
}

void Slots::release(Instant now, SessionId id) {
  const auto found = slots_.find(id);
  CHECK(found != slots_.end());
  count_down(found->second.uid);
  rights_.publish(now, id);
  outbox_.remove_session(id);
  waits_.end_all(found->second);
  times_.release_all(now, found->second.times);
  slots_.erase(found);
}

void Slots::count_down(std::uint32_t uid) {
  const auto count = of_user_.find(uid);
  CHECK(count != of_user_.end());
  if (--count->second == 0) of_user_.erase(count);
}

std::size_t Slots::count_of(std::uint32_t uid) const {
  const auto found = of_user_.find(uid);
  return found == of_user_.end() ? 0 : found->second;
}

void Slots::forget_requests(SessionSlot& slot) {
  slot.unanswered.clear();
  slot.times.asked.clear();
  slot.told.clear();
  slot.holds_to_confirm.clear();
  slot.last_deadlock = {};
  waits_.end_all(slot);
}

void Slots::order_resume(Instant now, SessionSlot& slot, Generation known) {
  Generation newest = std::max(slot.generation, known);
  if (const State* table = replica_.table()) {
    if (const Session* session = table->find(slot.id))
      newest = std::max(newest, session->generation);
  }
  if (newest != slot.generation) slot.loss.on_grant();  // Another daemon has served the client.
  outbox_.discard(slot.id);
  rights_.publish(now, slot.id);
  slot.phase = Phase::resuming;
  slot.generation = Generation{base::value(newest) + 1};
  count_promises_elsewhere(now, slot);
  outbox_.submit(now, Resume{slot.id, slot.generation, slot.secret, slot.instance});
}

void Slots::count_promises_elsewhere(Instant now, SessionSlot& slot) const {
  if (!MUTANT("promise_elsewhere_forgotten"))
    slot.promise(now + replica_.promises_last(MUTANT("promise_elsewhere_is_short")
                                                  ? std::nullopt
                                                  : std::optional(slot.id)));
}

void Slots::hear(Instant now, SessionSlot& slot, Instant stamp, RequestId acknowledged,
                 std::optional<RequestId> request) {
  slot.hear(now, acknowledged);
  const State* table = replica_.table();
  const bool has_locks = table == nullptr || slot.phase != Phase::attached ||
                         table->locks().count_of(slot.id) > 0 || rights_.may_be_held_by(slot.id);
  slot.loss.on_message(now, {stamp, acknowledged, !request, slot.unanswered.empty(), has_locks});
}

void Slots::order_close(Instant now, SessionSlot& slot) {
  const bool lost = slot.loss.lost_at_expiry() && !MUTANT("loss_ignores_silence");
  order_close(now, slot, lost ? Close::Cause::lost : Close::Cause::orderly);
}

// The CLOSE must not change the meaning of a release that is not ordered yet [safety rule 102].
void Slots::order_close(Instant now, SessionSlot& slot, Close::Cause cause) {
  if (std::ranges::any_of(slot.unanswered, is_release_of_lost_lock) &&
      !MUTANT("loss_dropped_with_delayed_release"))
    cause = Close::Cause::lost;
  if (cause == Close::Cause::orderly && aborts_retained_work(slot, replica_.last_table()) &&
      !MUTANT("abort_dropped_at_close"))
    cause = Close::Cause::exited;
  slot.phase = Phase::closing;
  slot.unanswered.clear();
  slot.times.asked.clear();
  waits_.end_all(slot);
  rights_.publish(now, slot.id);
  outbox_.submit(now, Close{slot.id, slot.generation, cause});
}

void Slots::abandon(Instant now, SessionSlot& slot) {
  slot.connection.reset();
  slot.welcome_due = SessionSlot::Welcome::none;
  if (slot.phase == Phase::closing) return;
  ++statistics_.sessions_abandoned;
  rights_.publish(now, slot.id);
  slot.borrows = false;
  slot.places.reset();
  if (MUTANT("hangup_by_daemon_frees_at_once")) order_close(now, slot);
}

// The requests of an orphan cannot time out. So a session that holds nothing stays attached until
// they have, or until one is granted.
void Slots::order_detach(Instant now, const SessionSlot& slot) {
  const State* table = replica_.last_table();
  const bool only_waits = !slot.patience.empty() && table != nullptr &&
                          table->locks().count_of(slot.id) == table->locks().waiting_of(slot.id);
  if (slot.phase == Phase::attached && !only_waits && !MUTANT("gone_client_stays_attached"))
    outbox_.submit(now, Detached{slot.id, slot.generation});
}

void Slots::order_background_notice(Instant now, const SessionSlot& slot) {
  const State* table = replica_.last_table();
  if (slot.has_only_background && slot.phase == Phase::attached && table != nullptr &&
      table->has(base::feature::background_notices))
    outbox_.submit(now, OnlyBackground{slot.id, slot.generation});
}

OpenNumber Slots::open(Instant now, PendingOpen open) {
  last_open_ = OpenNumber{base::value(last_open_) + 1};
  open.command.number = last_open_;
  ++of_user_[open.command.uid];
  outbox_.submit(now, opens_.emplace(last_open_, std::move(open)).first->second.command);
  return last_open_;
}

PendingOpen* Slots::find_open(OpenNumber number) {
  const auto found = opens_.find(number);
  return found == opens_.end() ? nullptr : &found->second;
}

PendingOpen Slots::end_open(OpenNumber number) {
  const auto found = opens_.find(number);
  CHECK(found != opens_.end());
  PendingOpen open = std::move(found->second);
  opens_.erase(found);
  count_down(open.command.uid);
  return open;
}

OpenNumber Slots::open_again(Instant now, OpenNumber number) {
  return open(now, end_open(number));
}

void Slots::check_invariants() const {
  std::map<std::uint32_t, std::size_t> of_user;
  std::size_t impatient = 0;
  for (const auto& [id, slot] : slots_) {
    CHECK(slot.id == id);
    ++of_user[slot.uid];
    CHECK(slot.unanswered.size() <= liblock::protocol::kInFlightMax);
    CHECK(slot.times.asked.size() <=
          slot.waiting.size() + slot.unanswered.size() * liblock::protocol::kPartsMax);
    impatient += waits_.count(slot);
  }
  for (const auto& [number, open] : opens_) ++of_user[open.command.uid];
  CHECK(of_user == of_user_);
  CHECK(waits_.size() == impatient);
}

}  // namespace lockd
