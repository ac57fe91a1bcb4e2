#include "lockd/replica/choice.h"

#include <algorithm>
#include <map>

#include "base/mutant.h"

namespace lockd {
namespace {

using base::Processor;

std::vector<Disk> disks_of(const Exchanges& exchanges, const std::vector<Processor>& written) {
  std::vector<Disk> disks;
  disks.reserve(written.size());
  for (const Processor& processor : written) {
    disks.push_back({processor.node, exchanges.at(processor).sets->store});
  }
  return disks;
}

// With the disks that the set has, whatever the nodes have now.
std::vector<Disk> as_if_in(const MemberSet& set, std::vector<Disk> disks) {
  for (Disk& disk : disks) {
    if (const Member* member = set.find(disk.node)) disk.store = member->store;
  }
  return disks;
}

bool is_majority_of_file(const ReplicaConfig& config, const std::vector<Processor>& written) {
  std::uint32_t votes = 0;
  for (const Processor& processor : written) votes += config.votes_of(processor.node);
  return votes >= config.majority();
}

}  // namespace

bool is_enough(const ReplicaConfig& config, const Choice& choice, const Exchanges& exchanges,
               const std::vector<Processor>& written) {
  if (MUTANT("file_has_a_say")) return is_majority_of_file(config, written);
  const std::vector<Disk> disks = disks_of(exchanges, written);
  if (choice.basis->by_all && !MUTANT("majority_founds")) {
    const std::vector<Member>& members = choice.basis->set->members;
    const bool all = std::all_of(members.begin(), members.end(), [&](const Member& member) {
      return std::find(disks.begin(), disks.end(), Disk{member.id, member.store}) != disks.end();
    });
    if (!all) return false;
  }
  return std::all_of(choice.electorates.begin(), choice.electorates.end(),
                     [&](const MemberSetPtr& set) {
                       if (!MUTANT("new_disk_votes_in_old_set")) return is_majority(*set, disks);
                       return is_majority(*set, as_if_in(*set, disks));
                     });
}

bool meets_every_majority_of_epoch(const Choice& choice, const Exchanges& exchanges,
                                   const std::vector<Processor>& members) {
  const MemberSet& set = *choice.basis->set;
  return votes_of(set) - votes_of(set, disks_of(exchanges, members)) < majority_of(set);
}

bool is_majority_of_epoch(const Choice& choice, const Exchanges& exchanges,
                          const std::vector<Processor>& written) {
  return is_majority(*choice.basis->set, disks_of(exchanges, written));
}

namespace {

using base::Processor;

// Returns the best of the tables that qualify, or nothing.
std::optional<Label> donor_of(const Exchanges& exchanges, const VotesOf& votes_of,
                              const std::function<bool(const Exchange&)>& qualifies) {
  std::map<Label, std::vector<Processor>> chains;
  for (const auto& [processor, exchange] : exchanges) {
    if (exchange.table && qualifies(exchange)) chains[exchange.table->label].push_back(processor);
  }
  const auto votes_in = [&](const std::vector<Processor>& chain) {
    std::uint32_t votes = 0;
    for (const Processor& processor : chain) votes += votes_of(processor.node);
    return votes;
  };
  const auto better = [&](const auto& a, const auto& b) {
    const std::uint32_t votes_a = votes_in(a.second);
    const std::uint32_t votes_b = votes_in(b.second);
    return votes_a != votes_b ? votes_a < votes_b : a.second.front() > b.second.front();
  };
  const auto best = std::max_element(chains.begin(), chains.end(), better);
  return best == chains.end() ? std::nullopt : std::optional(best->first);
}

bool holds(const Exchange& exchange, const Label& donor) {
  return exchange.table &&
         (exchange.table->label == donor ||
          (MUTANT("unequal_chains_both_hold") && exchange.table->label.epoch == donor.epoch));
}

}  // namespace

void choose_table(const Exchanges& exchanges, const std::optional<Epoch>& latest,
                  const VotesOf& votes_of, Choice& choice,
                  const std::set<std::uint64_t>& trusted_origins) {
  choice.donor = donor_of(exchanges, votes_of, [&](const Exchange& one) {
    return !one.origin.is_saved &&
           (one.table->label.epoch == latest || MUTANT("any_old_table_donates"));
  });
  if (!choice.donor) {
    choice.donor = donor_of(exchanges, votes_of, [&](const Exchange& one) {
      return one.origin.is_saved && trusted_origins.contains(one.origin.of_table) &&
             (one.table->label.epoch == latest || MUTANT("older_saved_table_donates"));
    });
  }
  std::uint64_t highest_token = 0;
  for (const auto& [processor, exchange] : exchanges) {
    if (exchange.record && !MUTANT("token_base_from_donor_only")) {
      highest_token = std::max(highest_token, exchange.record->token_ceiling);
    }
    if (exchange.record) {
      choice.cold_lease = std::max(choice.cold_lease, exchange.record->lease_max);
    }
    if (exchange.table) {
      choice.cold_lease = std::max(choice.cold_lease, exchange.table->longest_lease);
    }
    choice.lease_max = std::max(choice.lease_max, exchange.lease);
    if (!choice.donor || holds(exchange, *choice.donor)) {
      choice.holders.push_back(processor);
    }
    if (choice.donor && exchange.table && exchange.table->label == *choice.donor) {
      choice.departures = exchange.table->departures;
      highest_token = std::max(highest_token, exchange.table->next_token);
    }
  }
  choice.token_base = highest_token + 1;
  choice.lease_max = std::max(choice.lease_max, choice.cold_lease);
}

}  // namespace lockd
