#include "lockd/replica/impl.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"
#include "base/mutant.h"

namespace lockd {

constexpr std::uint64_t kAnyToken = std::uint64_t{1} << 63;

// ---- Lease and telling

void Replica::Impl::handle_evidence(Instant now, const evs::TokenEvidence* evidence) {
  if (stop_reason_) {
    return;
  }
  now_ = now;
  operational_ = evidence != nullptr && evidence->ring == regular_.id && !in_transition_;
  if (operational_) {
    if (serving() || !MUTANT("c_p_of_active_rings_only")) {
      stamps_.token(regular_.id, evidence->last_receipt);
    }
    if (active_ && !active_->confirmed) {
      confirm_epoch();
      keep_house(now);
    }
    // Only a table that shows a session attached lets its lease go on, and only in the ring in
    // which that table is the active one [safety rules 4, 6, 55].
    if (evidence->confirmed && clocks_agree_ &&
        (serving() || (MUTANT("renewal_before_activate") && table_)) &&
        lease_.renew(evidence->confirmed_release)) {
      ++statistics_.renewals;
    }
    if (MUTANT("c_p_not_frozen") && serving()) {
      waits_.clear();
      for (const Mark& mark : table_->state.orphans()) {
        waits_.add(mark, evidence->last_receipt);
      }
    }
  }
  test_disks(now);
  may_tell_ = operational_ && serving() &&
              (lease_.left(now) > Duration::zero() || MUTANT("grant_on_lapsed_lease"));
  if (!may_tell_) {
    held_.delay();
  }
}

// Safety rules 3 and 47: the command was delivered in an active epoch, and at the last evidence,
// with no event since, this node was Operational in its ring, not in an install step, held its
// table, and its lease was live.
std::optional<Effect> Replica::Impl::poll_effect() {
  const bool leaks = MUTANT("told_in_transitional");
  if (!may_tell_ && !leaks) {
    return std::nullopt;
  }
  std::optional<HeldEffects::Told> told = held_.take(leaks ? kAnyToken : active_->token_ceiling);
  if (!told) {
    held_.delay();
    return std::nullopt;
  }
  statistics_.held_told += told->late ? 1 : 0;
  if (told->command != 0) {
    own_.settle(told->command);
  }
  return std::move(told->effect);
}

Duration Replica::Impl::lease_left(Instant now, SessionId session, Generation generation) const {
  const Session* found = table_ ? table_->state.find(session) : nullptr;
  const bool attached = found != nullptr && found->attached() && found->at == self_ &&
                        found->generation == generation;
  return attached ? lease_.left(now) : Duration::zero();
}

// ---- Tokens

bool Replica::Impl::tokens_reserved() const {
  if (MUTANT("table_told_above_ceiling")) return true;
  return follows() && table_->state.next_token() <= active_->token_ceiling + 1;
}

void Replica::Impl::on(Instant now, const Processor& origin, Raise&& m) {
  const bool higher =
      active_ && m.token_ceiling > std::max(active_->raise_to, active_->token_ceiling);
  if (stopping_) stopping_->check.raise_delivered(now.boot, origin == self_, higher);
  if (!higher) {
    return;
  }
  active_->raise_to = m.token_ceiling;
  active_->raised.clear();
  active_->raised_sent = false;
  if (may_write() && !in_transition_) {
    Record record = keeper_.latest();
    record.token_ceiling = std::max(record.token_ceiling, m.token_ceiling);
    keeper_.want(std::move(record));
  }
}

void Replica::Impl::on(Instant now, const Processor& origin, Raised&& m) {
  if (!active_ || m.token_ceiling != active_->raise_to ||
      m.token_ceiling <= active_->token_ceiling) {
    return;
  }
  const std::vector<Processor>& voters = round_->choice()->voters;
  if (!std::binary_search(voters.begin(), voters.end(), origin)) {
    return;
  }
  active_->raised.insert(origin);
  if (round_->is_majority(active_->raised)) {
    active_->token_ceiling = m.token_ceiling;
    active_->raise_sent = false;
    ++statistics_.ceilings_raised;
    if (stopping_) stopping_->check.majority_wrote(now.boot);
  }
}

void Replica::Impl::raise_ceiling() {
  const std::uint64_t range = token_range(*round_->choice());
  if (!active_->raise_sent && table_->state.next_token() > active_->token_ceiling - range / 2) {
    active_->raise_sent = true;
    send(Raise{std::max(active_->token_ceiling, table_->state.next_token()) + range});
  }
}

// ---- Periodic work

void Replica::Impl::keep_house(Instant now) {
  if (!serving()) {
    return;
  }
  expire_orphans(now);
  time_out_barriers(now);
  tick_holds(now);
  end_cold(now);
  if (active_->server == self_) {
    start_snapshot();
  }
  if (*active_->holders.begin() == self_) {
    change_by_itself();
    raise_ceiling();
    if (!active_->purge_sent && table_->state.purge_pending() && !MUTANT("purge_forgotten")) {
      active_->purge_sent = true;
      send_command(Purge{});
    }
  }
}

Duration Replica::Impl::promises_last() const {
  const Duration longest = table_ ? table_->state.longest_lease() : Duration::zero();
  return config_.wait_for(std::max(config_.lease, longest));
}

Duration Replica::Impl::orphan_wait() const {
  const Duration wait = promises_last();
  if (MUTANT("wait_two_percent_short")) return wait * 98 / 100;
  return MUTANT("wait_ten_percent_short") ? wait * 9 / 10 : wait + stagger();
}

// Every holder is a witness; they speak one after another, so that usually one does.
Duration Replica::Impl::stagger() const {
  const auto rank = std::distance(active_->holders.begin(), active_->holders.find(self_));
  return config_.expire_stagger * rank;
}

void Replica::Impl::expire_orphans(Instant now) {
  const std::size_t taken = waits_.taken();
  if (taken >= config_.housekeeping_under_way) {
    return;
  }
  for (const Mark& mark :
       waits_.take_due(now, orphan_wait(), config_.housekeeping_under_way - taken)) {
    if (table_->state.waits(mark)) {
      send_command(Expire{mark});
    } else {
      waits_.remove(mark.session);
    }
  }
}

void Replica::Impl::time_out_barriers(Instant now) {
  const auto due = barrier_clocks_.take_due(now, stagger(), config_.barrier_time_out_again,
                                            config_.housekeeping_under_way);
  for (const barrier::OutcomeKey key : due) {
    if (MUTANT("barrier_time_out_forgotten")) continue;
    if (table_->state.barriers().find_open_step(key)) {
      send_command(BarrierTimeOut{key});
    } else {
      barrier_clocks_.stop(key);  // Its participants have withdrawn, or ended.
    }
  }
}

// Clocks of steps that ended with nobody to be told go when there are too many.
void Replica::Impl::start_barrier_clock(Instant now, barrier::OutcomeKey key) {
  const barrier::Table& barriers = table_->state.barriers();
  const std::optional<barrier::OpenStep> step = barriers.find_open_step(key);
  if (!step) return;
  if (barrier_clocks_.size() >= config_.state_limits.barriers.barriers * 4) {
    barrier_clocks_.drop([&](barrier::OutcomeKey of) { return !barriers.find_open_step(of); });
  }
  barrier_clocks_.start(now, *step);
}

void Replica::Impl::reset_hold_timer(Instant now, SessionId id) {
  const MinimumHold* hold = table_->state.minimum_holds().find(id);
  if (hold == nullptr) return hold_timers_.stop(id);
  hold_timers_.set(id, now.boot + std::chrono::milliseconds(hold->interval_milliseconds()));
}

void Replica::Impl::tick_holds(Instant now) {
  for (const SessionId id : hold_timers_.take_due(now, stagger(), config_.barrier_time_out_again,
                                                  config_.housekeeping_under_way)) {
    const MinimumHold* hold = table_->state.minimum_holds().find(id);
    CHECK(hold != nullptr);
    send_command(HoldTick{id, hold->milliseconds_left});
  }
}

void Replica::Impl::end_cold(Instant now) {
  const std::optional<RingId> cold = table_->state.cold();
  if (!cold || !cold_wait_ || cold_wait_->ring != *cold || active_->cold_end_sent) {
    return;
  }
  const Instant since = MUTANT("cold_end_from_own_start") ? Instant{} : cold_wait_->since;
  if (base::elapsed_at_least(since, now) >= config_.wait_for(cold_wait_->lease) + stagger()) {
    active_->cold_end_sent = true;
    send_command(ColdEnd{*cold});
  }
}

void Replica::Impl::handle_timeout(Instant now) {
  if (stop_reason_) {
    return;
  }
  now_ = now;
  if (chosen_at_ && !active_ &&
      base::elapsed_at_least(*chosen_at_, now) >= config_.persist_timeout) {
    patience_ = false;
    propose();
    // All were needed, and a disk does not write. What goes on without the change is not to wait.
    const Choice& choice = *round_->choice();
    const bool may_go_on = choice.basis && choice.basis->by_all && choice.last_active.number != 0;
    if (may_go_on && !activate_sent_ && !holds_off()) {
      held_off_ = now;
      hold_off_ = std::max(config_.hold_off, 2 * hold_off_);
    }
  }
  test_disks(now);
  replay_some();
  keep_house(now);
}

std::optional<Duration> Replica::Impl::next_timeout() const {
  if (stop_reason_ || in_transition_) {
    return std::nullopt;
  }
  if (staging_ && staging_->replaying()) {
    return now_.boot;  // There is work to do.
  }
  std::optional<Duration> next;
  const auto at = [&](Instant from, Duration wait) {
    const Duration left = wait - base::elapsed_at_least(from, now_);
    const Duration when = now_.boot + std::max(Duration::zero(), left);
    next = next ? std::min(*next, when) : when;
  };
  if (chosen_at_ && !active_ && patience_ && regular_.members.front() == self_) {
    at(*chosen_at_, config_.persist_timeout);
  }
  if (stopping_) {
    const std::optional<Duration> due = in_epoch() ? stopping_->check.next_timeout()
                                                   : stopping_->last_in_epoch.boot + config_.lease;
    if (due > now_.boot) at(now_, *due - now_.boot);
  }
  if (serving()) {
    if (waits_.taken() < config_.housekeeping_under_way) {
      if (const std::optional<Duration> due = waits_.next_due(now_, orphan_wait())) {
        next = next ? std::min(*next, *due) : *due;
      }
    }
    for (const auto due : {barrier_clocks_.next_due(stagger()), hold_timers_.next_due(stagger())}) {
      if (!due) continue;
      const Duration when = std::max(now_.boot, *due);
      next = next ? std::min(*next, when) : when;
    }
    const std::optional<RingId> cold = table_->state.cold();
    if (cold && cold_wait_ && cold_wait_->ring == *cold && !active_->cold_end_sent) {
      at(cold_wait_->since, config_.wait_for(cold_wait_->lease) + stagger());
    }
  }
  return next;
}

}  // namespace lockd
