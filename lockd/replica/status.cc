// The replica's status report and invariant checks.
#include "base/check.h"
#include "base/mutant.h"
#include "lockd/replica/impl.h"
#include "lockd/replica/united.h"

namespace lockd {

std::string_view to_string(ReplicaPhase phase) {
  switch (phase) {
    case ReplicaPhase::inactive:
      return "inactive";
    case ReplicaPhase::exchanging:
      return "exchanging";
    case ReplicaPhase::activating:
      return "activating";
    case ReplicaPhase::loading:
      return "loading";
    case ReplicaPhase::active:
      return "active";
    case ReplicaPhase::stopped:
      return "stopped";
  }
  return "?";
}

ReplicaStatus Replica::Impl::status(Instant now) const {
  ReplicaStatus status;
  status.configuration = ring_.configuration();
  const MemberSetPtr set = members_.member_set();
  status.votes_needed = set ? majority_of(*set) : config_.majority();
  status.amnesiac = set && keeper_.durable()
                        ? !has_disk(*set, {self_.node, keeper_.durable()->store})
                        : !keeper_.voter();
  status.removed = keeper_.durable() && keeper_.durable()->role == RecordRole::removed;
  status.lease_live = lease_.left(now) > Duration::zero();
  if (activation_.round()) {
    const std::uint64_t own_list = config_.fingerprint();
    for (const auto& [processor, told] : activation_.round()->exchanges()) {
      const bool is_voter = told.record && told.record->role == RecordRole::voter;
      // A founder claims its vote only when all are here.
      const bool is_founder = activation_.round()->no_choice() == NoChoice::not_all_here &&
                              told.sets && told.sets->has_record &&
                              told.sets->role == RecordRole::voter;
      if (set && told.sets && told.sets->has_record) {
        const Disk disk{processor.node, told.sets->store};
        status.votes_present += votes_of(*set, {&disk, 1});
      } else if (!set && (is_voter || is_founder)) {
        status.votes_present += config_.votes_of(processor.node);
      }
      status.lists_differ |= told.fingerprint != own_list;
    }
    status.record_full = activation_.round()->no_choice() == NoChoice::record_full;
    status.no_quorum =
        activation_.round()->no_choice() == NoChoice::no_quorum && !ring_.in_transition();
    if (status.no_quorum && status.votes_present >= status.votes_needed)
      status.awaited_by_change = United(activation_.round()->exchanges()).awaited_by_change();
    status.not_founded = activation_.round()->no_choice() == NoChoice::not_all_here;
    status.listens = status.not_founded && members_.listens_first();
    if (status.not_founded) status.votes_needed = config_.all_votes();
    status.declined = activation_.round()->is_declined();
    status.two_clusters = activation_.round()->no_choice() == NoChoice::two_clusters;
  }
  if (epoch_.table) {
    status.epoch = epoch_.table->lineage.label().epoch;
    status.cold = epoch_.table->state.cold().has_value();
    status.orphans = epoch_.table->state.counts().orphans;
    const std::uint64_t next = epoch_.table->state.next_token();
    status.tokens_ahead_seconds =
        (next - std::min(next, ring_.clock_ceiling(now))) / config_.token_clock.per_second;
  }
  status.phase = phase();
  if (status.phase == ReplicaPhase::active || status.phase == ReplicaPhase::loading) {
    status.bytes_loaded = transfer_.bytes_loaded();
    status.epoch = epoch_.active->epoch;
    status.holders = epoch_.active->holders.size();
    status.observer = activation_.is_observer(now);
  }
  return status;
}

LeaseStatus Replica::Impl::leases() const {
  const Duration limit = epoch_.table ? epoch_.table->state.lease_terms()->limit : config_.lease;
  const Duration recorded = keeper_.durable() ? keeper_.durable()->lease_max : config_.lease;
  return {config_.lease, activation_.lease_limit(), limit, expiry_.promises_last(std::nullopt),
          expiry_.wait_for(recorded)};
}

std::optional<ColdStart> Replica::Impl::cold_start(Instant now) const {
  if (epoch_.serving()) {
    const std::optional<Duration> left = expiry_.cold_left(now);
    if (!left) return std::nullopt;
    return ColdStart{*epoch_.table->state.cold(), *left, Duration::zero(), {}};
  }
  const TableWait& wait = activation_.table_wait();
  if (phase() != ReplicaPhase::activating || wait.absent().empty()) return std::nullopt;
  const Choice& choice = *activation_.choice();
  const base::MinimumWait leases(wait.cold_since(),
                                 config_.wait_for(choice.cold_lease, choice.drift_ppm));
  return ColdStart{ring_.regular().id, std::max(leases.left(now), wait.left(now)), wait.left(now),
                   wait.absent()};
}

ReplicaPhase Replica::Impl::phase() const {
  if (ring_.stop_reason()) return ReplicaPhase::stopped;
  if (ring_.in_transition() || !activation_.round() || activation_.round()->no_choice())
    return ReplicaPhase::inactive;
  if (epoch_.active && epoch_.active->confirmed) {
    return epoch_.follows() ? ReplicaPhase::active : ReplicaPhase::loading;
  }
  return activation_.choice() != nullptr ? ReplicaPhase::activating : ReplicaPhase::exchanging;
}

void Replica::Impl::check_invariants() const {
  activation_.check_invariants();
  transfer_.check_invariants();
  // Named before the CHECK, which keeps its condition as a text.
  const bool may_serve_early = MUTANT("ready_skipped");
  CHECK(!epoch_.serving() || epoch_.active->holders.count(self_) == 1 || may_serve_early);
  CHECK(!epoch_.table || epoch_.table->lineage.label().epoch.number > 0);
}

}  // namespace lockd
