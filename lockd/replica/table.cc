// How the replica changes its table, and when it may report the results.
#include "lockd/replica/impl.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/mutant.h"

namespace lockd {

void Replica::Impl::on(Instant now, const Processor&, Activate&& activate) {
  if (!activation_.accept(activate)) return;
  const Choice& choice = *activation_.choice();
  epoch_.active = EpochState::Active();
  members_.on_activate();
  epoch_.active->epoch = choice.attempt;
  epoch_.active->voters = activate.voters;
  epoch_.active->holders.insert(choice.holders.begin(), choice.holders.end());
  epoch_.active->server = choice.holders.front();
  ceiling_.on_activate();
  expiry_.set_drift(choice.drift_ppm);
  const Attempt& attempt = activation_.last_attempt();
  statistics_.activations_in_transition += ring_.in_transition() ? 1 : 0;
  if (observer_ != nullptr) {
    observer_->activated(epoch_.active->epoch, ring_.regular().members, choice.holders, activate,
                         ring_.configuration());
  }

  if (!activate.donor) {
    discards_.add(epoch_.table);
    epoch_.table.emplace(EpochState::Table{State(config_.state_limits), epoch_.new_lineage(), 0,
                                           attempt, choice.origin});
    State& state = epoch_.table->state;
    state.start_cold(ring_.regular().id, activate.token_base, activate.cold_lease);
    state.begin_membership(activate.set, activate.reads);
    state.set_lease_terms(activate.leases);
    if (restoration_.has_claims() && !MUTANT("cold_start_forgets_holds"))
      state.begin_restoring_holds();
    base::finish(hold_timers_.restart(now));
    transfer_.stop_loading();
    ++statistics_.cold_starts;
    discard_effects();
    expiry_.on_cold_start(now, activation_.table_wait().cold_since(), activate.cold_lease);
    if (choice.last_active.number != 0) statistics_.table_lost_at = ring_.second(now);
    reports_.on_cold_start();
    if (watcher_ != nullptr) watcher_->replaced(epoch_.table->state);
    return;
  }
  const bool holder = std::binary_search(choice.holders.begin(), choice.holders.end(), self_);
  if (holder || (MUTANT("ready_skipped") && epoch_.table)) {
    epoch_.table->lineage = epoch_.new_lineage();
    epoch_.table->position = 0;
    epoch_.table->attempt = attempt;
    epoch_.table->origin = choice.origin;
    transfer_.stop_loading();
    if (epoch_.active->holders.size() == ring_.regular().members.size()) {
      transfer_.stop_serving();  // Who wanted the rest is gone.
    }
    return begin_work(continue_table(now, *delivering_, std::move(activate)));
  }
  transfer_.on_activate(*delivering_, *activate.donor);
}

// The epoch is not confirmed before the last step, so nobody is answered from a table that is only
// partly changed [safety rule 145].
base::Steps Replica::Impl::continue_table(Instant now, evs::Delivery delivery, Activate activate) {
  State& state = epoch_.table->state;
  Effects effects;
  co_yield base::elements_of(apply_activate(ring_.regular().id, activate, state, effects));
  note_applied(delivery, state, effects);
  for (Effect& effect : effects) {
    if (watcher_ != nullptr) watcher_->departure_caused(state, effect);
    take_effect(now, std::move(effect), 0);
    co_yield 1;
  }
  if (watcher_ != nullptr) watcher_->departed(state);
  if (ring_.in_transition()) held_.delay();
  if (std::exchange(epoch_.table->is_saved, false)) {
    ++statistics_.saved_tables_used;
    co_yield base::elements_of(start_timers(now, {}));
    MUTATE("downtime_counts_as_wait", expiry_.plant_expired_waits());
  }
  co_yield base::elements_of(expiry_.update_waits());
}

// The table they came of is no longer this node's: what was not told is asked again [safety rule
// 48].
void Replica::Impl::discard_effects() {
  transfer_.stop_serving();
  if (!MUTANT("held_replies_after_load")) {
    statistics_.held_discarded += held_.discard();
  }
  own_.send_all_again();
}

// Returns whether the effect is for this daemon.
bool Replica::Impl::take_effect(Instant now, Effect&& effect, std::uint64_t command) {
  expiry_.on_effect(now, ring_.delivered(), effect);
  if (const auto* changed = std::get_if<HoldChanged>(&effect)) {
    hold_timers_.on_change(ring_.delivered(), changed->hold);
    hold_keeper_.on_change(changed->hold);
  }
  reports_.on_effect(effect);
  if (const auto* changed = std::get_if<HttpChanged>(&effect))
    changed_http_sessions_.push_back(changed->id);
  if (std::visit([](const auto& e) { return e.at; }, effect) != self_) return false;
  held_.add(std::move(effect), command, epoch_.table->state.next_token());
  return true;
}

void Replica::Impl::take_effects(Instant now, Effects&& effects, std::uint64_t command) {
  bool to_tell = false;
  for (Effect& effect : effects) to_tell |= take_effect(now, std::move(effect), command);
  if (ring_.in_transition()) {
    held_.delay();
  }
  if (command != 0) {
    own_.applied(command);
    if (!to_tell) {
      own_.settle(command);
    }
  }
}

void Replica::Impl::on(Instant now, const Processor& origin, Ordered&& m) {
  announcements_.on_command(origin, m.command.body);
  if (!epoch_.active) {
    ++statistics_.before_activate_ignored;  // [safety rule 49]
    return;
  }
  // This node has counted the commands of its sessions when it sent them.
  if (origin != self_ || m.number == 0) transfer_.count_command(delivering_->payload.size());
  if (std::holds_alternative<Purge>(m.command.body)) {
    epoch_.active->purge_sent = false;
  }
  if (std::holds_alternative<HoldsOverdue>(m.command.body)) members_.allow_another_change();
  if (epoch_.follows()) {
    ++statistics_.applied;
    statistics_.applied_in_transition += ring_.in_transition() ? 1 : 0;
    epoch_.table->state.set_watched(watcher_ != nullptr);
    if (std::holds_alternative<NodePresent>(m.command.body))
      return begin_work(apply_presence(now, *delivering_, std::move(m.command)));
    Effects effects;
    epoch_.table->state.apply(origin, m.command, effects);
    note_applied(*delivering_, epoch_.table->state, effects);
    if (watcher_ != nullptr) watcher_->applied(m.command, epoch_.table->state, effects);
    take_effects(now, std::move(effects), origin == self_ ? m.number : 0);
    MUTATE("publish_done_in_transition",
           if (origin == self_ && std::holds_alternative<Publish>(m.command.body))
               own_.settle(m.number));
  } else {
    if (std::holds_alternative<Revoke>(m.command.body)) checks_.discard();
    const bool was_complete = transfer_.is_complete();
    transfer_.on_command(*delivering_);
    if (was_complete && !transfer_.is_complete()) begin_work(transfer_.finish_replay());
  }
  step(false);
}

// A client can read the table between two steps, because each leaves it consistent. No client has
// sent this command [safety rule 145].
base::Steps Replica::Impl::apply_presence(Instant now, evs::Delivery delivery, Command command) {
  State& state = epoch_.table->state;
  Effects effects;
  co_yield base::elements_of(state.apply_presence(delivery.sender, command, effects));
  note_applied(delivery, state, effects);
  if (watcher_ != nullptr) watcher_->applied(command, state, {});
  for (Effect& effect : effects) {
    if (watcher_ != nullptr) watcher_->departure_caused(state, effect);
    take_effect(now, std::move(effect), 0);
    co_yield 1;
  }
  if (ring_.in_transition()) held_.delay();
  step(false);
}

// One more place in the order at which all tables of the epoch are equal.
void Replica::Impl::step(bool digest_due) {
  ++epoch_.active->steps;
  if (epoch_.follows()) {
    epoch_.table->position = epoch_.active->steps;
  }
  if (!digest_due && epoch_.active->steps - epoch_.active->digest_step < config_.digest_interval) {
    return;
  }
  epoch_.active->digest_step = epoch_.active->steps;
  if (ring_.in_transition()) {
    return;
  }
  digest_watch_.expect(epoch_.active->steps, epoch_.active->holders);
  if (epoch_.follows()) {
    ring_.send(DigestVote{epoch_.active->steps, epoch_.table->state.digest()});
  }
}

void Replica::Impl::on(Instant, const Processor& origin, DigestVote&& m) {
  const std::optional<Digests> digests = digest_watch_.vote(origin, m.step, m.digest);
  if (!digests) {
    return;
  }
  statistics_.digest_comparisons += digests->size() > 1 ? 1 : 0;
  const std::vector<Processor> odd = odd_ones(*digests);
  if (std::binary_search(odd.begin(), odd.end(), self_)) {
    ring_.stop("state digest differs: at step " + std::to_string(m.step) + " of epoch " +
               to_string(epoch_.active->epoch));
  }
}

void Replica::Impl::note_applied(const evs::Delivery& delivery, const State& state,
                                 const Effects& effects) const {
  if (observer_ != nullptr) {
    observer_->applied(epoch_.active->epoch, delivery, ring_.configuration(), state, effects);
  }
}

void Replica::Impl::on(Instant, const Processor& origin, Snapshot&& m) {
  if (!epoch_.active || origin != epoch_.active->server) return;
  transfer_.on_snapshot(origin, m);
  if (epoch_.follows() && origin == self_) {
    hold_timers_.begin_passing();
    begin_work(transfer_.freeze(epoch_.table->state));
  }
  step(true);
}

void Replica::Impl::on(Instant now, const Processor& origin, Ready&& m) {
  if (!epoch_.active || epoch_.active->holders.count(origin) != 0) {
    return;
  }
  if (transfer_.contradicts(m)) {
    ring_.stop("state digest differs: another node sent a snapshot that does not match this table");
    return;
  }
  epoch_.active->holders.insert(origin);
  if (origin == self_) {
    adopt_staging(now);
  }
  if (epoch_.active->holders.size() == ring_.regular().members.size()) {
    transfer_.stop_serving();
  }
  step(true);
}

void Replica::Impl::adopt_staging(Instant now) {
  checks_.discard();
  discards_.add(epoch_.table);
  HoldEnds hold_ends = transfer_.take_hold_ends();
  epoch_.table.emplace(transfer_.take_table(activation_.last_attempt()));
  epoch_.table->origin = activation_.choice()->origin;
  discard_effects();
  begin_work(start_timers(now, std::move(hold_ends)));
  if (watcher_ != nullptr) watcher_->replaced(epoch_.table->state);
  ++statistics_.snapshots_loaded;
  if (epoch_.serving()) {
    ++table_version_;
  }
}

base::Steps Replica::Impl::start_timers(Instant now, HoldEnds hold_ends) {
  co_yield base::elements_of(expiry_.on_loaded(now));
  co_yield base::elements_of(hold_timers_.restart(now, std::move(hold_ends)));
}

// Safety rules 3 and 47: the command was delivered in an active epoch, and at the last evidence,
// with no event since, this node was Operational in its ring, not in an install step, held its
// table, and its lease was live.
std::optional<Effect> Replica::Impl::poll_effect() {
  const bool leaks = MUTANT("told_in_transitional");
  if (!may_tell_ && !leaks) {
    return std::nullopt;
  }
  std::optional<HeldEffects::Told> told =
      held_.take(leaks ? std::uint64_t{1} << 63 : ceiling_.value());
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
  const Session* found = epoch_.table ? epoch_.table->state.find(session) : nullptr;
  const bool attached = found != nullptr && found->attached() && found->at == self_ &&
                        found->generation == generation;
  const bool revoked = attached && found->lease_state.revoked && !MUTANT("revoked_session_renewed");
  return attached && !revoked ? lease_.left(now) : Duration::zero();
}

bool Replica::Impl::tokens_reserved() const {
  if (MUTANT("table_told_above_ceiling")) return true;
  return epoch_.follows() && epoch_.table->state.next_token() <= ceiling_.value() + 1;
}

#ifdef RINGLOCK_MUTABLE
void Replica::Impl::plant_early_marks() {
  if (!epoch_.follows()) return;
  Effects effects;
  base::finish(epoch_.table->state.apply_departures(ring_.regular().id,
                                                    epoch_.table->lineage.departures(), effects));
  take_effects(ring_.now(), std::move(effects), 0);
}
#endif

}  // namespace lockd
