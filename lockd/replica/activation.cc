#include "lockd/replica/activation.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "lockd/replica/digest_watch.h"
#include "lockd/replica/mix.h"
#include "lockd/replica/outdated.h"
#include "lockd/replica/token_budget.h"

namespace lockd {

void Activation::begin_ring() {
  end_round();
  round_.emplace(config_, ring_.regular());
  table_wait_.begin_ring();
  awaits_table_ = false;
  chosen_at_.reset();
  persisted_sent_ = false;
  activate_sent_ = false;
  keeper_.forget_wanted();
  limit_of_ring_ = lease_limit_;
}

// Cold attempts are left out. They cost no table, and repeated restarts would fill the record.
void Activation::end_round() {
  const Choice* chosen = round_ ? round_->choice() : nullptr;
  if (chosen == nullptr || !chosen->donor) return;
  if (!delivered_.empty() && last_attempt().epoch == chosen->attempt) return;
  if (undelivered_.size() == kDeliveredMax) undelivered_.erase(undelivered_.begin());
  undelivered_.push_back({chosen->attempt, chosen->basis->set->id});
}

void Activation::write_last_record() {
  end_round();
  Record record = keeper_.latest();
  if (MUTANT("stop_refutes_nothing")) undelivered_.clear();
  if (MUTANT("stop_refutes_for_predecessor")) {
    for (const Attempt& one : record.attempts) {
      if (delivered_.empty() || last_attempt().epoch != one.epoch)
        undelivered_.push_back({one.epoch, one.basis->set->id});
    }
  }
  for (const Overruled& attempt : undelivered_) {
    if (attempt.epoch.number <= record.last_active.number ||
        record.overruled.size() == kRecordOverruledMax ||
        std::ranges::count(record.overruled, attempt) > 0) {
      continue;
    }
    std::erase_if(record.attempts, [&](const Attempt& one) { return one.epoch == attempt.epoch; });
    record.overruled.push_back(attempt);
  }
  std::ranges::sort(record.overruled);
  keeper_.want(std::move(record));
}

// A daemon that knows no member sets counts votes by this role alone. An empty record must not help
// it to a majority, because a missing node may already belong to a cluster [safety rule 27].
RecordRole Activation::claimed_role(const Record& record) const {
  const auto is_here = [&](const ReplicaNode& node) {
    return std::ranges::contains(ring_.regular().members, node.id, &Processor::node);
  };
  const bool votes =
      record.role == RecordRole::voter &&
      (record.last_active.number != 0 || std::ranges::all_of(config_.nodes, is_here));
  return votes ? RecordRole::voter : RecordRole::amnesiac;
}

Exchange Activation::exchange() const {
  Exchange m;
  m.fingerprint = config_.fingerprint();
  m.lease = config_.lease;
  if (const std::optional<Record>& record = keeper_.durable()) {
    m.record = RecordClaim{claimed_role(*record), record->last_active, record->attempts,
                           record->token_ceiling, record->lease_max};
  }
  if (epoch_.table) {
    m.table = TableClaim{epoch_.table->lineage.label(),       epoch_.table->position,
                         epoch_.table->state.digest(),        epoch_.table->state.next_token(),
                         epoch_.table->state.longest_lease(), epoch_.table->lineage.departures()};
    if (MUTANT("label_is_highest_activate") && !delivered_.empty()) {
      m.table->label.epoch = delivered_.back().attempt.epoch;
    }
    if (MUTANT("saved_tables_share_label") && epoch_.table->is_saved) m.table->label.chain = 0;
  }
  m.delivered = delivered_;
  m.forgotten = forgotten_;
  return m;
}

ClockClaim Activation::clock_claim() const {
  const std::optional<Record>& record = keeper_.durable();
  const std::uint32_t stored = record && !MUTANT("drift_not_stored") ? record->drift_max_ppm : 0;
  return {ring_.clock_ceiling(ring_.now()),
          std::max({config_.clock_drift_ppm, config_.inherited_drift_ppm, stored}), limit_of_ring_,
          config_.new_uuid};
}

void Activation::on(const Processor& origin, ClockClaim&& m) {
  if (round_) round_->add(origin, m);
}

OriginClaim Activation::origin_claim() const {
  if (!epoch_.table) return {vouches_for_, 0, false};
  return {vouches_for_, epoch_.table->origin, epoch_.table->is_saved};
}

void Activation::on(const Processor& origin, OriginClaim&& m) {
  if (round_) round_->add(origin, m);
}

void Activation::on(const Processor& origin, ExchangeWithSets&& m) {
  if (round_) round_->add(origin, std::move(m));
}

bool Activation::on(const Processor& origin, Exchange&& m) {
  if (!round_ || !round_->add(origin, std::move(m))) return false;

  // The others may activate an epoch without this node, which then must not refute it. That is so
  // even if the ring is ending, because they may have got further [safety rules 15, 143].
  if (round_->is_declined() && !MUTANT("declined_round_is_refuted"))
    forgotten_ = std::max(forgotten_, highest_possible_attempt(round_->exchanges()));
  if (ring_.in_transition()) return false;
  compare_claims();
  if (ring_.stop_reason()) {
    return false;
  }
  for (const auto& [processor, told] : round_->exchanges()) {
    const bool votes = told.record && told.record->role == RecordRole::voter;
    statistics_.amnesiacs_refused += votes ? 0 : 1;
  }
  return true;
}

// Tables of one label are one table; those of different chains may differ [safety rule 19].
void Activation::compare_claims() {
  std::map<Label, Digests> claims;
  for (const auto& [processor, told] : round_->exchanges()) {
    if (told.table) {
      claims[told.table->label][processor] = mix(told.table->digest, told.table->position);
    }
  }
  for (const auto& [label, digests] : claims) {
    statistics_.digest_comparisons += digests.size() > 1 ? 1 : 0;
    const std::vector<Processor> odd = odd_ones(digests);
    if (std::binary_search(odd.begin(), odd.end(), self_)) {
      ring_.stop("state digest differs: the table of epoch " + to_string(label.epoch) +
                 " differs from that of other nodes with the same history");
      return;
    }
  }
}

void Activation::on_exchanges(Instant now) {
  if (round_->choice() == nullptr) return;
  statistics_.attempts_refuted += choice()->refuted;
  chosen_at_ = now;
  table_wait_.on_choice(now, *round_);
  awaits_table_ = table_wait_.left(now) > Duration::zero();
  if (!awaits_table_) begin_persisting(now);
}

void Activation::on(const Processor&, EndTableWait&&) {
  table_wait_.end(ring_.now());
}

void Activation::begin_persisting(Instant now) {
  const Choice& choice = *round_->choice();
  chosen_at_ = now;
  awaits_table_ = false;
  if (!std::binary_search(choice.voters.begin(), choice.voters.end(), self_)) {
    return;
  }
  if (may_write()) {
    Record record = keeper_.latest();
    record.last_active = choice.last_active;
    record.set = choice.basis->last_set;
    record.overruled = choice.overruled;
    record.attempts = choice.unrefuted;
    record.attempts.push_back({choice.attempt, ring_.regular().members, choice.basis});
    std::sort(record.attempts.begin(), record.attempts.end(),
              [](const Attempt& a, const Attempt& b) { return a.epoch < b.epoch; });
    record.token_ceiling = std::max(record.token_ceiling, first_token_ceiling());
    record.lease_max = std::max(record.lease_max, choice.lease_max);
    record.drift_max_ppm = std::max(record.drift_max_ppm, choice.drift_ppm);
    keeper_.want(std::move(record));
  }
  if (MUTANT("persisted_before_written") || !may_write()) {
    persisted_sent_ = true;
    ring_.send(Persisted{choice.token_base});
  }
}

void Activation::after_written() {
  const Record& record = *keeper_.durable();
  const Choice* choice = round_->choice();
  if (choice != nullptr && !epoch_.active && !persisted_sent_ &&
      std::any_of(record.attempts.begin(), record.attempts.end(),
                  [&](const Attempt& attempt) { return attempt.epoch == choice->attempt; })) {
    persisted_sent_ = true;
    ring_.send(Persisted{choice->token_base});
  }
}

void Activation::on(const Processor& origin, Persisted&& m) {
  if (round_) {
    round_->add(origin, m);
    propose();
  }
}

// The lowest member speaks for all: everybody else would say the same.
void Activation::propose() {
  if (ring_.in_transition() || epoch_.active || activate_sent_ ||
      ring_.regular().members.front() != self_) {
    return;
  }
  if (std::optional<Activate> activate = round_->proposal()) {
    activate_sent_ = true;
    ring_.send(std::move(*activate));
  }
}

bool Activation::accept(const Activate& activate) {
  if (!round_ || epoch_.active || !round_->valid(activate)) return false;
  delivered_.push_back({{choice()->attempt, ring_.regular().members, choice()->basis}, false});
  if (delivered_.size() > kDeliveredMax) {
    forgotten_ = std::max(forgotten_, delivered_.front().attempt.epoch.number);
    delivered_.erase(delivered_.begin());
  }
  return true;
}

void Activation::confirm(std::uint64_t token_ceiling) {
  ++statistics_.activations;
  table_wait_.on_epoch_confirmed();
  undelivered_.clear();
  vouches_for_ = choice()->origin;
  delivered_.back().regular = true;
  delivered_.erase(delivered_.begin(), std::prev(delivered_.end()));
  if (may_write()) {
    const bool counts =
        std::binary_search(epoch_.active->voters.begin(), epoch_.active->voters.end(), self_);
    statistics_.observers += counts ? 0 : 1;

    // The attempts before it can not have been the last any more, so the list is emptied
    // [safety rule 20].
    Record record = keeper_.latest();
    record.last_active = epoch_.active->epoch;
    const MemberSetPtr& set = choice()->basis->set;
    statistics_.changes_of_members += !record.set || record.set->id != set->id ? 1 : 0;
    record.set = set;
    if (has_disk(*set, {self_.node, record.store})) record.role = RecordRole::voter;
    record.overruled.clear();
    record.attempts.clear();
    record.token_ceiling = std::max(record.token_ceiling, token_ceiling);
    record.lease_max = std::max(record.lease_max, round_->choice()->lease_max);
    record.drift_max_ppm = std::max(record.drift_max_ppm, choice()->drift_ppm);
    keeper_.want(std::move(record));
  }
}

// The table bounds every lease that is running or can begin in this epoch [safety rule 90].
void Activation::lower_recorded_lease() {
  const State& table = epoch_.table->state;
  if (!may_write() || MUTANT("recorded_lease_never_falls")) return;
  const bool ignores_cold = MUTANT("recorded_lease_ignores_cold_start") && table.cold();
  const Duration needed = ignores_cold ? table.lease_terms()->limit : table.longest_lease();
  if (keeper_.latest().lease_max <= needed) return;
  Record record = keeper_.latest();
  record.lease_max = needed;
  keeper_.want(std::move(record));
}

bool Activation::poll_limit_changed() {
  return epoch_.in_epoch() && std::exchange(limit_of_ring_, lease_limit_) != lease_limit_;
}

void Activation::handle_timeout(Instant now) {
  if (awaits_table() && table_wait_.left(now) == Duration::zero()) begin_persisting(now);
}

std::optional<Duration> Activation::next_timeout() const {
  if (awaits_table()) return ring_.now().boot + table_wait_.left(ring_.now());
  return std::nullopt;
}

std::uint64_t Activation::first_token_ceiling() const {
  const TokenBudget budget(config_, choice()->clock_ceiling, choice()->token_base);
  return choice()->token_base + budget.limit(config_.token_range) - 1;
}

bool Activation::may_write() const {
  return keeper_.durable() && keeper_.durable()->role != RecordRole::removed;
}

std::vector<base::NodeId> Activation::voters_without(const std::set<Processor>& written) const {
  std::vector<base::NodeId> nodes;
  for (const Processor& voter : round_->choice()->voters) {
    if (!written.contains(voter)) nodes.push_back(voter.node);
  }
  return nodes;
}

// A voter that is still waiting for an absent table has no slow disk.
std::vector<base::NodeId> Activation::disks_delaying_epoch(Instant now) const {
  if (epoch_.active || ring_.in_transition() || !chosen_at_ || !table_wait_.absent().empty() ||
      base::elapsed_at_least(*chosen_at_, now) < config_.disk_limit() || round_->proposal()) {
    return {};
  }
  return voters_without(round_->persisted());
}

// A voter that the ACTIVATE does not list still counts for RAISE and CONFIRMED. So it is only shown
// as an observer while its write is overdue.
bool Activation::is_observer(Instant now) const {
  if (!keeper_.voter() || std::ranges::binary_search(epoch_.active->voters, self_)) return false;
  if (!std::ranges::binary_search(round_->choice()->voters, self_)) return true;
  return keeper_.durable()->last_active != epoch_.active->epoch &&
         base::elapsed_at_least(*chosen_at_, now) >= config_.persist_timeout;
}

void Activation::check_invariants() const {
  CHECK(!epoch_.active || round_);
  CHECK(!epoch_.active || round_->choice() != nullptr);
  CHECK(!epoch_.active || !epoch_.active->confirmed ||
        delivered_.back().attempt.epoch == epoch_.active->epoch);
  CHECK(delivered_.size() <= kDeliveredMax);
}

}  // namespace lockd
