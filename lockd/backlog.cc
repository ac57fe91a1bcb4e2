#include "lockd/backlog.h"

#include <utility>
#include <variant>

#include "base/mutant.h"

namespace lockd {
namespace {

// A group message takes less time than several readings of the clock.
constexpr unsigned kGroupMessagesPerReading = 16;

#ifdef RINGLOCK_MUTABLE
bool is_check(const evs::Event& event) {
  if (!is_of_kind(event, PayloadKind::replica)) return false;
  const base::Bytes payload = std::get<evs::Delivery>(event).payload;
  const auto message = decode_ring_message(payload.first(payload.size() - 1));
  return message && std::holds_alternative<CheckSessions>(message->body);
}
#endif

}  // namespace

bool Backlog::has_time(bool is_cheap) {
  if (slice_used_ || (slice_end_ && is_cheap && ++cheap_events_ % kGroupMessagesPerReading != 0))
    return !slice_used_;
  const base::Duration now = clock_();
  if (!slice_end_) slice_end_ = now + slice_;
  slice_used_ = now >= *slice_end_ && !MUTANT("deliveries_without_budget");
  return !slice_used_;
}

void Backlog::offer(Instant now, evs::Event&& event) {
  const bool is_cheap =
      is_of_kind(event, PayloadKind::group) || is_of_kind(event, PayloadKind::member);
  if (!empty() || is_busy() || !has_time(is_cheap)) return add(now, std::move(event));
  daemon_.handle_event(now, std::move(event));
}

void Backlog::finish_turn(Instant now) {
  const bool takes_all = ignores_ring(now);
  while (!empty() && !is_busy() && (has_time(false) || takes_all)) apply_next(now);
  if (!empty() && is_busy()) busy_at_ = now.boot;
  slice_end_.reset();
  slice_used_ = false;
}

// The time that events have waited for such steps does not count [safety rule 145].
bool Backlog::ignores_ring(Instant now) const {
  return age(now) > token_timeout_ && now.boot - busy_at_ > token_timeout_ && !is_busy();
}

bool Backlog::is_busy() const {
  return daemon_.replica().is_busy() && !MUTANT("backlog_overtakes_steps");
}

void Backlog::add(Instant now, evs::Event&& event) {
  changes_ += std::holds_alternative<evs::ConfigurationChange>(event) ? 1 : 0;
  if (changes_ > 0 && MUTANT("change_overtakes_backlog")) {
    changes_ = 0;
    return daemon_.handle_event(now, std::move(event));
  }
  MUTATE("check_overtakes_backlog",
         if (is_check(event)) return daemon_.handle_event(now, std::move(event)));
  entries_.push_back({std::move(event), now});
}

void Backlog::apply_next(Instant now) {
  Entry entry = std::move(entries_.front());
  entries_.pop_front();
  changes_ -= std::holds_alternative<evs::ConfigurationChange>(entry.event) ? 1 : 0;
  if (MUTANT("wait_counts_from_delivery")) now = entry.delivered;
  daemon_.handle_event(now, std::move(entry.event), entry.delivered);
  if (entry.evidence) evidence_ = entry.evidence;
}

void Backlog::apply_all(Instant now) {
  if (MUTANT("table_saved_with_backlog")) return;
  while (!empty()) apply_next(now);
}

void Backlog::handle_evidence(Instant now, const evs::TokenEvidence* evidence) {
  if (evidence != nullptr) {
    const bool counts_now = empty() || MUTANT("evidence_overtakes_backlog");
    (counts_now ? evidence_ : entries_.back().evidence) = *evidence;
  }
  const bool ring_has_ended = changes_ > 0 && !MUTANT("backlog_hides_ring_change");
  daemon_.set_ring_ended(ring_has_ended);
  const bool is_operational = evidence != nullptr && evidence_ && !ring_has_ended;
  daemon_.handle_evidence(now, is_operational ? &*evidence_ : nullptr);
}

}  // namespace lockd
