// The choice of an epoch: each has a member set, and an attempt that names a different set changes
// the membership [safety rules 27 to 45].
#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "lockd/replica/choice.h"
#include "lockd/replica/mix.h"
#include "lockd/replica/outdated.h"
#include "lockd/replica/united.h"

namespace lockd {
namespace {

using base::Processor;

// Who is to write what, and why not if it can not be.
class Electing {
 public:
  Electing(const ReplicaConfig& config, const evs::Configuration& ring, const Exchanges& exchanges)
      : config_(config), ring_(ring), exchanges_(exchanges), united_(exchanges) {}

  base::Result<Choice, NoChoice> choose() {
    if (united_.two_clusters()) return base::error(NoChoice::two_clusters);
    if (!can_run_known_sets()) return base::error(NoChoice::declined);
    const bool founds = united_.last_active().number == 0;

    basis_.last_active = united_.last_active();
    basis_.last_set = united_.last_set();
    for (const Attempt& attempt : united_.in_doubt()) basis_.in_doubt.push_back(attempt.epoch);
    choice_.attempt = {united_.highest_number() + 1, ring_.id};
    choose_tables();
    if (!founds) {
      go_on();
    } else if (!(united_.in_doubt().empty() ? found() : found_again())) {
      return base::error(NoChoice::not_all_here);
    }
    if (!can_run(basis_.set) || !can_run_donor()) return base::error(NoChoice::declined);
    raise_token_base();
    choose_drift();
    choose_leases(founds);
    choose_origin();
    return finish();
  }

 private:
  bool can_run(const MemberSetPtr& set) const {
    return set != nullptr && (set->format >= kOldestFormat || MUTANT("old_format_is_chosen")) &&
           (set->format <= config_.reads || MUTANT("unknown_format_is_chosen"));
  }

  // The attempt would write these sets into the record, and any of them may be chosen later.
  bool can_run_known_sets() const {
    return (united_.last_active().number == 0 || can_run(united_.last_set())) &&
           std::ranges::all_of(united_.in_doubt(),
                               [&](const Attempt& attempt) { return can_run(attempt.basis->set); });
  }

  // A table keeps the format of its epoch, even if that was void or its set has been migrated.
  bool can_run_donor() const {
    if (!choice_.donor || MUTANT("table_of_any_format_donates")) return true;
    return can_run(exchanges_.at(choice_.holders.front()).sets->labelled->basis->set);
  }

  // Everybody who is listed, and nobody else, with equal lists and disks that can write.
  bool all_are_here() const {
    const bool ready = std::all_of(exchanges_.begin(), exchanges_.end(), [&](const auto& member) {
      const Exchange& told = member.second;
      return writes(told) && !told.sets->holds_off && told.fingerprint == config_.fingerprint() &&
             config_.has(member.first.node);
    });
    const std::size_t missing =
        config_.nodes.size() - std::min(exchanges_.size(), config_.nodes.size());
    return ready && (missing == 0 || (MUTANT("majority_founds") && exchanges_.size() > missing));
  }

  // By processor: the exchange of this node's present life; null if it is not here.
  const Exchange* told_by(base::NodeId node) const {
    const auto found = std::find_if(exchanges_.begin(), exchanges_.end(),
                                    [&](const auto& told) { return told.first.node == node; });
    return found == exchanges_.end() ? nullptr : &found->second;
  }

  // What the files list, with the disks that are here.
  MemberSet listed() const {
    MemberSet set;
    set.members.reserve(config_.nodes.size());
    for (const ReplicaNode& node : config_.nodes) {
      Member member;
      member.id = node.id;
      member.votes = static_cast<std::uint8_t>(node.votes);
      if (const Exchange* told = told_by(node.id)) {
        member.store = told->sets->store;
        member.witness = !told->sets->serves;
        member.name = told->sets->name;
        member.addresses = told->sets->addresses;
      }
      set.members.push_back(std::move(member));
    }
    set.id = mix(mix(2, ring_.id.nonce), choice_.attempt.number);
    set.founded = ring_.id;
    set.format = config_.reads;
    for (const auto& [processor, told] : exchanges_) {
      set.format = std::min(set.format, told.sets->reads);
    }
    return set;
  }

  // A survivor may have missed the last changes, so the newest set counts [safety rule 73].
  MemberSet with_inheritance(MemberSet set) const {
    MemberSetPtr newest;
    for (const auto& [processor, told] : exchanges_) {
      const MemberSetPtr& old = told.sets->wanted;
      if (newest != nullptr && MUTANT("recover_takes_first_record")) break;
      if (old != nullptr && (newest == nullptr || old->version > newest->version)) newest = old;
    }
    if (newest == nullptr) return set;
    set.settings = newest->settings;
    // A later recovery may compare this cluster's sets with one that a founder has inherited.
    if (!MUTANT("recover_restarts_versions")) set.version = newest->version + 1;
    if (set.settings.holds_format) set.format = std::min(set.format, newest->format);
    for (base::RetainingLockspace& mark : set.settings.retaining) {
      // The lost nodes are no members, and their programs may still run [safety rule 135].
      if (!MUTANT("recover_keeps_members_only")) mark.members_only = false;
    }
    for (Member& member : set.members) {
      const Member* before = newest->find(member.id);
      if (before == nullptr) continue;
      member.name = before->name;
      member.placed = before->placed;
      if (before->placed) member.addresses = before->addresses;
    }
    return set;
  }

  // Safety rule 27: all, or nobody.
  bool found() {
    const auto joins = [](const Exchange& told) { return told.sets->role == RecordRole::amnesiac; };
    if (!all_are_here() || std::ranges::any_of(std::views::values(exchanges_), joins)) return false;
    basis_.by_all = true;
    basis_.set = std::make_shared<const MemberSet>(with_inheritance(listed()));
    return true;
  }

  // Safety rule 28: the same goes for a founding that may have been active.
  bool found_again() {
    basis_.by_all = true;
    MemberSet again = *united_.set_before();
    for (Member& member : again.members) {
      const Exchange* told = told_by(member.id);
      if (told == nullptr || !writes(*told)) {
        if (MUTANT("majority_ends_a_founding")) continue;
        return false;
      }
      member.store = told->sets->store;
    }
    if (MUTANT("majority_ends_a_founding")) basis_.by_all = false;
    if (again != *united_.set_before()) again.id = mix(again.id, ring_.id.nonce);
    basis_.set = std::make_shared<const MemberSet>(std::move(again));
    return true;
  }

  // The set before, or the one that the table wants: once, not on top of a change in doubt, from
  // the set that it was made for, and if a majority of it is here [safety rules 34, 35].
  void go_on() {
    const MemberSetPtr before = united_.set_before();
    basis_.set = before;
    bool settled = id_of(before) == id_of(united_.last_set());
    choice_.electorates.push_back(united_.last_set());
    for (const Attempt& attempt : united_.in_doubt()) {
      settled = settled && id_of(attempt.basis->set) == id_of(before);
      if (!MUTANT("sets_in_doubt_left_out")) choice_.electorates.push_back(attempt.basis->set);
    }
    if (MUTANT("old_set_left_out")) choice_.electorates.clear();
    const MemberSetPtr wanted = wanted_by_table();
    if (wanted == nullptr) return;
    if (MUTANT("wanted_set_counts_at_once")) {
      choice_.electorates.clear();
      basis_.set = wanted;
      return;
    }
    if (!settled || united_.tried(*wanted)) return;
    if (wanted->after != before->id && !MUTANT("version_not_compared")) return;
    if (!is_majority(*wanted, united_.disks()) && !MUTANT("change_into_standstill")) return;
    basis_.set = wanted;
  }

  MemberSetPtr wanted_by_table() const {
    for (const Processor& holder : choice_.holders) {
      const Exchange& told = exchanges_.at(holder);
      if (choice_.donor && told.sets->wanted) return told.sets->wanted;
    }
    return nullptr;
  }

  void choose_tables() {
    const MemberSetPtr before = united_.set_before();
    const auto votes = [&](base::NodeId node) -> std::uint32_t {
      if (before == nullptr) return config_.votes_of(node);
      const Member* member = before->find(node);
      return member == nullptr || member->joining ? 0 : member->votes;
    };
    choose_table(exchanges_, united_.latest(), votes, choice_, trusted_origins());
  }

  // A disk that vouches has not been rolled back. With a majority of such disks in every set that
  // may be in force, the ring knows the last active epoch [safety rule 113].
  std::set<std::uint64_t> trusted_origins() const {
    std::set<std::uint64_t> trusted;
    for (const auto& [processor, told] : exchanges_) {
      if (told.origin.is_saved && is_vouched_for(told.origin.of_table))
        trusted.insert(told.origin.of_table);
    }
    return trusted;
  }

  bool is_vouched_for(std::uint64_t origin) const {
    if (MUTANT("saved_table_needs_no_majority")) return true;
    std::vector<Disk> disks;
    for (const auto& [processor, told] : exchanges_) {
      const std::uint64_t own = told.origin.vouches_for;
      const bool vouches = own == origin || (MUTANT("any_origin_is_vouched_for") && own != 0) ||
                           (MUTANT("every_stop_vouches") && own == 1);
      if (writes(told) && vouches) disks.push_back(disk_of(processor, told));
    }
    const auto agrees = [&](const MemberSetPtr& set) { return set && is_majority(*set, disks); };
    return agrees(united_.last_set()) &&
           std::ranges::all_of(united_.in_doubt(),
                               [&](const Attempt& attempt) { return agrees(attempt.basis->set); });
  }

  void choose_origin() {
    if (choice_.donor) choice_.origin = exchanges_.at(choice_.holders.front()).origin.of_table;
    if (choice_.origin == 0) choice_.origin = ring_.id.nonce | 1;
  }

  // Of two middle values the lower one counts, because tokens can never be lowered again.
  std::uint64_t median_clock_ceiling() const {
    std::vector<std::uint64_t> ceilings;
    for (const auto& [processor, told] : exchanges_) {
      if (told.clock.token_ceiling != 0) ceilings.push_back(told.clock.token_ceiling);
    }
    if (ceilings.empty()) return 0;
    std::ranges::sort(ceilings);
    return MUTANT("fastest_clock_counts") ? ceilings.back() : ceilings[(ceilings.size() - 1) / 2];
  }

  // A node that has not kept a table in memory may have been restored from a snapshot. If the
  // majority depends on such nodes, there may have been epochs that no member knows [safety rule
  // 79].
  bool may_have_forgotten_tokens() const {
    if (choice_.cold_lease == Duration::zero()) return false;  // After "lockd init --fresh".
    if (!choice_.donor) return !MUTANT("cold_start_ignores_clock");
    std::vector<Disk> with_table;
    for (const auto& [processor, told] : exchanges_) {
      const bool is_saved = told.origin.is_saved && !MUTANT("saved_table_ignores_clock");
      if (writes(told) && told.table && !is_saved) with_table.push_back(disk_of(processor, told));
    }
    return !is_majority(*basis_.set, with_table) && !MUTANT("stale_table_ignores_clock");
  }

  void raise_token_base() {
    choice_.clock_ceiling = median_clock_ceiling();
    const std::uint64_t by_clock = may_have_forgotten_tokens() ? choice_.clock_ceiling : 0;
    choice_.token_base =
        std::max({choice_.token_base, by_clock + 1, basis_.set->settings.token_floor + 1});
  }

  // [safety rule 81]
  void choose_drift() {
    if (MUTANT("own_drift_only")) return;
    for (const auto& [processor, told] : exchanges_) {
      choice_.drift_ppm = std::max(choice_.drift_ppm, told.clock.drift_ppm);
    }
  }

  // The attempt writes the limit to the records before any session can use it [safety rule 90].
  void choose_leases(bool founds) {
    LeaseTerms& leases = choice_.leases;
    base::Duration longest_of_nodes{0};
    bool new_uuid = false;
    for (const auto& [processor, told] : exchanges_) {
      leases.node_leases[processor.node] = told.lease;
      leases.limit = std::max({leases.limit, told.lease, told.clock.lease_limit});
      longest_of_nodes = std::max(longest_of_nodes, told.lease);
      new_uuid = new_uuid || told.clock.new_uuid;
    }
    if (!MUTANT("limit_not_recorded"))
      choice_.lease_max = std::max(choice_.lease_max, leases.limit);

    // No epoch of this uuid can have been active, so no long lease is running [safety rule 91].
    const bool is_first = (founds && united_.in_doubt().empty()) || MUTANT("new_uuid_never_waits");
    if (new_uuid && is_first) choice_.cold_lease = std::min(choice_.cold_lease, longest_of_nodes);
  }

  base::Result<Choice, NoChoice> finish() {
    if (!MUTANT("new_set_left_out") || choice_.electorates.empty()) {
      choice_.electorates.push_back(basis_.set);
    }
    const auto asked = [&](const Disk& disk) {
      const auto votes = [&](const MemberSetPtr& set) { return votes_of(*set, {&disk, 1}) > 0; };
      return (basis_.by_all && has_disk(*basis_.set, disk)) ||
             std::any_of(choice_.electorates.begin(), choice_.electorates.end(), votes);
    };
    for (const auto& [processor, told] : exchanges_) {
      if (writes(told) && asked(disk_of(processor, told))) choice_.voters.push_back(processor);
      choice_.reads.emplace_back(processor.node, told.sets->reads);
    }
    choice_.last_active = united_.last_active();
    choice_.unrefuted = united_.in_doubt();
    choice_.overruled = united_.overruled();
    choice_.refuted = choice_.overruled.size();
    choice_.basis = std::make_shared<const Basis>(basis_);
    if (!is_enough(config_, choice_, exchanges_, choice_.voters)) {
      return base::error(NoChoice::no_quorum);
    }
    if (choice_.unrefuted.size() + 1 > kRecordAttemptsMax ||
        choice_.overruled.size() > kRecordOverruledMax || sets_to_write() > kRecordSetsMax) {
      return base::error(NoChoice::record_full);
    }
    return std::move(choice_);
  }

  std::size_t sets_to_write() const {
    std::set<std::uint64_t> ids{id_of(basis_.set), id_of(basis_.last_set)};
    for (const Attempt& attempt : choice_.unrefuted) {
      ids.insert({id_of(attempt.basis->set), id_of(attempt.basis->last_set)});
    }
    ids.erase(0);
    return ids.size();
  }

  const ReplicaConfig& config_;
  const evs::Configuration& ring_;
  const Exchanges& exchanges_;
  const United united_;
  Basis basis_;
  Choice choice_;
};

}  // namespace

base::Result<Choice, NoChoice> choose(const ReplicaConfig& config, const evs::Configuration& ring,
                                      const Exchanges& exchanges) {
  if (std::ranges::any_of(std::views::values(exchanges), is_outdated))
    return base::error(NoChoice::declined);
  return Electing(config, ring, exchanges).choose();
}

}  // namespace lockd
