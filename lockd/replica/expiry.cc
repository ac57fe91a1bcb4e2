#include "lockd/replica/expiry.h"

#include <algorithm>

#include "base/minimum_wait.h"
#include "base/mutant.h"
#include "base/slew.h"
#include "evs/deadline.h"

namespace lockd {

void Expiry::begin_ring() {
  waits_.retry();
  cold_end_sent_ = false;
}

void Expiry::on_effect(Instant now, Instant delivered, const Effect& effect) {
  if (const auto* orphan = std::get_if<BecameOrphan>(&effect)) {
    ++statistics_.orphans_marked;
    freeze(now, orphan->mark);
  } else if (const auto* renewed = std::get_if<HttpRenewed>(&effect)) {
    restart_wait(now, renewed->mark);
    if (!MUTANT("overdue_counts_from_application")) waits_.set_delivery(renewed->mark, delivered);
  } else if (const auto* failure = std::get_if<FailureChanged>(&effect)) {
    using Kind = FailureChanged::Kind;
    const Session* session = epoch_.table->state.find(failure->failure);
    if (session == nullptr || !session->mark()) {
      waits_.remove(failure->failure);
    } else if (failure->kind == Kind::created || failure->kind == Kind::extended) {
      restart_wait(now, *session->mark());
    }
  } else if (const auto* ended = std::get_if<SessionEnded>(&effect)) {
    if (ended->reason == SessionEnded::Reason::expired && ended->at.incarnation != kNoDaemon)
      ++statistics_.orphans_expired;
    // Who closes a session again hears that it has ended, also while its persistent locks are
    // still there and wait for the end of the lease.
    const Session* session = epoch_.table->state.find(ended->session);
    if (session == nullptr || !session->orphaned()) waits_.remove(ended->session);
  } else if (const auto* returned = std::get_if<OrphansReturned>(&effect)) {
    waits_.remove(returned->owner);
  } else if (const auto* resumed = std::get_if<Resumed>(&effect)) {
    if (resumed->outcome == Resumed::Outcome::resumed && waits_.remove(resumed->session)) {
      ++statistics_.orphans_resumed;
    }
  } else if (const auto* opened = std::get_if<BarrierOpened>(&effect)) {
    start_barrier_clock(now, opened->key);
  } else if (const auto* over = std::get_if<BarrierEnded>(&effect)) {
    barrier_clocks_.stop(over->key);
  }
}

base::Steps Expiry::update_waits() {
  if (!std::exchange(is_drift_new_, false)) co_return;
  for (const auto& [id, session] : epoch_.table->state.sessions()) {
    if (const auto mark = session.mark()) waits_.set_length(*mark, orphan_wait(*mark));
    co_yield 1;
  }
}

// A wait or a timer that has not been started yet cannot end.
base::Steps Expiry::restart(Instant now) {
  discards_.add(waits_);
  discards_.add(barrier_clocks_);
  is_drift_new_ = false;
  const State& table = epoch_.table->state;
  for (const auto& [id, session] : table.sessions()) {
    if (session.orphaned()) {
      freeze(now, *session.mark());
    } else if (session.mark() && !MUTANT("http_wait_not_loaded")) {
      restart_wait(now, *session.mark());
    }
    co_yield 1;
  }
  for (const barrier::OpenStep& step : table.barriers().open_steps()) {
    barrier_clocks_.start(now, step);
    co_yield 1;
  }
}

void Expiry::on_cold_start(Instant now, Instant since, Duration lease) {
  base::finish(restart(now));
  cold_wait_ = ColdWait{ring_.regular().id, since, lease};
}

base::Steps Expiry::on_loaded(Instant now) {
  // A cold table counts from the first ring in which this node received the flag [safety rule 52].
  const std::optional<RingId> cold = epoch_.table->state.cold();
  if (cold && (!cold_wait_ || cold_wait_->ring != *cold)) {
    cold_wait_ = ColdWait{*cold, *ring_.stamps().install(ring_.regular().id),
                          epoch_.table->state.cold_lease()};
  }
  return restart(now);
}

void Expiry::order_due(Instant now) {
  expire_orphans(now);
  time_out_barriers(now);
  end_cold(now);
}

// c_p of a mark: this node's last token of the mark's ring if it was in it; else its install of the
// ring in which it first saw the mark [safety rules 4, 8]. A mark of the ring that stands counts
// from now, which is no earlier than the last token.
void Expiry::freeze(Instant now, const Mark& mark) {
  Instant from = now;
  if (mark.ring != ring_.regular().id) {
    const std::optional<Instant> last_token = ring_.stamps().last_token(mark.ring);
    from = last_token                                ? *last_token
           : MUTANT("stranger_waits_from_its_start") ? Instant{}
                                                     : *ring_.stamps().install(ring_.regular().id);
  } else if (MUTANT("leave_frees_at_once")) {
    from = now + -(orphan_wait(mark) + stagger());
  }
  waits_.add(mark, from, orphan_wait(mark));
}

// A renewal or a loss can be later than the ring's last token, so the wait counts from now
// [safety rules 96, 103].
void Expiry::restart_wait(Instant now, const Mark& mark) {
  waits_.remove(mark.session);
  if (MUTANT("http_wait_from_install")) return freeze(now, mark);
  waits_.add(mark, now, orphan_wait(mark));
}

Duration Expiry::promises_last(std::optional<SessionId> session) const {
  if (!epoch_.table) return wait_for(config_.lease);
  const State& table = epoch_.table->state;
  const Session* found = session ? table.find(*session) : nullptr;
  const Duration lease = found != nullptr ? table.lease_of(*found) : table.lease_at(self_.node);
  return wait_for(std::max(config_.lease, lease));
}

// The second margin allows for the time that the renewal took to get here [safety rule 102].
bool Expiry::is_overdue(Instant now, SessionId session) const {
  const Session* found = epoch_.table ? epoch_.table->state.find(session) : nullptr;
  const auto mark = found != nullptr ? found->mark() : std::nullopt;
  const auto renewed = mark ? waits_.delivery_of(*mark) : std::nullopt;
  if (!renewed || MUTANT("loss_ignores_http_deadline")) return false;
  const Duration promised = epoch_.table->state.lease_of(*found) - config_.lease_margin;
  const Duration valid =
      MUTANT("loss_ignores_shorter_deadline") ? promised : base::on_slewed_clock(promised);
  return base::elapsed_at_most(*renewed, now) >= valid - std::min(config_.lease_margin, valid / 4);
}

std::optional<Duration> Expiry::wait_left(Instant now, SessionId session) const {
  const Session* found = epoch_.serving() ? epoch_.table->state.find(session) : nullptr;
  const auto mark = found != nullptr ? found->mark() : std::nullopt;
  const auto since = mark ? waits_.start_of(*mark) : std::nullopt;
  if (!since) return std::nullopt;
  return base::MinimumWait(*since, orphan_wait(*mark)).left(now);
}

std::optional<Duration> Expiry::cold_left(Instant now) const {
  if (!cold_wait_ || !epoch_.table || cold_wait_->ring != epoch_.table->state.cold())
    return std::nullopt;
  return base::MinimumWait(cold_wait_->since, wait_for(cold_wait_->lease)).left(now);
}

// [safety rule 88]
Duration Expiry::orphan_wait(const Mark& mark) const {
  const State& table = epoch_.table->state;
  const Session* session = table.find(mark.session);
  const bool known = session != nullptr && !MUTANT("orphan_waits_for_node_lease");
  const Duration wait = wait_for(known ? table.lease_of(*session) : config_.lease);
  if (MUTANT("wait_two_percent_short")) return wait * 98 / 100 - stagger();
  return MUTANT("wait_ten_percent_short") ? wait * 9 / 10 - stagger() : wait;
}

void Expiry::expire_orphans(Instant now) {
  const std::size_t taken = waits_.taken();
  if (taken >= config_.housekeeping_under_way) {
    return;
  }
  for (const Mark& mark : waits_.take_due(now, stagger(), config_.housekeeping_under_way - taken)) {
    if (epoch_.table->state.waits(mark)) {
      ring_.send_command(Expire{mark});
    } else {
      waits_.remove(mark.session);
    }
  }
}

void Expiry::time_out_barriers(Instant now) {
  const auto due = barrier_clocks_.take_due(now, stagger(), config_.barrier_time_out_again,
                                            config_.housekeeping_under_way);
  for (const barrier::OutcomeKey key : due) {
    if (MUTANT("barrier_time_out_forgotten")) continue;
    if (epoch_.table->state.barriers().find_open_step(key)) {
      ring_.send_command(BarrierTimeOut{key});
    } else {
      barrier_clocks_.stop(key);  // Its participants have withdrawn, or ended.
    }
  }
}

// Clocks of steps that ended with nobody to be told go when there are too many.
void Expiry::start_barrier_clock(Instant now, barrier::OutcomeKey key) {
  const barrier::Table& barriers = epoch_.table->state.barriers();
  const std::optional<barrier::OpenStep> step = barriers.find_open_step(key);
  if (!step) return;
  if (barrier_clocks_.size() >= config_.state_limits.barriers.barriers * 4) {
    barrier_clocks_.drop([&](barrier::OutcomeKey of) { return !barriers.find_open_step(of); });
  }
  barrier_clocks_.start(now, *step);
}

// The wait goes on until the holds are restored [safety rule 148].
bool Expiry::awaits_cold_end() const {
  const State& table = epoch_.table->state;
  return cold_wait_ && cold_wait_->ring == table.cold() && !cold_end_sent_ &&
         (!table.hold_storage().is_restoring() || MUTANT("cold_ends_before_holds"));
}

void Expiry::end_cold(Instant now) {
  if (!awaits_cold_end()) return;
  const std::optional<RingId> cold = epoch_.table->state.cold();
  const Instant since = MUTANT("cold_end_from_own_start") ? Instant{} : cold_wait_->since;
  if (cold == ended_cold_start_ ||
      base::elapsed_at_least(since, now) >= wait_for(cold_wait_->lease) + stagger()) {
    cold_end_sent_ = true;
    ring_.send_command(ColdEnd{*cold});
  }
}

std::optional<Duration> Expiry::next_timeout() const {
  std::optional<Duration> next;
  if (waits_.taken() < config_.housekeeping_under_way)
    next = waits_.next_due(ring_.now(), stagger());
  if (const auto due = barrier_clocks_.next_due(stagger()))
    evs::earliest(next, std::max(ring_.now().boot, *due));
  if (awaits_cold_end()) {
    const base::MinimumWait wait(cold_wait_->since, wait_for(cold_wait_->lease) + stagger());
    evs::earliest(next, wait.due(ring_.now()));
  }
  return next;
}

#ifdef RINGLOCK_MUTABLE
void Expiry::plant_waits_from(Instant last_token) {
  if (!epoch_.serving()) return;
  waits_.clear();
  for (const Mark& mark : epoch_.table->state.orphans())
    waits_.add(mark, last_token, orphan_wait(mark));
}

void Expiry::plant_expired_waits() {
  waits_.clear();
  for (const Mark& mark : epoch_.table->state.orphans())
    waits_.add(mark, ring_.now() + -orphan_wait(mark), orphan_wait(mark));
}
#endif

}  // namespace lockd
