#include "lockd/backlog.h"

#include <utility>
#include <variant>

#include "base/mutant.h"

namespace lockd {

void Backlog::add(Instant now, evs::Event&& event) {
  changes_ += std::holds_alternative<evs::ConfigurationChange>(event) ? 1 : 0;
  if (changes_ > 0 && MUTANT("change_overtakes_backlog")) {
    changes_ = 0;
    return daemon_.handle_event(now, std::move(event));
  }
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
