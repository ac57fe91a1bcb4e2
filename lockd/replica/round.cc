#include "lockd/replica/round.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace lockd {

using base::Processor;

Round::Round(const ReplicaConfig& config, evs::Configuration ring)
    : config_(config), ring_(std::move(ring)) {}

void Round::add(const Processor& origin, ExchangeWithSets&& exchange) {
  with_sets_.try_emplace(origin, std::move(exchange.exchange));
}

bool Round::add(const Processor& origin, Exchange&& exchange) {
  if (const auto more = with_sets_.extract(origin)) exchange = std::move(more.mapped());
  if (const auto clock = clocks_.extract(origin)) exchange.clock = clock.mapped();
  if (const auto claim = origins_.extract(origin)) exchange.origin = claim.mapped();
  if (!std::binary_search(ring_.members.begin(), ring_.members.end(), origin) ||
      !exchanges_.try_emplace(origin, std::move(exchange)).second ||
      exchanges_.size() != ring_.members.size()) {
    return false;
  }
  outcome_ = choose(config_, ring_, exchanges_);
  return true;
}

void Round::add(const Processor& origin, const Persisted& persisted) {
  const Choice* chosen = choice();
  if (chosen != nullptr && persisted.token_base == chosen->token_base &&
      std::binary_search(chosen->voters.begin(), chosen->voters.end(), origin)) {
    persisted_.insert(origin);
  }
}

const Choice* Round::choice() const {
  return outcome_ && outcome_->has_value() ? &outcome_->value() : nullptr;
}

std::optional<NoChoice> Round::no_choice() const {
  return outcome_ && !outcome_->has_value() ? std::optional(outcome_->error()) : std::nullopt;
}

std::optional<Activate> Round::proposal() const {
  const Choice* chosen = choice();
  if (chosen == nullptr) {
    return std::nullopt;
  }
  Activate activate;
  activate.number = chosen->attempt.number;
  activate.donor = chosen->donor;
  activate.departures = chosen->departures;
  activate.voters.assign(persisted_.begin(), persisted_.end());
  activate.token_base = chosen->token_base;
  activate.lease_max = chosen->lease_max;
  activate.cold_lease = chosen->cold_lease;
  activate.set = *chosen->basis->set;
  activate.reads = chosen->reads;
  activate.leases = chosen->leases;
  activate.is_restart = chosen->donor && exchanges_.at(chosen->holders.front()).origin.is_saved;
  if (MUTANT("epoch_waits_for_slow_disk") && activate.voters != chosen->voters) return std::nullopt;
  if (!valid(activate)) return std::nullopt;
  return activate;
}

bool Round::valid(const Activate& activate) const {
  const Choice* chosen = choice();
  if (chosen == nullptr) {
    return false;
  }
  const bool repeats =
      activate.number == chosen->attempt.number && activate.donor == chosen->donor &&
      activate.departures == chosen->departures && activate.token_base == chosen->token_base &&
      activate.lease_max == chosen->lease_max && activate.cold_lease == chosen->cold_lease &&
      activate.set == *chosen->basis->set && activate.reads == chosen->reads &&
      activate.leases == chosen->leases;
  const bool written =
      std::all_of(activate.voters.begin(), activate.voters.end(),
                  [&](const Processor& voter) { return persisted_.count(voter) != 0; });
  const bool sorted = std::adjacent_find(activate.voters.begin(), activate.voters.end(),
                                         std::greater_equal<>()) == activate.voters.end();
  if (MUTANT("activate_before_majority_wrote")) {
    return repeats && !activate.voters.empty();
  }
  return repeats && written && sorted && is_enough(config_, *chosen, exchanges_, activate.voters);
}

bool Round::is_majority(const std::set<Processor>& written) const {
  return is_majority_of_epoch(*choice(), exchanges_, {written.begin(), written.end()});
}

bool Round::meets_every_majority(const std::set<Processor>& members) const {
  return meets_every_majority_of_epoch(*choice(), exchanges_, {members.begin(), members.end()});
}

}  // namespace lockd
