#include "lockd/replica/impl.h"

#include <type_traits>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/mutant.h"
#include "evs/deadline.h"

namespace lockd {

Replica::Impl::Impl(const ReplicaConfig& config, Processor self, std::optional<Record> record)
    : config_(config),
      self_(self),
      machine_(machine_of(config, record)),
      keeper_(std::move(record)),
      transfer_(context_,
                [this](const evs::Delivery& delivery, const State& state, const Effects& effects) {
                  if (delivery.ring == ring_.regular().id) note_applied(delivery, state, effects);
                }) {}

void Replica::Impl::handle_event(Instant now, evs::Event&& event, Instant delivered) {
  if (ring_.stop_reason()) {
    return;
  }
  ring_.set_time(now);
  work_.finish();
  ring_.set_delivered(delivered);
  may_tell_ = false;
  if (auto* change = std::get_if<evs::ConfigurationChange>(&event)) {
    on_configuration(std::move(*change));
  } else {
    on_delivery(now, std::get<evs::Delivery>(event));
  }
}

void Replica::Impl::on_configuration(evs::ConfigurationChange&& change) {
  const bool is_transitional = change.configuration.kind == evs::ConfigurationKind::transitional;
  if (is_transitional && (epoch_.serving() || !MUTANT("c_p_of_active_rings_only")))
    ring_.on_token(change.last_token);
  ring_.on_change(std::move(change));
  if (epoch_.table) epoch_.table->lineage.pass(ring_.configuration());
  transfer_.on_configuration();
  checks_.discard();
  checks_.on_evidence(std::nullopt);
  if (is_transitional) {
    // Later deliveries are applied as if they had come before, but nothing new begins in this ring.
    digest_watch_.clear();
    held_.delay();
    MUTATE("marks_at_transitional", plant_early_marks());
    return;
  }
  // A round and an epoch end with their ring [safety rule 15].
  epoch_.active.reset();
  activation_.begin_ring();
  if (stopping_) stopping_->begin_ring();
  own_.send_unapplied_again();
  expiry_.begin_ring();
  hold_timers_.begin_ring();
  hold_keeper_.begin_ring();
  restoration_.begin_ring();
  members_.begin_ring();
  announcements_.begin_ring();
}

void Replica::Impl::on_delivery(Instant now, const evs::Delivery& delivery) {
  std::optional<RingMessage> message = decode_ring_message(delivery.payload);
  if (!message) {
    ++statistics_.malformed;
    return;
  }
  if (delivery.ring != ring_.regular().id || message->ring != ring_.regular().id) {
    ++statistics_.foreign_ring_ignored;
    return;
  }
  delivering_ = &delivery;
  std::visit([&](auto& body) { dispatch(now, delivery.sender, std::move(body)); }, message->body);
  delivering_ = nullptr;
  if (!ring_.stop_reason()) {
    keep_house(now);
  }
}

template <typename Message>
void Replica::Impl::dispatch([[maybe_unused]] Instant now, const Processor& origin,
                             Message&& message) {
  if constexpr (std::is_same_v<Message, Exchange>) {
    if (!activation_.on(origin, std::forward<Message>(message))) return;
    members_.on_exchanges();
    activation_.on_exchanges(now);
  } else if constexpr (std::is_same_v<Message, Raise>) {
    const bool higher = ceiling_.on(message);
    if (stopping_) stopping_->check().raise_delivered(now.boot, origin == self_, higher);
  } else if constexpr (std::is_same_v<Message, Raised>) {
    if (ceiling_.on(origin, message) && stopping_) stopping_->check().majority_wrote(now.boot);
  } else if constexpr (requires { activation_.on(origin, Message{}); }) {
    activation_.on(origin, std::forward<Message>(message));
  } else if constexpr (requires { members_.on(origin, Message{}); }) {
    members_.on(origin, std::forward<Message>(message));
  } else if constexpr (requires { transfer_.on(origin, Message{}); }) {
    transfer_.on(origin, std::forward<Message>(message));
  } else if constexpr (requires { checks_.on(origin, Message{}); }) {
    checks_.on(origin, std::forward<Message>(message));
  } else if constexpr (requires { restoration_.on(origin, Message{}); }) {
    restoration_.on(origin, std::forward<Message>(message));
  } else {
    on(now, origin, std::forward<Message>(message));
  }
}

void Replica::Impl::handle_evidence(Instant now, const evs::TokenEvidence* evidence) {
  if (ring_.stop_reason()) {
    return;
  }
  ring_.set_time(now);
  ring_.on_evidence(evidence);
  if (ring_.is_operational()) {
    if (epoch_.serving() || !MUTANT("c_p_of_active_rings_only")) {
      ring_.on_token(evidence->last_receipt);
    }
    const bool is_applied = !work_.is_busy() || MUTANT("epoch_confirmed_between_steps");
    if (epoch_.active && !epoch_.active->confirmed && is_applied) {
      confirm_epoch();
      keep_house(now);
    }
    // Only a table that shows a session attached lets its lease go on, and only in the ring in
    // which that table is the active one [safety rules 4, 6, 55].
    if (evidence->confirmed && clocks_agree_ &&
        (epoch_.serving() || (MUTANT("renewal_before_activate") && epoch_.table)) &&
        lease_.renew(evidence->confirmed_release)) {
      ++statistics_.renewals;
    }
    MUTATE("c_p_not_frozen", expiry_.plant_waits_from(evidence->last_receipt));
  }
  const bool may_check = renews_early() && evidence->confirmed && clocks_agree_;
  checks_.on_evidence(may_check ? std::optional(evidence->confirmed_release) : std::nullopt);
  test_disks(now);
  may_tell_ = ring_.is_operational() && epoch_.serving() &&
              (lease_.left(now) > Duration::zero() || MUTANT("grant_on_lapsed_lease"));
  if (!may_tell_) {
    held_.delay();
  }
}

// The epoch is active in the regular configuration in which this node is Operational.
void Replica::Impl::confirm_epoch() {
  epoch_.active->confirmed = true;
  members_.on_epoch_confirmed();
  activation_.confirm(ceiling_.value());
  ring_.send_command(NodePresent{config_.boot_id, machine_});
  announcements_.on_epoch_confirmed();
  if (epoch_.follows()) {
    ++table_version_;
    restoration_.on_epoch_confirmed();
    if (transfer_.is_serving()) hold_timers_.begin_passing();
  } else {
    // A RESUME that only this node's old table has applied would otherwise wait for READY.
    if (renews_early()) own_.send_all_again();
    transfer_.request();
  }
}

bool Replica::Impl::renews_early() const {
  return epoch_.in_epoch() && !epoch_.follows();
}

void Replica::Impl::handle_record_written(Instant now, std::uint64_t id, bool ok) {
  if (ring_.stop_reason()) {
    return;
  }
  ring_.set_time(now);
  if (keeper_.written(id, ok)) {
    after_written();
  }
}

// Only what may be reported is certain to be in every later table [safety rule 147].
std::optional<HoldWrite> Replica::Impl::poll_hold_write() {
  if (!may_tell_ || !epoch_.serving() || work_.is_busy()) return std::nullopt;
  return hold_keeper_.poll_write(ceiling_.value());
}

void Replica::Impl::handle_holds_written(Instant now) {
  ring_.set_time(now);
  hold_keeper_.on_written();
  keep_house(now);
}

// Says what the durable record proves, to those who wait for it; only while its ring stands
// [safety rule 22].
void Replica::Impl::after_written() {
  if (ring_.in_transition() || !activation_.round() || !keeper_.durable()) {
    return;
  }
  activation_.after_written();
  members_.after_written();
  const bool delayed =
      stopping_ && stopping_->check().delays_vote() && !MUTANT("stop_counts_own_disk");
  if (!delayed) ceiling_.after_written();
}

base::Result<void, SubmitError> Replica::Impl::submit(Instant now, const Command::Body& body) {
  if (ring_.stop_reason()) {
    return base::error(SubmitError::stopped);
  }
  // Nothing is settled during a load, so the number of sessions is what limits their RESUMEs.
  const bool needs_room = !renews_early() || !std::holds_alternative<Resume>(body);
  if (needs_room && (!own_.has_room() || held_.size() >= config_.held_effects_max)) {
    return base::error(SubmitError::try_again);
  }
  const auto* release = std::get_if<Release>(&body);
  if (release != nullptr && (release->flags & base::lock_flag::keep) != 0) {
    Release limited = *release;
    limited.flags = ceiling_.limit_caching(now, release->flags, own_.tokens_requested());
    statistics_.cache_entries_limited += limited.flags != release->flags ? 1 : 0;
    own_.add(limited, ring_.second(ring_.now()));
  } else {
    own_.add(body, ring_.second(ring_.now()));
  }
  return {};
}

std::optional<base::Buffer> Replica::Impl::poll_multicast(std::size_t room) {
  if (ring_.stop_reason() || ring_.in_transition()) {
    return std::nullopt;
  }
  if (ring_.has_messages()) return ring_.poll_message(room);
  if (!epoch_.active || !epoch_.active->confirmed) {
    return std::nullopt;
  }
  if (std::optional<base::Buffer> message =
          transfer_.holds_senders() && epoch_.follows()
              ? std::nullopt
              : own_.next(ring_.regular().id, !epoch_.follows(), room)) {
    statistics_.resent = own_.sent_again();
    transfer_.count_command(message->size());
    return message;
  }
  if (std::optional<base::Buffer> check = checks_.poll_message(room)) return check;
  if (std::optional<base::Buffer> holds = restoration_.poll_message(room)) return holds;
  if (hold_timers_.is_passing()) return hold_timers_.poll_message(room);
  if (std::optional<Chunk> chunk = epoch_.table && !work_.is_busy()
                                       ? transfer_.poll_chunk(room, epoch_.table->state)
                                       : std::nullopt) {
    return encode(RingMessage{ring_.regular().id, std::move(*chunk)});
  }
  return std::nullopt;
}

void Replica::Impl::prepare_stop(Instant now) {
  if (stopping_) return;
  stopping_.emplace(context_, activation_, ceiling_, now);
  announcements_.announce();
  test_disks(now);
}

bool Replica::Impl::end_cold_start(Instant now, const RingId& ring) {
  const std::optional<ColdStart> cold = cold_start(now);
  if (!cold || cold->ring != ring) return false;
  ring_.set_time(now);
  if (!epoch_.active) ring_.send(EndTableWait{});
  expiry_.end_cold_wait(ring);
  keep_house(now);
  return true;
}

void Replica::Impl::test_disks(Instant now) {
  if (!stopping_ || !epoch_.in_epoch()) return;
  if (stopping_->poll_failed_test(now)) after_written();
  stopping_->start_test_if_due(now);
}

void Replica::Impl::keep_house(Instant now) {
  if (!epoch_.serving()) {
    return;
  }
  expiry_.order_due(now);
  if (!work_.is_busy()) {
    hold_timers_.order_due(now);
    hold_keeper_.keep_house(now);
  }
  activation_.lower_recorded_lease();
  members_.share_format_hold();
  if (epoch_.active->server == self_) {
    transfer_.start_snapshot();
  }
  if (*epoch_.active->holders.begin() == self_) {
    members_.change_by_itself();
    ceiling_.raise_if_near();
    if (!epoch_.active->purge_sent && epoch_.table->state.purge_pending() &&
        !MUTANT("purge_forgotten")) {
      epoch_.active->purge_sent = true;
      ring_.send_command(Purge{});
    }
  }
}

// A small table needs no second step.
void Replica::Impl::begin_work(base::Steps steps) {
  CHECK(!work_.is_busy());
  work_.start(std::move(steps));
  MUTANT("sessions_in_one_step") ? work_.finish() : void(work_.run(config_.records_per_step));
}

void Replica::Impl::handle_timeout(Instant now) {
  if (ring_.stop_reason()) return;
  ring_.set_time(now);
  work_.run(config_.records_per_step);
  activation_.handle_timeout(now);
  test_disks(now);
  transfer_.replay_some();
  if (epoch_.serving() && !work_.is_busy()) hold_keeper_.continue_comparing();
  keep_house(now);
}

std::optional<Duration> Replica::Impl::next_timeout() const {
  if (ring_.stop_reason()) return std::nullopt;
  if (work_.is_busy()) return ring_.now().boot;
  if (ring_.in_transition()) return std::nullopt;
  if (transfer_.is_replaying()) return ring_.now().boot;
  std::optional<Duration> next = activation_.next_timeout();
  if (stopping_) evs::earliest(next, stopping_->next_timeout());
  if (!epoch_.serving()) return next;
  for (const auto& due :
       {expiry_.next_timeout(), hold_timers_.next_timeout(), hold_keeper_.next_timeout()})
    evs::earliest(next, due);
  return next;
}

}  // namespace lockd
